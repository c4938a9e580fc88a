// Fits each slide of a talk into 1280 by 720 pixels, with text that can be read from the back of a room. Drawings are
// squeezed by compact.js. A slide whose text would still be too small becomes several slides.
//
// A talk is a slide deck made from a lab notebook. A slide's visuals are its drawings and its listings (blocks of
// code or output). All sizes here are font sizes in pixels.

const MIN_SIZE = 20;
const GOOD_SIZE = 24; // drawings are squeezed until their labels are this large
const ROOMY = 1.2; // labels grow beyond that only while the drawing is this much larger than its tightest form
const MAX_SIZE = 30;
const MIN_SIZE_OF_PARTS = 22; // below this size, a drawing that has parts is split
const TINY_SIZE = 8; // sizes this small tell nothing about whether splitting a slide helps
const MAX_WRAPPED_SIZE = 24;
const MAX_COLUMNS = 96; // the characters of a listing that fit across a slide at the smallest size
// The ways to squeeze a drawing. A way's cost is how much larger it has to make the labels to be worth it.
const WAYS_TO_SQUEEZE = [
  { together: true, omitted: [], cost: 0 },
  { together: true, omitted: ["detail"], cost: 1.5 },
  { omitted: [], cost: 3 },
  { omitted: ["detail"], cost: 4.5 },
  { omitted: ["detail", "legend"], cost: 9 },
];

/** Lower an element's font size until a condition holds. */
function shrinkFont(node, smallest, fits) {
  let size = parseFloat(getComputedStyle(node).fontSize);
  while (!fits() && size > smallest) node.style.fontSize = `${(size -= 1)}px`;
}

const lineCount = (node) => Math.round(node.offsetHeight / parseFloat(getComputedStyle(node).lineHeight));

function fitHeadline(headline) {
  if (headline.matches("h2")) shrinkFont(headline, 34, () => lineCount(headline) === 1);
  shrinkFont(headline, 26, () => lineCount(headline) <= 2);
}

/** Draw all visuals of a slide with one font size, and return whether they fit. */
function sizeVisuals(area, size) {
  const visuals = [...area.children];
  for (const visual of visuals) {
    const lengthOf = (smallest, axis) => (size > GOOD_SIZE ? Math.min(ROOMY * smallest, visual.drawing.natural[axis]) : smallest);
    const box = visual.drawing?.smallest.map((smallest, axis) => (lengthOf(smallest, axis) * size) / LABEL_SIZE);
    if (box) visual.style.cssText = `width: ${box[0]}px; height: ${box[1]}px`;
    else visual.style.fontSize = `${size}px`;
  }
  const bounds = area.getBoundingClientRect();
  return visuals.every((visual) => {
    const box = visual.getBoundingClientRect();
    const inside = box.top >= bounds.top - 0.5 && box.left >= bounds.left - 0.5;
    const texts = visual.drawing ? [] : [visual, ...visual.querySelectorAll("pre")];
    return inside && texts.every((each) => each.scrollWidth <= each.clientWidth + 1);
  });
}

/** Find the largest font size at which the visuals fit, and leave them at it. */
function fitVisuals(area, largest) {
  let [low, high] = [8, 4 * largest + 1]; // in quarters of a pixel
  while (high - low > 1) {
    const quarters = Math.floor((low + high) / 2);
    if (sizeVisuals(area, quarters / 4)) low = quarters;
    else high = quarters;
  }
  sizeVisuals(area, low / 4);
  return low / 4;
}

/**
 * Choose the layout that makes the visuals largest, and return their font size. The choices of a question can go below
 * or beside the visuals, the visuals can form a row or a column, and long lines can wrap.
 */
function arrange(body) {
  const [area, choices] = [".visuals", ".choices"].map((part) => body.querySelector(part));
  const isLong = choices && [...choices.children].some((choice) => choice.textContent.length > 44);
  if (!area) {
    choices.classList.toggle("column", choices.textContent.length > 50);
    shrinkFont(choices, MIN_SIZE, () => choices.offsetHeight <= body.clientHeight);
    return MAX_SIZE;
  }
  const apply = ({ beside, stacked, wrapped }) => {
    body.classList.toggle("beside", beside);
    area.classList.toggle("stacked", stacked);
    area.classList.toggle("wrapped", wrapped);
    if (choices) {
      choices.classList.toggle("column", beside || (isLong && choices.textContent.length > 190));
      choices.style.fontSize = isLong ? "22px" : "";
    }
    const overflows = choices && (choices.firstElementChild.offsetTop < choices.offsetTop || choices.scrollWidth > choices.clientWidth);
    return overflows ? 0 : fitVisuals(area, wrapped ? MAX_WRAPPED_SIZE : Number(body.closest(".page").dataset.largest ?? MAX_SIZE));
  };
  const best = (wrapped) =>
    (choices ? [false, true] : [false])
      .flatMap((beside) => (area.children.length > 1 ? [false, true] : [false]).map((stacked) => ({ beside, stacked, wrapped })))
      .map((layout) => ({ ...layout, size: apply(layout) }))
      .reduce((a, b) => (b.size > a.size ? b : a));
  const unwrapped = best(false);
  // Wrapping breaks up columns and indentation, so it is the last resort.
  return apply(unwrapped.size < MIN_SIZE && area.querySelector(".listing") ? best(true) : unwrapped);
}

const tourDrawings = new Map();

/** Squeeze a slide's drawings and lay out its body. Return the font size. */
function fitBody(page, steps) {
  const body = page.querySelector(".body");
  const figures = [...body.querySelectorAll(".figure")];
  if (!figures.length) return arrange(body);
  // The steps of a build-up are squeezed together, so that their components keep their places.
  function squeezeTogether(omitted) {
    const key = `${planned.indexOf(steps[0])} ${omitted}`;
    if (!tourDrawings.has(key)) tourDrawings.set(key, compact(steps.map((step) => step.querySelector(".figure svg")), omitted));
    return tourDrawings.get(key);
  }
  const isUsable = (way) => (steps.length > 1 || !way.together) && way.omitted.slice(-1).every((hint) => hinted(body, hint).length || way.together);
  const use = (way) => {
    figures.forEach((figure, index) => (figure.drawing = way.drawings[index]));
    return arrange(body);
  };
  let best;
  for (const way of WAYS_TO_SQUEEZE.filter(isUsable)) {
    // A build-up gives up holding still only if its text would be too small.
    if (best?.score >= GOOD_SIZE - way.cost || (best?.together && best.score > 0 && !way.together)) break;
    const drawings = figures.map((figure) => (way.together ? squeezeTogether(way.omitted) : compact([figure.firstElementChild], way.omitted)));
    const size = Math.min(use({ drawings }), GOOD_SIZE);
    const score = size < MIN_SIZE ? size - GOOD_SIZE : size - way.cost;
    if (!(best?.score >= score)) best = { ...way, drawings, score };
  }
  const size = use(best);
  if (steps.length > 1 && !best.together) page.dataset.shifts = "";
  // Relax each drawing into whatever room is left.
  const area = body.querySelector(".visuals");
  const scale = size / LABEL_SIZE;
  for (const figure of figures) {
    const along = area.matches(".stacked") ? 1 : 0;
    const lengthOf = (node) => node.getBoundingClientRect()[along ? "height" : "width"];
    const room = [area.clientWidth, area.clientHeight];
    for (const other of area.children) if (other !== figure) room[along] -= lengthOf(other) + 20;
    const svg = figure.drawing.draw(best.together ? steps.indexOf(page.original) : 0, room.map((length) => (length - 2) / scale));
    const { width, height } = svg.viewBox.baseVal;
    figure.replaceChildren(svg);
    figure.style.cssText = `width: ${width * scale}px; height: ${height * scale}px`;
  }
  return size;
}

/** Return whether one of several parts on a slide brings its own headline. */
const wantsOwnSlide = (page) => partsOf(page).length > 1 && hinted(page, "headline").length > 0 && !page.querySelector(".choices");

/** Return a slide as several simpler ones, or as none if it can't be simplified. */
function split(page, size) {
  const all = (selector, root = page) => [...root.querySelectorAll(selector)];
  const has = (selector) => all(selector).length > 0;
  const edited = (edit) => {
    const copy = page.cloneNode(true);
    edit(copy);
    for (const body of all(".body:empty", copy)) body.remove();
    return copy;
  };
  const without = (selector) => edited((copy) => all(selector, copy).forEach((node) => node.remove()));
  const parts = [...new Set(hinted(page, "part").filter((part) => !part.closest("[data-fit=aside]")).map((part) => part.dataset.fit))];
  const eachPart = () => parts.map((name) => edited((copy) => all(".figure > svg", copy).forEach((svg) => svg.replaceWith(onlyPart(svg, name)))));

  if (wantsOwnSlide(page)) return eachPart();
  if (size >= MIN_SIZE && page.dataset.largest) return [];
  if (size >= MIN_SIZE) return parts.length > 1 && size < MIN_SIZE_OF_PARTS && !has(".choices") ? eachPart() : [];
  if (page.matches(".title-slide")) return has(".lead") && has(".body") ? [without(".body"), without(".lead, .link, .logos")] : [];
  if (page.matches(".answer-slide") && has(".choice:not(.correct)")) return [without(".choice:not(.correct)")];
  // An answer's lead is its question, which has to stay with the choices.
  if (page.matches(".answer-slide") && parts.length > 1) return eachPart();
  if (page.matches(".answer-slide") && has(".choices") && has(".visuals")) return [without(".visuals"), without(".lead, .choices")];
  if (page.matches(".answer-slide") && has(".choices")) return [];
  if (has(".lead") && has(".choices")) return [without(".choices"), without(".lead")];
  if (parts.length > 1) return eachPart();
  if (has(".lead")) return [without(".body"), without(".lead")];
  if (has(".choices")) return [without(".choices"), without(".visuals")];
  const rowsIn = (root) => (has(".visuals > :nth-child(2)") ? all(".visuals > *", root) : [...all(".line", root), ...proseRows(root)]);
  const rows = rowsIn(page);
  if (rows.length < 2) return [];
  const startsBlock = (row) => row.matches(".prose > :is(h4, h5, h6)") || (row.matches(".line, .code-line") && !row.textContent.trim());
  const isGoodBreak = (row, index) => startsBlock(row) && Math.abs(index - rows.length / 2) <= rows.length / 6;
  const half = rows.some(isGoodBreak) ? rows.findIndex(isGoodBreak) : Math.ceil(rows.length / 2);
  const withoutRows = (start, end) =>
    edited((copy) => {
      rowsIn(copy).slice(start, end).forEach((row) => row.remove());
      all(".prose > :is(ul, ol):not(:has(li)), .prose > :has(tbody):not(:has(tbody tr)), .prose > :is(pre, :has(pre)):not(:has(.code-line, li))", copy).forEach((block) => block.remove());
    });
  return [withoutRows(half), withoutRows(0, half)];
}

/** Lay out a copy of a slide. Return one or more slides, each with the font size of its visuals. */
async function fitSlide(original, steps = []) {
  const page = Object.assign(original.cloneNode(true), { original });
  const frame = createElement("div", "frame", ...page.querySelectorAll(":scope > :not(.notes, footer)"));
  page.prepend(frame); // reveal.js sets the slide's own display property, so the layout needs another element
  measuringArea.append(page);
  const [headline, lead, body] = ["h1, h2", ".lead", ".body"].map((part) => frame.querySelector(`:scope > :is(${part})`));
  const asides = [...page.querySelectorAll(".figure > svg")].flatMap(takeAsides);
  page.querySelector(".notes")?.append(...asides);
  fitHeadline(headline);
  if (steps.length > 1 || page.querySelector(".step")) headline.style.minHeight = "79px"; // two lines, so the drawing doesn't jump
  if (lead) shrinkFont(lead, 22, () => lineCount(lead) <= (body ? 3 : 9));
  const chart = page.querySelector(".chart");
  if (chart) await drawChart(chart, body.clientHeight);
  const hasPictures = Boolean(page.querySelector(".pictures"));
  const size = hasPictures ? fitPictures(body.firstElementChild) : body && !chart ? fitBody(page, steps) : MAX_SIZE;
  page.remove();

  const simpler = [];
  for (const each of split(original, size)) simpler.push(...(await fitSlide(each)));
  const helps = wantsOwnSlide(original) || simpler.every((slide) => slide.size > size || size <= TINY_SIZE);
  return simpler.length && helps ? simpler : [{ page, size, original }];
}

/** Keep the browser from breaking a line after the dashes of a flag such as --wait-for-peers. */
function protectFlags(node) {
  if (node.nodeType !== Node.TEXT_NODE) return node.matches?.(":not(svg, script, style, .notes)") && [...node.childNodes].forEach(protectFlags);
  const pieces = node.data.split(/(?<![\w-])(--?[a-z][\w-]{0,40})/i);
  if (pieces.length > 1) node.replaceWith(...pieces.map((piece, index) => (index % 2 ? createElement("span", "flag", piece) : piece)));
}

/** Let a line of code or output wrap only if it has to. A command wraps at a space or a comma, and not inside a word. */
function limitWrapping(line) {
  line.classList.toggle("whole", line.textContent.length <= MAX_COLUMNS);
  if (!line.matches(".command:not(.whole)")) return;
  for (const node of [...line.childNodes]) {
    if (node.nodeType !== Node.TEXT_NODE) continue;
    const pieces = node.data.split(/([^\s,]{1,70},?)/);
    node.replaceWith(...pieces.flatMap((piece, index) => (index % 2 ? [createElement("span", "flag", piece), createElement("wbr", "")] : [piece])));
  }
}

/** Return whether two slides are steps of one drawing, which is so if they have labels in the same places. */
function isBuildUp(first, second) {
  if (![first, second].every((page) => page?.matches(".diagram-slide:has(.figure)")) || first.dataset.cell !== second.dataset.cell) return false;
  const labelsOf = (page) =>
    [...page.querySelectorAll(".figure text:not([data-fit=aside] *)")].map((text) => [text.textContent, ...["x", "y"].map((name) => text.getAttribute(name))].join());
  const [fewer, more] = [first, second].map(labelsOf).sort((a, b) => a.length - b.length);
  return fewer.filter((label) => more.includes(label)).length >= Math.min(fewer.length / 3, 6);
}

/** Give each piece of a slide that was split its own headline and notes. */
function tellApart(pieces, original) {
  const titles = JSON.parse(original.dataset.laterHeadlines);
  const ownTitles = pieces.slice(1).map((piece) => hinted(piece, "headline")[0]?.dataset.fit.replace("headline ", ""));
  if (ownTitles.every(Boolean)) titles.push(...ownTitles.slice(titles.length).map((text) => createElement("span", "", text).innerHTML));
  pieces.forEach((piece, index) => {
    const headline = piece.querySelector("h1, h2");
    const isTitled = titles.length >= pieces.length - 1;
    if (!isTitled) headline.append(` (${index + 1}/${pieces.length})`);
    else if (index) headline.innerHTML = titles[index - 1];
    if (!isTitled && !index) piece.dataset.pieces = pieces.length;
  });
  if (original.querySelector(".choices")) return; // the speaker needs a vote's notes on each of its slides
  // A note goes to the piece whose part it mentions as code, or else to the first one.
  const names = partsOf(original).map((part) => part.replace("part ", ""));
  const placeOf = (note) => (names.length === pieces.length ? Math.max(names.indexOf(note.querySelector("code")?.textContent), 0) : 0);
  pieces.forEach((piece, index) => piece.querySelectorAll(".notes > *").forEach((note) => placeOf(note) === index || note.remove()));
}

/** Lay out the steps of a build-up, or a single slide. Return the slides that each one becomes. */
async function fitSteps(steps) {
  const results = [];
  for (const page of steps) results.push(await fitSlide(page, steps));
  // Steps that can't be squeezed together at least get one size.
  const sizes = results.filter((slides) => slides.length === 1).map(([slide]) => slide.size);
  const smallest = Math.max(Math.min(...sizes), MIN_SIZE);
  for (const [index, page] of steps.entries()) {
    if (results[index].length > 1) {
      const pieces = results[index].splice(0).map((slide) => slide.original);
      tellApart(pieces, page);
      for (const piece of pieces) results[index].push(...(await fitSlide(piece))); // again, with the new headlines
    } else if (results[index][0].size > smallest) {
      page.dataset.largest = smallest;
      results[index] = await fitSlide(page, steps);
    }
  }
  return results;
}

await document.fonts.ready;
const stack = document.querySelector(".slides > section");
const planned = [...stack.children];
await loadPictures();
if (location.search === "?editable") showLatex();
stack.querySelectorAll(".prose").forEach(prepareProse);
stack.querySelectorAll(":is(.terminal, .python) .line").forEach(limitWrapping);
planned.forEach(protectFlags);
for (let first = 0, last = 0; first < planned.length; first = ++last) {
  while (isBuildUp(planned[last], planned[last + 1])) last++;
  const steps = planned.slice(first, last + 1);
  if (last > first) steps.forEach((page) => (page.dataset.buildUp = first));
  (await fitSteps(steps)).forEach((slides, index) => steps[index].replaceWith(...slides.map((slide) => slide.page)));
}
measuringArea.remove();
