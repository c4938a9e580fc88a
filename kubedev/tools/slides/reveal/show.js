// Runs after talk.js or deck.js has laid out the slides. It starts reveal.js, steps through diagrams, and prepares the
// deck for printing.

const isPrintRequested = /print-pdf/.test(location.search);
// Remove print-pdf from the URL, because reveal.js would otherwise replace our print layout with its own.
if (isPrintRequested) history.replaceState(null, "", location.pathname + location.hash);

const reveal = new Reveal(document.querySelector(".reveal"), {
  width: 1280,
  height: SLIDE_HEIGHT,
  margin: 0,
  maxScale: 6,
  center: false,
  controls: false,
  hash: true,
  navigationMode: "linear",
  transition: "none",
  backgroundTransition: "none",
  viewDistance: 2,
  scrollActivationWidth: null, // otherwise, a narrow window gets a scrolling page that our layout doesn't support
  totalTime: 60 * Number(document.body.dataset.minutes) || null, // with 0, the speaker would always be shown as late
  plugins: [RevealNotes, { id: "descriptions", init: (deck) => deck.on("ready", () => announceDescriptions(deck)) }],
  keyboardCondition: ({ key, shiftKey, target }) => shiftKey || !(["Enter", " "].includes(key) && target.matches?.("button")),
  keyboard: {
    // Presentation remotes send the arrow keys, Space, Page Up, Page Down, F5 and Escape.
    39: () => onArrow("right"), 76: () => onArrow("right"), // Right, L
    37: () => onArrow("left"), 72: () => onArrow("left"), // Left, H
    40: () => onArrow("down"), 74: () => onArrow("down"), // Down, J
    38: () => onArrow("up"), 75: () => onArrow("up"), // Up, K
    34: goForward, 33: goBack, // Page Down, Page Up
    32: (event) => closeOverview() || (event?.shiftKey ? goBack() : goForward()), // Space
    36: () => goToPage(0), 35: () => goToPage(pages.length - 1), // Home, End
    78: () => reveal.next(), 80: () => reveal.prev(), // N, P
    13: () => closeOverview() || stepDiagram(1), 8: () => stepDiagram(-1), // Enter, Backspace
    84: toggleTheme, // T
    116: () => (document.fullscreenElement ? undefined : document.documentElement.requestFullscreen()), // F5
  },
});
await reveal.initialize();

// Enter and Space press the button that has the focus. A click doesn't focus one, so that a presenter keeps those keys.
document.addEventListener("mousedown", (event) => {
  if (!event.target.closest("button")) return;
  event.preventDefault();
  document.activeElement?.blur(); // otherwise, a diagram's slider would keep the focus
  window.focus(); // the deck may be in a frame
});

/** reveal.js announces a slide's text to screen readers. Replace each drawing's labels with its description. */
function announceDescriptions(deck) {
  const status = document.querySelector(".aria-status");
  const describe = () => {
    for (const drawing of deck.getCurrentSlide().querySelectorAll("[role=img][aria-label]")) {
      const labels = deck.getStatusText(drawing).trim(); // only plugins get this method
      if (labels) status.textContent = status.textContent.replace(labels, () => drawing.ariaLabel);
    }
    observer.takeRecords(); // ignore our own change
  };
  const observer = new MutationObserver(describe);
  observer.observe(status, { childList: true });
  describe();
}

// Navigation. The keys go through a diagram's steps before they move to another slide.

const stepSliderOf = (page) => page?.querySelector(".kd-steps:not([hidden]) input");
const currentScene = () => reveal.getCurrentSlide()?.querySelector("[data-viewport-height]");

/** Show the slide's next fragment, or else its diagram's next step, or else the next slide. */
function goForward() {
  if (reveal.isOverview()) goToPage(currentIndex() + 1);
  else if (reveal.availableFragments().next || !(stepDiagram(1) || panByPage(1))) reveal.next();
}

function goBack() {
  if (reveal.isOverview()) goToPage(currentIndex() - 1);
  else if (!(stepDiagram(-1) || panByPage(-1))) reveal.prev();
}

/** Move in the overview, or pan a tall diagram. Where there is nothing in that direction, go forward or back. */
function onArrow(name) {
  const direction = ["right", "down"].includes(name) ? 1 : -1;
  if (reveal.isOverview() && reveal.availableRoutes()[name]) return reveal[name]();
  if (!reveal.isOverview() && ["up", "down"].includes(name) && panByLine(direction)) return;
  if (direction > 0) goForward();
  else goBack();
}

const currentIndex = () => pageIndexes.get(reveal.getCurrentSlide());

/** Show the slide with this index, if there is one. reveal.js's own Home and End only choose a stack of slides. */
function goToPage(index) {
  if (!pages[index]) return;
  const { h, v } = reveal.getIndices(pages[index]);
  reveal.slide(h, v);
}

/** Open the slide that is selected in the overview. Return whether the overview was showing. */
function closeOverview() {
  const wasShowing = reveal.isOverview();
  if (wasShowing) reveal.toggleOverview(false);
  return wasShowing;
}

/** Pan a diagram that is taller than the slide. Return whether it moved. */
function panByPage(direction) {
  const scene = reveal.getCurrentSlide()?.querySelector(direction > 0 ? "[data-viewport-height]" : "[data-min-offset]");
  return Boolean(scene) && panBy(scene, direction * 0.8 * Number(scene.dataset.viewportHeight));
}

function panByLine(direction) {
  const scene = currentScene();
  return Boolean(scene) && panBy(scene, direction * 160);
}

function panBy(scene, distance) {
  const before = Number(scene.dataset.offset ?? 0);
  panTo(scene, before + distance);
  const offset = Number(scene.dataset.offset);
  if (offset !== before) tellAudience({ offset });
  return offset !== before;
}

/** Step the current diagram forward or back. Return whether there was such a step. */
function stepDiagram(direction) {
  const slider = stepSliderOf(reveal.getCurrentSlide());
  const index = Number(slider?.value) + direction;
  if (!slider || index < 0 || index > Number(slider.max)) return false;
  setStep(slider, index);
  tellAudience({ stepIndex: index });
  return true;
}

/** In the speaker view, keep the audience's window in sync. */
function tellAudience(change) {
  window.parent.opener?.postMessage(JSON.stringify({ namespace: "kubedev", ...change }), "*");
}

function setStep(slider, index) {
  slider.value = index;
  slider.dispatchEvent(new Event("input"));
}

window.addEventListener("message", ({ data }) => {
  if (typeof data !== "string" || !data.includes('"kubedev"')) return;
  const { stepIndex, offset } = JSON.parse(data);
  const [slider, scene] = [stepSliderOf(reveal.getCurrentSlide()), currentScene()];
  if (slider && stepIndex !== undefined) setStep(slider, stepIndex);
  if (scene && offset !== undefined) panTo(scene, offset);
});

function toggleTheme() {
  const root = document.documentElement;
  const chosen = root.dataset.jpThemeLight;
  const dark = chosen ? chosen === "false" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.jpThemeLight = dark;
}

// Panning a diagram that is taller than the slide, so that its changes stay in view. A `scene` is the element that
// holds the diagram's SVG and crops it to the height that fits on the slide.

/**
 * A mark is one shape in a diagram, and its key is in `data-k`. Each entry here is [key prefix, weight]. The higher the
 * weight, the more important it is to keep the mark in view when it changes. The marks of the message that is being
 * sent have keys that start with "lit/", and they are the most important.
 */
const WEIGHTS = [["lit/", 12], ["", 1]];
const weight = (key) => WEIGHTS.find(([start]) => key.startsWith(start))[1];

function panTo(scene, requestedOffset) {
  const svg = scene.firstElementChild;
  const maxOffset = Math.max(svg.clientHeight - Number(scene.dataset.viewportHeight), 0);
  const minOffset = Number(scene.dataset.minOffset ?? 0); // the part above is on the previous slide
  const offset = Math.min(Math.max(requestedOffset, minOffset), maxOffset);
  scene.dataset.offset = offset;
  svg.style.transform = `translateY(${-offset}px)`;
  scene.classList.toggle("above", offset > minOffset + 1);
  scene.classList.toggle("below", offset < maxOffset - 1);
}

/** Return the top, bottom and weight of each mark that a step changed. */
function changedMarks(scene, before) {
  const svg = scene.firstElementChild;
  const scale = svg.clientWidth / svg.viewBox.baseVal.width;
  return [...svg.children].flatMap((mark) => {
    if (before.get(mark.dataset.k) === mark.outerHTML) return [];
    const box = mark.getBBox();
    const top = (mark.transform.baseVal.consolidate()?.matrix.f ?? 0) + box.y;
    return [[top * scale, (top + box.height) * scale, weight(mark.dataset.k ?? "")]];
  });
}

/** Pan to the position that shows the most of what the last step changed. */
function panToChanges(scene, before) {
  const viewportHeight = Number(scene.dataset.viewportHeight);
  const spans = changedMarks(scene, before).filter(([top, end]) => end - top < viewportHeight);
  const visibleWeight = (from) =>
    spans.reduce((sum, [top, end, markWeight]) => sum + markWeight * (top >= from && end <= from + viewportHeight), 0);
  const currentOffset = Number(scene.dataset.offset ?? 0);
  const maxOffset = scene.firstElementChild.clientHeight - viewportHeight;
  const edges = spans.flatMap(([top, end]) => [top - DIAGRAM_MARGIN, end + DIAGRAM_MARGIN - viewportHeight]);
  const best = [currentOffset, 0, maxOffset, ...edges]
    .map((offset) => Math.min(Math.max(offset, 0), maxOffset))
    .reduce((a, b) => (visibleWeight(b) > visibleWeight(a) ? b : a));
  panTo(scene, best);
}

for (const scene of document.querySelectorAll("[data-viewport-height]")) {
  const slider = stepSliderOf(scene.closest(".block"));
  if (!slider) continue;
  const snapshot = () => new Map([...scene.firstElementChild.children].map((mark) => [mark.dataset.k, mark.outerHTML]));
  let before = snapshot();
  slider.addEventListener("input", () => {
    panToChanges(scene, before);
    before = snapshot();
  });
}

// The slide number and the navigation buttons

const [back, forward] = document.querySelectorAll("nav button");
const pages = reveal.getSlides();
const pageIndexes = new Map(pages.map((page, index) => [page, index]));
back.onclick = goBack;
forward.onclick = goForward;

/** Update the slide number. A diagram opens at its starting step, or at its last step if the user is going back. */
function onSlideChanged({ currentSlide, previousSlide }) {
  document.querySelector("nav output").textContent = `${pageIndexes.get(currentSlide) + 1} / ${pages.length}`;
  const cameFromLaterSlide = pageIndexes.get(previousSlide) > pageIndexes.get(currentSlide);
  const [slider, scene] = [stepSliderOf(currentSlide), currentScene()];
  if (scene) panTo(scene, 0);
  if (slider && previousSlide) setStep(slider, cameFromLaterSlide ? slider.max : slider.closest("[data-start]").dataset.start);
  if (scene && cameFromLaterSlide) panTo(scene, Infinity);
}
reveal.on("slidechanged", onSlideChanged);
onSlideChanged({ currentSlide: reveal.getCurrentSlide() });

// Printing. Each slide gets one page, with all fragments visible and each diagram uncropped at its last step.

function prepareForPrinting() {
  document.documentElement.classList.add("on-paper");
  // reveal.js hides the other slides from screen readers, which would leave their pages in a PDF without tags.
  for (const slide of document.querySelectorAll(".slides section")) {
    for (const name of ["aria-hidden", "inert"]) slide.removeAttribute(name);
  }
  for (const slider of document.querySelectorAll(".kd-steps input")) setStep(slider, Number(slider.max));
}
window.addEventListener("beforeprint", prepareForPrinting);
window.addEventListener("afterprint", () => {
  document.documentElement.classList.remove("on-paper");
  const { h, v, f } = reveal.getIndices();
  reveal.slide(h, v, f); // hides the other slides again
});
if (isPrintRequested) prepareForPrinting();
document.body.dataset.ready = "yes";
