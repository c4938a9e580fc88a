// Runs instead of show.js when Python needs to know how a talk was laid out. It writes a report as JSON, which
// _inspection.py describes, and then arranges the slides as a contact sheet.

const boxIn = (page, node) => {
  const [box, origin] = [node, page].map((each) => each.getBoundingClientRect());
  return [box.left - origin.left, box.top - origin.top, box.width, box.height];
};

/** Convert a computed CSS color to RRGGBB, or to null if it is transparent. */
function hexColor(color) {
  const [red, green, blue, alpha] = color.match(/[\d.]+/g).map(Number);
  return alpha === 0 ? null : [red, green, blue].map((value) => Math.round(value).toString(16).padStart(2, "0")).join("");
}

/** Return an element's text as runs, which are pieces that have a single style. */
function runsOf(node) {
  if (node.matches?.("br")) return [{ text: "\n" }];
  if (node.nodeType !== Node.TEXT_NODE) return node.matches?.(":not(ul, ol, style)") ? [...node.childNodes].flatMap(runsOf) : [];
  const style = getComputedStyle(node.parentElement);
  const highlight = node.parentElement.closest("mark, .marked");
  return [{
    text: style.whiteSpace.startsWith("pre") ? node.data : node.data.replace(/\s+/g, " "),
    size: parseFloat(style.fontSize),
    color: hexColor(style.color),
    bold: style.fontWeight >= 600,
    italic: style.fontStyle === "italic",
    mono: style.fontFamily.includes("monospace"),
    highlight: highlight && hexColor(getComputedStyle(highlight).backgroundColor),
    link: node.parentElement.closest("a[href^=http]")?.href,
  }];
}

function paragraphOf(node) {
  const style = getComputedStyle(node);
  const list = node.matches("li") && node.parentElement;
  const runs = runsOf(node);
  let level = 0;
  for (let item = node; list && (item = item.parentElement.closest("li")); ) level++;
  // A browser ignores the spaces at the start of a line.
  if (!style.whiteSpace.startsWith("pre")) {
    let isLineStart = true;
    for (const run of runs) {
      if (isLineStart && run.text !== "\n") run.text = run.text.trimStart();
      if (run.text) isLineStart = run.text === "\n";
    }
  }
  return {
    runs,
    align: style.textAlign.replace("-webkit-", ""),
    lineHeight: parseFloat(style.lineHeight) || 1.2 * parseFloat(style.fontSize),
    spaceAfter: list ? parseFloat(style.marginBottom) : 0,
    hanging: list ? parseFloat(getComputedStyle(list).paddingLeft) : -parseFloat(style.textIndent) || 0,
    marker: list && (list.matches("ol") ? list.firstElementChild.value : "•"),
    level,
  };
}

/** Return a picture as a PNG, GIF or upright JPEG, because PowerPoint has trouble with the rest. */
function bitmapOf(picture, [, , width, height]) {
  if (/^data:image\/(png|gif);base64,/.test(picture.src)) return picture.src;
  const canvas = Object.assign(document.createElement("canvas"), { width: 2 * width, height: 2 * height });
  canvas.getContext("2d").drawImage(loadedPictures.get(picture.src), 0, 0, canvas.width, canvas.height);
  return canvas.toDataURL(picture.src.startsWith("data:image/jpeg") ? "image/jpeg" : "image/png");
}

const isInline = (node) =>
  node.nodeType !== Node.ELEMENT_NODE || (getComputedStyle(node).display === "inline" && !node.matches("svg, :has(svg, img)"));

/** Put each stretch of text between an element's blocks in a block of its own, which doesn't change the layout. */
function wrapLooseText(node) {
  let block;
  for (const child of [...node.childNodes]) {
    if (!isInline(child)) block = null;
    else if (block) block.append(child);
    else if (child.textContent.trim()) child.before((block = createElement("div", ""))), block.append(child);
  }
}

/** Return the blocks of a list item that holds more than text. The first one gets the bullet. */
function itemBlocks(page, item) {
  const { hanging, marker } = paragraphOf(item);
  const [first, ...rest] = blocksOf(page, item);
  if (!first?.paragraphs || first.fill || (first.paragraphs[0].marker && item.querySelector("li"))) return first ? [first, ...rest] : [];
  const [left, top, width, height] = first.box;
  const paragraph = { ...first.paragraphs[0], hanging, level: 0, marker: marker === "•" ? marker : item.value };
  return [{ box: [left - hanging, top, width + hanging, height], paragraphs: [paragraph] }, ...rest];
}

/** Return the pictures, tables and text boxes that make up an element. */
function blocksOf(page, node) {
  const [box, style] = [boxIn(page, node), getComputedStyle(node)];
  const all = (selector) => [...node.querySelectorAll(selector)];
  if (!box[3]) return [];
  if (node.matches(".js-plotly-plot")) return [{ box, chart: { data: node.data, layout: node.layout } }];
  if (node.matches("svg")) return [{ box, svg: new XMLSerializer().serializeToString(node), alt: node.ariaLabel }];
  if (node.matches("img")) return [{ box, url: bitmapOf(node, box), alt: node.alt }];
  if (node.matches("table") && node.rows.length) {
    const widths = [...node.rows[0].cells].map((cell) => cell.offsetWidth);
    const heights = [...node.rows].map((row) => row.offsetHeight);
    const rows = [...node.rows].map((row) => [...row.cells].map(paragraphOf));
    return [{ box, widths, heights, rows }, ...all("img").flatMap((picture) => blocksOf(page, picture))];
  }
  const fill = hexColor(style.backgroundColor);
  const outline = parseFloat(style.borderTopWidth) ? hexColor(style.borderTopColor) : null;
  const padding = parseFloat(style.paddingTop);
  if (node.matches(".listing")) {
    const note = all("small").flatMap((small) => blocksOf(page, small));
    return [{ box, fill, inset: [padding, padding], paragraphs: all(".line").map(paragraphOf) }, ...note];
  }
  if (node.matches("pre:has(.code-line)")) return [{ box, fill, inset: [padding, padding], paragraphs: all(".code-line").map(paragraphOf) }];
  if (node.matches(".choice")) {
    const [letter, label, tick] = node.children;
    const paragraph = { ...paragraphOf(label), runs: [...runsOf(label), ...(tick ? runsOf(tick) : []).map((run) => ({ ...run, text: " ✓" }))] };
    const circle = { box: boxIn(page, letter), fill: hexColor(getComputedStyle(letter).backgroundColor), round: true };
    const inset = [boxIn(page, label)[0] - box[0], 0];
    return [{ box, outline, inset, middle: true, paragraphs: [paragraph] }, { ...circle, middle: true, paragraphs: [paragraphOf(letter)] }];
  }
  if (node.matches("ul, ol")) {
    const isPlain = !node.querySelector("img, svg, pre, table, blockquote, li > * + p");
    return isPlain ? [{ box, paragraphs: all("li").map(paragraphOf) }] : [...node.children].flatMap((item) => itemBlocks(page, item));
  }
  if (![...node.children].every(isInline)) {
    wrapLooseText(node);
    return [...node.children].flatMap((child) => blocksOf(page, child));
  }
  const role = { title: node.matches(".frame > :is(h1, h2)"), footer: node.matches("footer:not(.step, .version)") };
  return node.textContent.trim() ? [{ box, ...role, paragraphs: [paragraphOf(node)] }] : [];
}

/** Join boxes of plain text that follow each other, so that they can't overlap when PowerPoint's font is wider. */
function joinText(blocks) {
  const isPlain = (block) => block?.paragraphs?.length && !(block.title || block.footer || block.fill || block.outline);
  const joined = [];
  for (const block of blocks) {
    const last = joined.at(-1);
    const gap = last && block.box[1] - last.box[1] - last.box[3];
    if (isPlain(block) && isPlain(last) && Math.abs(block.box[0] - last.box[0]) < 1 && gap > -1 && gap < 50) {
      last.paragraphs.at(-1).spaceAfter = Math.max(gap, 0);
      last.paragraphs.push(...block.paragraphs);
      last.box[3] += gap + block.box[3];
    } else joined.push(block);
  }
  return joined;
}

const pages = [...stack.children];
const sheet = createElement("div", "", ...pages);
document.body.replaceChildren(sheet);
const report = {
  problems: findProblems(),
  splits: findSplits(),
  weaknesses: findWeaknesses(),
  slides: pages.map((page) => ({
    isTitle: page.matches(".title-slide"),
    showsLatex: Boolean(page.querySelector(".frame .latex")),
    blocks: joinText([...page.querySelectorAll(".frame > *, footer")].flatMap((node) => blocksOf(page, node))),
    notes: [...page.querySelectorAll(".notes :is(p, li, pre, tr):not(li > p)")].map((node) => node.textContent.trim()),
  })),
};
document.body.append(Object.assign(document.createElement("output"), { hidden: true, textContent: JSON.stringify(report) }));

let columns = 4;
while (Math.ceil(pages.length / columns) * (innerWidth / columns) * (9 / 16) > innerHeight) columns++;
sheet.style.cssText = `display: grid; grid-template-columns: repeat(${columns}, 1280px); transform-origin: 0 0;
  scale: ${innerWidth / columns / 1280}`;
document.documentElement.style.overflow = "hidden";
pages.forEach((page, index) => {
  page.style.outline = "4px solid var(--kd-edge)";
  page.append(Object.assign(createElement("b", "", index + 1), { style: "position: absolute; right: 16px; bottom: 4px; font-size: 34px" }));
});
