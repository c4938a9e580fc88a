// Lays out a whole notebook on slides of 1280 by 720 pixels. show.js then starts reveal.js.
//
// A block is a piece of a cell (see deck.py), and a page is the element of one slide. A picture is an animated diagram
// of a cluster, and a card is the box in which a lesson shows a diagram or a question.

const PICTURE_WIDTH = 1240;
const PICTURE_LAYOUT_WIDTH = 720; // diagrams are drawn this wide for slides, so that their 14 px text scales to 24 px
const CONTENT_TOP = 76; // the top of a slide's content, below the section's name
const FOOTER_HEIGHT = 92; // the space below a diagram, for its playback controls and caption
const MIN_PIECE_HEIGHT = 60; // the smallest piece of a diagram that gets its own slide
const LONG_WORD = /\S{14}/;
const CAPTION_LINE_LENGTH = 60; // the number of characters of a caption that always fit on one line
const SHORT_TEXT_HEIGHT = 420; // a text-only slide that is less tall than this gets a larger font
const TEXT_SIZES = [28, 24]; // font sizes for code and its output
const LISTING_SIZES = [26, 24, 22, 20, 18, 16]; // font sizes for manifests and kubectl's output
const SPLIT_LISTING_SIZE = 20; // the largest size for a listing that needs several slides anyway
const OUTPUT_INDENT = 26; // the indentation of outputs
const TABLE_SIZES = [28, 26, 24];
const CHOICE_SIZES = [36, 32, 28, 24];
const FIGURE_HEIGHT = 560; // the height of a chart or image that has a slide to itself
const MIN_FIGURE_HEIGHT = 320; // the least room in which one shares a slide with the text above it
const PHOTO_HEIGHTS = [470, 420, 370, 320, 280, 240]; // a picture in Markdown shrinks to share a slide with its text
const MIN_SHRINK_RATIO = 0.55; // in a deck with cards, a tall picture may shrink this far before it has to scroll

const hasCards = document.querySelector(".block.card") !== null;

/** Create an empty slide that can be measured. */
function newPage() {
  const page = createElement("section", "page");
  measuringArea.append(page);
  return page;
}

const fits = (page) => page.offsetHeight <= SLIDE_HEIGHT;
const isHeading = (node) => /^H[1-3]$/.test(node?.firstElementChild?.tagName);
const isList = (node) => node.querySelector(":scope > :is(ul, ol, table)");
const hasHeading = (block) => block.querySelector(":scope > :is(h1, h2, h3, h4, h5, h6)");
const hasPhoto = (block) => block.matches(".prose:has(> img, > :not(ul, ol, table) img)");
const needsOwnSlide = (block) => block.matches(".picture, .chart, .image, .question, .card");
const roomOn = (page) => SLIDE_HEIGHT - page.offsetHeight - DIAGRAM_MARGIN;

/** Return a slide's last heading and the blocks below it. */
function fromLastHeading(page) {
  const start = [...page.children].findLastIndex(hasHeading);
  return start < 0 ? [] : [...page.children].slice(start);
}

/** Split prose into one block for each heading, paragraph, list or table. */
function splitProse(block) {
  if (!block.matches(".prose")) return [block];
  return [...block.children].map((child) => {
    const part = createElement("div", block.className, child);
    if ("fragment" in block.dataset) part.dataset.fragment = "";
    return part;
  });
}

/** Spread blocks over as many slides as they need. */
function paginate(blocks) {
  const pages = [];
  let page = newPage();
  const finishPage = (carried = []) => {
    for (const block of carried) block.remove();
    if (page.children.length) pages.push(page);
    else page.remove();
    page = newPage();
    page.append(...carried);
  };
  const queue = [...blocks];
  while (queue.length) {
    const block = queue.shift();
    const intro = fromLastHeading(page);
    if (block.matches(".chart, .image")) {
      if (roomOn(page) < MIN_FIGURE_HEIGHT) finishPage(intro);
      if (roomOn(page) < MIN_FIGURE_HEIGHT) finishPage();
      block.style.setProperty("--height", `${Math.min(roomOn(page), FIGURE_HEIGHT)}px`);
    } else if (hasPhoto(block)) {
      if (!fitPhoto(block, queue, page)) finishPage(intro);
      if (!fitPhoto(block, queue, page)) finishPage();
      if (!page.children.length) fitPhoto(block, queue, page); // it was shrunk for the previous slide
    } else if (needsOwnSlide(block) && page.children.length) finishPage(block.matches(".card") && intro.length === 1 ? intro : []);
    page.append(block);
    if (block.matches(".listing")) fitListing(block, queue, page);
    else if (block.matches(".code, .output")) fitText(block, TEXT_SIZES);
    fitTable(block);
    if (block.matches(".card")) {
      page.classList.add("card-page");
      if (!block.dataset.scale) queue.unshift(...layOutCard(block));
      finishPage();
    } else if (needsOwnSlide(block)) {
      page.classList.add(block.matches(".picture") ? "full" : block.matches(".question") ? "question-page" : "wide");
      if (block.matches(".question")) fitQuestion(block, page);
      const rest = block.matches(".picture") && fitPicture(block);
      finishPage();
      if (rest) queue.unshift(rest);
    } else if (!fits(page)) {
      const rest = page.children.length === 1 || shouldSplitHere(block, page) ? splitBlock(block, page) : block;
      const carried = rest === block ? removeWithIntro(block, page) : [];
      finishPage();
      queue.unshift(...carried, ...(rest ? [rest] : []));
    }
  }
  finishPage();
  page.remove();
  return pages;
}

/**
 * Shrink a picture in Markdown so that it fits on a slide, if possible along with the text below it. If the picture opens
 * the slide, as a logo does, that text may start with a heading. Return whether it fits, but don't add it to the slide.
 */
function fitPhoto(block, queue, page) {
  const end = queue.findIndex((next, index) => !next.matches(".prose") || hasPhoto(next) || (hasHeading(next) && (index > 0 || page.children.length > 0)));
  return [queue.slice(0, end < 0 ? undefined : end), []].some((text) => {
    page.append(block, ...text);
    for (const height of PHOTO_HEIGHTS) {
      block.style.setProperty("--photo-height", `${height}px`);
      if (fits(page)) break;
    }
    const result = fits(page);
    for (const each of [block, ...text]) each.remove();
    return result;
  });
}

/** Whether a block is too tall for any slide, and this slide has enough room to start it. */
const shouldSplitHere = (block, page) => block.offsetHeight > SLIDE_HEIGHT - 180 && page.offsetHeight - block.offsetHeight < 380;

/**
 * Remove a block that overflows its slide, along with the heading, code or paragraph that introduces it.
 * Return the introducing blocks, which move to the next slide too.
 */
function removeWithIntro(block, page) {
  block.remove();
  const carried = [];
  const last = () => page.children[page.children.length - 1 - carried.length];
  if (block.matches(".output")) while (last()?.dataset.cell === block.dataset.cell) carried.unshift(last());
  else if (isHeading(last()) || (isList(block) && last().querySelector(":scope > p") && !hasPhoto(last()))) carried.unshift(last());
  if (carried.length === page.children.length) return [];
  for (const intro of carried) intro.remove();
  return carried;
}

/** Shorten a block to the lines, rows or items that fit on the slide. Return a block with the rest, or null. */
function splitBlock(block, page) {
  const list = block.querySelector("tbody, ul, ol");
  const pre = block.querySelector("pre");
  if (!list && !pre) return null;
  const rest = block.cloneNode(true);
  if (list) {
    const restList = rest.querySelector("tbody, ul, ol");
    restList.replaceChildren();
    while (!fits(page) && list.children.length > 1) restList.prepend(list.lastElementChild);
    if (list.matches("ol")) restList.start = (list.start || 1) + list.children.length;
    return restList.children.length ? rest : null;
  }
  const lines = pre.textContent.trimEnd().split("\n");
  let count = lines.length;
  while (!fits(page) && count > 1) pre.textContent = lines.slice(0, --count).join("\n");
  rest.querySelector("pre").textContent = lines.slice(count).join("\n");
  return count < lines.length ? rest : null;
}

/** Use the largest font size at which no line wraps. If there is none, wrap at the default size. */
function fitText(block, sizes) {
  const pre = block.querySelector("pre");
  if (!pre) return;
  pre.style.whiteSpace = "pre";
  for (const size of sizes) {
    pre.style.fontSize = `${size}px`;
    if (pre.scrollWidth <= pre.clientWidth) return;
  }
  pre.style.whiteSpace = "";
  pre.style.fontSize = "";
}

/** Choose font sizes so that all listings of a cell fit on one slide if possible. Wrap lines only as a last resort. */
function fitListing(block, queue, page) {
  if (block.dataset.size) return;
  const others = queue.filter((other) => other.dataset.cell === block.dataset.cell && other.matches(".listing"));
  const blocks = [block, ...others];
  page.append(...others);
  const setSize = (listing, size, wrap) => {
    listing.dataset.size = size;
    listing.style.setProperty("--size", `${size}px`);
    listing.classList.toggle("wrapped", wrap);
  };
  const tooWide = (listing) => [...listing.querySelectorAll("pre")].some((pre) => pre.scrollWidth > pre.clientWidth);
  const tryMaxSize = (largest) => {
    for (const listing of blocks) {
      const size = LISTING_SIZES.find((size) => size <= largest && (setSize(listing, size, false), !tooWide(listing)));
      if (!size) setSize(listing, Math.min(largest, LISTING_SIZES.at(-2)), true);
    }
    return blocks.at(-1).offsetTop + blocks.at(-1).offsetHeight - block.offsetTop <= SLIDE_HEIGHT - 2 * CONTENT_TOP - 10;
  };
  if (!LISTING_SIZES.some(tryMaxSize)) tryMaxSize(SPLIT_LISTING_SIZE);
  for (const other of others) other.remove();
}

/** Use the largest font size at which no table cell wraps. If there is none, wrap at the smallest size. */
function fitTable(block) {
  const table = block.querySelector("table:not(.kubedev table, .kdl table)");
  if (!table) return;
  table.style.width = "max-content";
  const size = TABLE_SIZES.find((size) => {
    table.style.fontSize = `${size}px`;
    return table.offsetWidth <= block.clientWidth - OUTPUT_INDENT;
  });
  table.style.width = "";
  table.style.fontSize = `${size ?? TABLE_SIZES.at(-1)}px`;
  table.classList.toggle("narrow", !size); // don't split words if the longest one fits
  if (table.offsetWidth > block.clientWidth)
    for (const cell of table.querySelectorAll("td")) if (LONG_WORD.test(cell.textContent)) cell.style.overflowWrap = "anywhere";
  if (table.offsetWidth > block.clientWidth) table.classList.remove("narrow");
}

/** Use the largest font size at which a question and its choices fit, preferably with one line per row. */
function fitQuestion(block, page) {
  const multiRowChoices = block.querySelector(".many");
  for (const whiteSpace of multiRowChoices ? ["nowrap", ""] : [""]) {
    for (const size of CHOICE_SIZES) {
      block.style.setProperty("--choice", `${size}px`);
      if (multiRowChoices) multiRowChoices.style.whiteSpace = whiteSpace;
      if (fits(page) && block.scrollWidth <= block.clientWidth) return;
    }
  }
}

/**
 * Fit a diagram to its slide, and hide its title if there is no room. If it is still too tall, a diagram with steps
 * scrolls to whatever each step changes (see show.js). A static diagram is split, and its lower part is returned.
 */
function fitPicture(block) {
  const [scene, svg, steps] = [".kd-scroll", "svg", ".kd-steps"].map((part) => block.querySelector(part));
  const { first, steps: later } = JSON.parse(block.querySelector("script[type='application/json']").textContent);
  // Each step's `head` is the array [title, caption, alt text, width, height].
  const heads = [first.head, ...later.map((step) => step.head ?? step.whole?.head)].filter(Boolean);
  const width = Math.max(PICTURE_LAYOUT_WIDTH, ...heads.map(([, , , width]) => width));
  const height = Math.max(...heads.map(([, , , , stepHeight]) => (stepHeight / width) * PICTURE_WIDTH));
  const sentence = block.querySelector(".kd-sentence");
  const longest = Math.max(...heads.map(([, caption]) => caption.length));
  const footerHeight = steps.hidden
    ? sentence.offsetHeight + 12
    : Math.max(FOOTER_HEIGHT, Math.ceil(longest / CAPTION_LINE_LENGTH) * 31 + 6);
  const availableHeight = SLIDE_HEIGHT - DIAGRAM_MARGIN - footerHeight;
  for (const button of steps.querySelectorAll("button")) {
    button.setAttribute("aria-label", button.textContent);
    button.textContent = button.textContent.match(/[◀▶]/)[0];
  }
  block.style.setProperty("--footer-height", `${footerHeight}px`);
  block.classList.toggle("tight", height + block.querySelector(".kd-title").offsetHeight > availableHeight);
  if (height <= availableHeight) return null;
  if (hasCards && availableHeight / height >= MIN_SHRINK_RATIO) {
    block.classList.add("shrunk");
    block.style.setProperty("--shrunk-width", `${Math.floor((PICTURE_WIDTH * availableHeight) / height)}px`);
    return null;
  }
  if (steps.hidden) return splitPicture(block, scene, svg, availableHeight);
  scene.style.cssText = `height: ${availableHeight}px; overflow: clip`;
  scene.dataset.viewportHeight = availableHeight;
  return null;
}

/** Split a static diagram at an empty gap, as evenly as possible. Return the lower part. */
function splitPicture(block, scene, svg, availableHeight) {
  const top = svg.getBoundingClientRect().top;
  const spans = [...svg.children].map((mark) => mark.getBoundingClientRect()).sort((a, b) => a.top - b.top);
  const [from, to] = [Number(scene.dataset.from ?? 0), svg.clientHeight];
  const middle = from + (to - from) / Math.ceil((to - from) / availableHeight);
  let [lowestBottom, bestGap] = [0, 0];
  for (const span of spans) {
    const gap = (lowestBottom + span.top - top) / 2;
    const canSplitHere =
      span.top - top > lowestBottom && gap > from + MIN_PIECE_HEIGHT && gap - from <= availableHeight;
    if (canSplitHere && Math.abs(gap - middle) < Math.abs(bestGap - middle)) bestGap = gap;
    lowestBottom = Math.max(lowestBottom, span.bottom - top);
  }
  if (to - from > availableHeight && !bestGap) {
    scene.style.cssText = `height: ${availableHeight}px; overflow: clip`; // no gap to split at, so pan instead
    Object.assign(scene.dataset, { viewportHeight: availableHeight, minOffset: from });
    svg.style.marginTop = "";
    return null;
  }
  const end = to - from <= availableHeight ? to : bestGap;
  scene.style.cssText = `height: ${end - from}px; overflow: clip`;
  svg.style.marginTop = `${-from}px`;
  if (end === to) return null;
  const rest = block.cloneNode(true);
  rest.querySelector(".kd-scroll").dataset.from = end;
  return rest;
}

/** Add the section's name to a slide that has no heading. */
function addSectionName(page, heading) {
  if (!heading || page.contains(heading) || page.matches(".full, .question-page, .card-page") || isHeading(page.firstElementChild)) return;
  const bold = createElement("b", "", ...heading.cloneNode(true).childNodes);
  page.prepend(createElement("p", "section-name", bold));
}

/** Enlarge short text, and place content without a heading slightly above the middle. */
function positionContent(page) {
  if (page.matches(".full, .wide, .card-page")) return;
  if (page.querySelector("h1")) page.classList.add("title");
  else if ([...page.children].every((block) => block.matches(".prose") && !hasPhoto(block)) && page.offsetHeight < SHORT_TEXT_HEIGHT)
    page.classList.add("statement");
  if (!isHeading(page.firstElementChild))
    page.style.paddingTop = `${CONTENT_TOP + 0.3 * Math.max(SLIDE_HEIGHT - page.offsetHeight, 0)}px`;
}

/** Spread the cells of one <section> over as many slides as they need, and return those slides. */
function layOut(section) {
  const pages = paginate([...section.children].filter((node) => node.matches(".block")).flatMap(splitProse));
  for (const page of pages) {
    const [, ...later] = page.children;
    for (const block of later) if ("fragment" in block.dataset) block.classList.add("fragment");
    positionContent(page);
  }
  section.replaceWith(...pages);
  return pages;
}

/**
 * Lay out a stack, which is a slide and its sub-slides as the notebook's cell metadata defines them. A speaker note
 * describes the slides before it, so it is copied to every slide between the previous note and itself.
 */
function layOutStack(stack) {
  let pagesSinceNote = [];
  for (const section of [...stack.children]) {
    const notes = [...section.children].filter((node) => node.matches(".notes"));
    pagesSinceNote.push(...layOut(section));
    if (!notes.length) continue;
    for (const page of pagesSinceNote) page.append(...notes.map((note) => note.cloneNode(true)));
    pagesSinceNote = [];
  }
}

await document.fonts.ready;
await waitForPictures([...document.images]);
if (hasCards) // labs with cards have long cells, and a small font is easier to read than a cell split across slides
  for (const pre of document.querySelectorAll(".block.code pre, .block.output > pre")) pre.closest(".block").classList.add("listing");
const stacks = [...document.querySelectorAll(".slides > section")];
for (const stack of stacks) {
  const heading = stack.querySelector("h1, h2");
  layOutStack(stack);
  for (const page of stack.children) addSectionName(page, heading);
}
for (const block of document.querySelectorAll(".chart")) await drawChart(block, parseFloat(block.style.getPropertyValue("--height")));
measuringArea.remove();

