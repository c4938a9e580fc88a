// Fits each slide of a talk into 1280 by 720 pixels. Nothing is cropped: drawings are scaled, and text gets smaller.
//
// A talk is a slide deck made from a lab notebook. A slide's visuals are its drawings and its listings (blocks of
// code or output).

const MAX_DRAWING_SCALE = 1.9; // the most that a drawing is enlarged
const DRAWING_FONT_SIZE = 14; // the usual font size in a drawing, which a listing next to the drawing matches
const MAX_FONT_SIZE = 30;
const MIN_UNWRAPPED_FONT_SIZE = 20; // below this size, long lines wrap instead of shrinking
// Wrapping breaks up columns and indentation. So if a listing's longest line has this many characters (from, to), its
// font may shrink below MIN_UNWRAPPED_FONT_SIZE before its lines wrap.
const UNWRAPPED_LINE_LENGTHS = [90, 118];
const SHORT_FUNCTION_LINES = 10; // a function this short has room to wrap, so it keeps a larger font

/** Lower an element's font size until a condition holds. */
function shrinkFont(node, smallest, fits) {
  let size = parseFloat(getComputedStyle(node).fontSize);
  while (!fits() && size > smallest) node.style.fontSize = `${(size -= 1)}px`;
}

const lineCount = (node) => Math.round(node.offsetHeight / parseFloat(getComputedStyle(node).lineHeight));

/** Draw all visuals of a slide at one scale, and return whether they fit. */
function scaleVisuals(area, scale) {
  const parts = [...area.children];
  const size = Math.min(scale * DRAWING_FONT_SIZE, MAX_FONT_SIZE);
  for (const part of parts) {
    const box = part.matches(".figure") && part.firstElementChild.viewBox.baseVal;
    if (box) part.style.cssText = `width: ${box.width * scale}px; height: ${box.height * scale}px`;
    else part.style.fontSize = `${size}px`;
    const longest = Math.max(...[...part.querySelectorAll(".line:not(.command)")].map((line) => line.textContent.length));
    const avoidsWrapping = longest >= UNWRAPPED_LINE_LENGTHS[0] && longest <= UNWRAPPED_LINE_LENGTHS[1];
    const isShortFunction = part.matches(".python") && part.querySelectorAll(".line").length <= SHORT_FUNCTION_LINES;
    const wrapBelow = isShortFunction ? 24 : avoidsWrapping ? 15 : MIN_UNWRAPPED_FONT_SIZE;
    part.classList.toggle("wrapped", parts.length === 1 && size <= wrapBelow);
  }
  const bounds = area.getBoundingClientRect();
  return parts.every((part) => {
    const box = part.getBoundingClientRect();
    const inside = box.top >= bounds.top - 0.5 && box.left >= bounds.left - 0.5;
    return inside && [part, ...part.querySelectorAll("pre")].every((each) => each.scrollWidth <= each.clientWidth + 1);
  });
}

/** Find the largest scale at which the visuals fit, and leave them at it. */
function fitVisuals(area) {
  let [low, high] = [0.05, area.querySelector(".figure") ? MAX_DRAWING_SCALE : MAX_FONT_SIZE / DRAWING_FONT_SIZE];
  if (scaleVisuals(area, high)) return high;
  while (high - low > 0.01) {
    const middle = (low + high) / 2;
    if (scaleVisuals(area, middle)) low = middle;
    else high = middle;
  }
  scaleVisuals(area, low);
  return low;
}

/**
 * Choose the layout that makes the visuals largest. The choices of a question can go below or beside the visuals, and
 * the visuals can form a row or a column.
 */
function arrange(body) {
  const [area, choices] = [".visuals", ".choices"].map((part) => body.querySelector(part));
  const isLong = choices && [...choices.children].some((choice) => choice.textContent.length > 44);
  if (!area) return choices.classList.toggle("column", choices.textContent.length > 50);
  const apply = ({ beside, stacked }) => {
    body.classList.toggle("beside", beside);
    area.classList.toggle("stacked", stacked);
    if (choices) {
      choices.classList.toggle("column", beside || (isLong && choices.textContent.length > 190));
      choices.style.fontSize = isLong ? "22px" : "";
    }
    const overflows = beside && choices.firstElementChild.offsetTop < choices.offsetTop;
    return overflows ? 0 : fitVisuals(area);
  };
  const layouts = (choices ? [false, true] : [false]).flatMap((beside) =>
    (area.children.length > 1 ? [false, true] : [false]).map((stacked) => ({ beside, stacked })),
  );
  const scales = layouts.map(apply);
  if (layouts.length > 1) apply(layouts[scales.indexOf(Math.max(...scales))]);
}

async function fitSlide(page) {
  const frame = document.createElement("div"); // reveal.js sets the slide's own display property
  frame.className = "frame";
  frame.append(...page.querySelectorAll(":scope > :not(.notes)"));
  page.prepend(frame);
  const [headline, lead, body] = ["h2", ".lead", ".body"].map((part) => frame.querySelector(part));
  if (headline && lineCount(headline) > 1) {
    shrinkFont(headline, 36, () => lineCount(headline) === 1);
    shrinkFont(headline, 26, () => lineCount(headline) <= 2);
  }
  const steps = talkPages.filter((other) => other.matches(".diagram-slide") && other.dataset.cell === page.dataset.cell);
  if (steps.length > 1 && steps.includes(page)) headline.style.minHeight = "84px"; // two lines, so the drawing doesn't jump
  if (lead) shrinkFont(lead, 20, () => lineCount(lead) <= (body ? 3 : 9));
  const chart = page.querySelector(".chart");
  if (chart) await drawChart(chart, body.clientHeight);
  else if (body) arrange(body);
}

await document.fonts.ready;
const stack = document.querySelector(".slides > section");
const talkPages = [...stack.children];
for (const page of talkPages) {
  measuringArea.append(page);
  await fitSlide(page);
  stack.append(page);
}
measuringArea.remove();

