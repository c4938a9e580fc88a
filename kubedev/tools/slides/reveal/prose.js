// Prepares and lays out Markdown on the slides of a talk: any mix of text, lists, tables, code and pictures.

const MAX_ENLARGEMENT = 1.5; // a screenshot or photo gets blurry beyond this
const PICTURE_GAP = 20;
const loadedPictures = new Map(); // by URL, because a slide is laid out as a copy, whose pictures may still be loading

/** Wait for the pictures. One that the browser can't decode becomes a note. */
async function loadPictures() {
  const pictures = [...document.querySelectorAll(".prose img")];
  await waitForPictures(pictures);
  for (const picture of pictures) {
    if (picture.naturalWidth) loadedPictures.set(picture.src, picture);
    else picture.replaceWith(createElement("em", "damaged", `[Not shown: ${picture.alt || "img"}]`));
  }
}

/** Replace the formulas that are part of a line of text with their LaTeX, for a format that can't draw them there. */
function showLatex() {
  for (const formula of document.querySelectorAll(".formula"))
    if (formula.style.display !== "block" || formula.closest("h1, h2, table, .notes")) formula.replaceWith(createElement("span", "latex", formula.textContent));
}

/** Return the width and height that a picture's author asked for, or else its own. */
function wantedSize(picture) {
  const { naturalWidth, naturalHeight } = loadedPictures.get(picture.src);
  const asked = (name) => Number((picture.style[name] || picture.getAttribute(name) || "").replace(/px$/, ""));
  const scale = asked("width") / naturalWidth || asked("height") / naturalHeight;
  const largest = scale || (picture.src.startsWith("data:image/svg") ? 1280 / naturalWidth : MAX_ENLARGEMENT);
  return [naturalWidth * largest, naturalHeight * largest];
}

/**
 * Make a slide's Markdown ready for layout. Pictures that stand together get a box of their own beside the text, or
 * above the title on a title slide. Pictures with text between them, or in a list or table, stay where they are.
 */
function prepareProse(prose) {
  const all = (selector) => [...prose.querySelectorAll(selector)];
  for (const item of all("ol > li")) item.value = item.parentElement.start + [...item.parentElement.children].indexOf(item);
  for (const list of all("ol")) if (list.lastElementChild?.value > 9) list.style.paddingLeft = "2em";
  for (const code of all("pre").map((pre) => pre.querySelector("code") ?? pre))
    code.innerHTML = code.innerHTML.trimEnd().split("\n").map((line) => `<span class="code-line">${line || " "}</span>`).join("");
  const pictures = all("img");
  const free = pictures.filter((picture) => !picture.closest("li, table"));
  const between = new Range();
  if (free.length) between.setStartAfter(free[0]), between.setEndAfter(free.at(-1));
  const page = prose.closest(".page");
  const isTitle = page.matches(".title-slide");
  const moved = isTitle || !between.toString().trim() ? free : [];
  for (const picture of pictures) {
    const [width, height] = wantedSize(picture);
    picture.dataset.size = `${width} ${height}`;
    const lines = isTitle || !free.includes(picture) ? 4 : 15; // its greatest height
    picture.style.cssText = `width: min(${width}px, ${(lines * width) / height}em); aspect-ratio: ${width / height}`;
    picture.removeAttribute("height");
  }
  if (!moved.length) return;
  between.setStart(prose, 0);
  const comesFirst = !between.toString().trim();
  const box = createElement("div", isTitle ? "logos" : "pictures", ...moved);
  for (const node of all("p, a, div, center, figure")) if (!node.textContent.trim() && !node.querySelector("img, svg")) node.remove();
  if (isTitle) page.prepend(box);
  else prose[comesFirst ? "before" : "after"](box);
  if (!prose.textContent.trim() && !prose.querySelector("img, svg")) prose.remove();
  page.querySelector(".body:has(> .visuals:empty)")?.remove();
}

/** Return the size of each picture in the grid that makes them largest in a box. */
function pictureSizes(pictures, room) {
  const grids = pictures.map((_, index) => {
    const counts = [index + 1, Math.ceil(pictures.length / (index + 1))];
    const cell = counts.map((count, axis) => Math.max((room[axis] + PICTURE_GAP) / count - PICTURE_GAP - 1, 1));
    const sizes = pictures.map((picture) => picture.dataset.size.split(" ").map(Number));
    const fitted = sizes.map((size) => size.map((length) => length * Math.min(cell[0] / size[0], cell[1] / size[1], 1)));
    return { columns: counts[0], fitted, area: fitted.reduce((sum, [width, height]) => sum + width * height, 0) };
  });
  return grids.reduce((a, b) => (b.area >= a.area ? b : a));
}

/** Put the pictures beside or below the text, whichever makes both larger. Return the text's font size. */
function fitPictures(area) {
  const [text, box] = [".prose", ".pictures"].map((part) => area.querySelector(part));
  const [pictures, room] = [[...box.children], [area.clientWidth, area.clientHeight]];
  function apply(share) {
    const stacked = share === 1;
    let size = MAX_SIZE;
    const left = [...room];
    if (text) {
      text.style.cssText = `width: ${share * room[0]}px; font-size: ${MAX_SIZE}px`;
      shrinkFont(text, 8, () => text.offsetHeight <= room[1] * (stacked ? 0.4 : 1) && text.scrollWidth <= text.clientWidth + 1);
      size = parseFloat(text.style.fontSize);
      left[Number(stacked)] -= stacked ? text.offsetHeight + PICTURE_GAP : text.offsetWidth + 2 * PICTURE_GAP;
    }
    const grid = pictureSizes(pictures, left);
    area.classList.toggle("stacked", stacked);
    box.style.gridTemplateColumns = `repeat(${grid.columns}, auto)`;
    pictures.forEach((picture, index) => (picture.style.width = `${grid.fitted[index][0]}px`));
    return { share, size, score: size < MIN_SIZE ? size - MIN_SIZE : Math.sqrt(grid.area) * size ** 3 };
  }
  return apply([0.6, 0.5, 0.36, 1].map(apply).reduce((a, b) => (b.score > a.score ? b : a)).share).size;
}

/** Return the places where a slide's Markdown can be split: list items, table rows, lines of code and other blocks. */
function proseRows(page) {
  const rowsOf = (block) => [...block.querySelectorAll(block.matches("ul, ol") ? ":scope > li" : "tbody > tr, .code-line")];
  const blocks = [...page.querySelectorAll(".prose > :not(style)")];
  return blocks.flatMap((block) => (rowsOf(block).length ? rowsOf(block) : [block]));
}

