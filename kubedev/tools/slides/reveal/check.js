// Measures the slides of a talk as they were rendered. All of them must be visible, at 1280 by 720 pixels.

const placeOf = (page, index) => 
  `slide ${index + 1} (${page.dataset.cell ? `cell ${page.dataset.cell}, ` : ""}${JSON.stringify(page.querySelector("h1, h2").textContent)})`;

/** Return a sentence about each thing that is too small to read, cropped or overlapping. */
function findProblems() {
  const SMALLEST_TEXT = 20;
  const FORMULA_SIZE = 24; // the font size that _mathjax.py draws with
  const isOutside = (node, around) => {
    const [box, bounds] = [node, around].map((each) => each.getBoundingClientRect());
    return box.left < bounds.left - 2 || box.top < bounds.top - 2 || box.right > bounds.right + 2 || box.bottom > bounds.bottom + 2;
  };
  const sizeOf = (node) => {
    const { a, b } = node.getScreenCTM?.() ?? { a: 1, b: 0 };
    return (node.matches(".formula > svg") ? FORMULA_SIZE : parseFloat(getComputedStyle(node).fontSize)) * Math.hypot(a, b);
  };
  const hasText = (node) => [...node.childNodes].some((child) => child.nodeType === Node.TEXT_NODE && child.data.trim());
  const overlaps = (first, second) => {
    const [a, b] = [first, second].map((each) => each.getBoundingClientRect());
    const spacing = 0.3 * Math.min(a.height, b.height); // a label's box includes the space between lines
    return Math.min(a.right, b.right) - Math.max(a.left, b.left) > 2 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > spacing;
  };
  return [...document.querySelectorAll("section.page")].flatMap((page, index) => {
    const shown = [...page.querySelectorAll(".frame :not(.formula svg *), footer")].filter((node) => node.getBoundingClientRect().height > 0);
    const sticksOut = (selector, parent) => shown.filter((node) => node.matches(selector) && isOutside(node, node.closest(parent)));
    const labels = shown.filter((node) => node.matches(".figure text"));
    const small = shown.filter((node) => (hasText(node) || node.matches(".formula > svg")) && sizeOf(node) < SMALLEST_TEXT - 0.05);
    const problems = {
      [`too small (${Math.min(...small.map(sizeOf)).toFixed(1)} px)`]: small,
      "off the slide": shown.filter((node) => !node.closest("svg *") && isOutside(node, page)),
      cropped: [
        ...sticksOut(".figure text", "svg"),
        ...sticksOut(".line", ".listing"),
        ...shown.filter((node) => node.matches("footer") && node.scrollWidth > node.clientWidth),
      ],
      overlapping: [
        ...sticksOut(".visuals > *", ".visuals"),
        ...sticksOut(".choice", ".body"),
        ...labels.filter((label, position) => labels.slice(0, position).some((other) => overlaps(label, other))),
      ],
      "a damaged picture": shown.filter((node) => node.matches(".damaged")),
      "no headline": page.querySelector("h1, h2").textContent.trim() ? [] : [page],
      "nothing below the headline": page.matches(".title-slide") || page.querySelector(".visuals > *, .choice, .lead") ? [] : [page],
    };
    const quoted = (nodes) => [...new Set(nodes.map((node) => JSON.stringify((node.closest(".formula") ?? node).textContent.trim().slice(0, 30))))].join(", ");
    return Object.entries(problems).flatMap(([problem, nodes]) => (nodes.length ? [`${placeOf(page, index)}: ${problem}: ${quoted(nodes)}`] : []));
  });
}

/** Return a sentence about each slide that became several with one headline. */
function findSplits() {
  const advice = "Make it smaller, or add a `title:` tag for each";
  return [...document.querySelectorAll("section.page")].flatMap((page, index) =>
    page.dataset.pieces ? [`${placeOf(page, index)}: it doesn't fit, so it is split into ${page.dataset.pieces} slides. ${advice}`] : [],
  );
}

/** Return a sentence about each slide that is readable, but weak in a talk. */
function findWeaknesses() {
  const FEWEST_CHARACTERS = 45;
  const headlineOf = (page) => page?.querySelector("h1, h2").textContent.trim();
  const scaleOf = (page) => page.querySelector(".figure svg")?.getScreenCTM().a;
  const pages = [...document.querySelectorAll("section.page")];
  return pages.flatMap((page, index) => {
    const [previous, has] = [pages[index - 1], (selector) => Boolean(page.querySelector(`.frame :is(${selector})`))];
    const text = [...page.querySelectorAll(".lead, .visuals, .choices")].map((node) => node.textContent.trim()).join("");
    const isText = !page.matches(".title-slide") && !has("svg, img");
    const isVote = page.matches(".question-slide") && has(".choices");
    const isNextStep = page.dataset.buildUp && page.dataset.buildUp === previous?.dataset.buildUp && !page.dataset.pieces;
    const weaknesses = {
      "it is only a paragraph. Show a diagram, list or table, or leave the text to the notes":
        isText && has(".prose p, .lead") && !has(".choices, .listing, li, table, pre, blockquote"),
      "it is nearly empty. Add a diagram, or leave the slide out": isText && !has(".choices") && text.length < FEWEST_CHARACTERS,
      "the vote has only its choices. Give the question `data` or `context`": isVote && !has(".visuals, .lead"),
      "the answer has only its choices. Draw it with the question's `after`": page.matches(".answer-slide") && !has(".visuals"),
      "it has the same headline as the slide before it. Add a `title:` tag": headlineOf(page) === headlineOf(previous),
      "the drawing changes size from the step before it. Make the fullest step smaller":
        isNextStep && Math.abs(scaleOf(page) / scaleOf(previous) - 1) > 0.02,
      "the drawing shifts between steps, because the labels of all steps don't fit in one layout. Shorten the longest ones":
        "shifts" in page.dataset && !isNextStep,
      "a label breaks a flag after its dashes": [...page.querySelectorAll(".figure text")].some((label) => /(^|\s)--[\w-]*-$|\S\s--$/.test(label.textContent)),
    };
    return Object.keys(weaknesses).filter((weakness) => weaknesses[weakness]).map((weakness) => `${placeOf(page, index)}: ${weakness}`);
  });
}
