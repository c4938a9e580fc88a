"""Scripts that measure size, position and contrast in the browser."""

# Finds layout problems on the current slide.
CHECK = """() => {
  const slide = document.querySelector('.slides section.present section.present');
  const seen = (node) => node.checkVisibility({ visibilityProperty: true });
  const name = (node) => `<${node.tagName}> ${node.textContent.trim().slice(0, 40)}`;
  const scale = (node) => node.ownerSVGElement
    ? Math.hypot(node.getScreenCTM().a, node.getScreenCTM().b) // works for rotated text too
    : node.closest('.slides') ? slide.getBoundingClientRect().width / slide.offsetWidth : 1;
  const size = (node) => parseFloat(getComputedStyle(node).fontSize) * scale(node);
  // The audience must be able to read the content. Slide and step counters are for the presenter.
  // A card is scaled as a whole, and a listing shrinks to keep its lines intact.
  const least = (node) =>
    (node.closest('.block.card, .shrunk') ? 11 : node.closest('nav, .kd-steps, .listing') ? 15.9 : 23.9);
  // A tall diagram is split between its marks, so each mark is on exactly one slide.
  const frame = (node) => node.closest('.kd-scroll[style*="clip"]');
  const elsewhere = (node) => {
    const [box, around] = [node.getBoundingClientRect(), frame(node)?.getBoundingClientRect()];
    return around && (box.bottom < around.top + 1 || box.top > around.bottom - 1);
  };
  const texts = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const parent = walker.currentNode.parentElement;
    const here = (slide.contains(parent) && !elsewhere(parent)) || parent.closest('nav');
    if (here && walker.currentNode.data.trim() && seen(parent)) texts.push(parent);
  }
  const out = (node) => {
    const [box, around] = [node.getBoundingClientRect(), frame(node)?.getBoundingClientRect()];
    if (frame(node)?.dataset.viewportHeight)
      return node.closest('text, rect') && (box.left < -1 || box.right > innerWidth + 1);
    if (around && node !== frame(node) && node.tagName !== 'svg' && !elsewhere(node))
      return box.top < around.top - 1 || box.bottom > around.bottom + 1;
    if (around) return false;
    return box.left < -1 || box.top < -1 || box.right > innerWidth + 1 || box.bottom > innerHeight + 1;
  };
  const clipped = (node) =>
    node !== frame(node) &&
    (node.scrollWidth > node.clientWidth + 1 || node.scrollHeight > node.clientHeight + 1);
  const nav = document.querySelector('nav').getBoundingClientRect();
  const underNav = (node) => {
    const box = node.getBoundingClientRect();
    return !node.closest('nav') && box.right > nav.left + 1 && box.bottom > nav.top + 1;
  };
  return {
    empty: !texts.some((node) => slide.contains(node) && !node.closest('.section-name'))
      || slide.querySelector('.kd-scroll')?.offsetHeight < 20,
    out: [...slide.querySelectorAll('*')].filter((node) => seen(node) && out(node)).map(name),
    clipped: [slide, ...slide.querySelectorAll('pre, .kd-sentence, .kd-scroll')].filter(clipped).map(name),
    covered: texts.filter(underNav).map(name),
    small: texts.filter((node) => size(node) < least(node)).map((node) => `${size(node)} ${name(node)}`),
  };
}"""
FINE: dict[str, object] = {"empty": False, "out": [], "clipped": [], "covered": [], "small": []}

# Texts on the screen inside `root` (an element or a selector; the page by default) that have a contrast under 4.5:1.
PALE = """(root) => {
  const parse = (colour) => {
    const found = colour.match(/[\\d.]+/g)?.map(Number);
    const whole = colour.startsWith('color(') ? 255 : 1; // mixed colors use a scale of 0 to 1
    return found && (found[3] ?? 1) > 0.9 ? found.slice(0, 3).map((part) => part * whole) : null;
  };
  const light = (rgb) => {
    const [r, g, b] = rgb.map((v) => (v / 255 <= 0.03928 ? v / 255 / 12.92 : ((v / 255 + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const painted = (node) => {
    const style = getComputedStyle(node);
    if (!(node instanceof SVGElement)) return parse(style.backgroundColor);
    return node.matches('rect, circle, path') && style.fillOpacity > 0.9 ? parse(style.fill) : null;
  };
  const pale = [];
  const walker = document.createTreeWalker(
    root instanceof Element ? root : document.querySelector(root ?? 'body'), NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const node = walker.currentNode.parentElement;
    if (!walker.currentNode.data.trim() || !node.checkVisibility({ visibilityProperty: true })) continue;
    if (node.closest('title, style, script, :disabled, [aria-disabled=true]')) continue;
    const range = document.createRange();
    range.selectNodeContents(walker.currentNode);
    const box = range.getBoundingClientRect();
    const [x, y] = [box.x + box.width / 2, box.y + box.height / 2];
    const stack = document.elementsFromPoint(x, y);
    const above = stack.slice(0, stack.indexOf(node));
    if (!stack.includes(node) || above.some((other) => painted(other) && !node.contains(other))) continue;
    // The line above skips text that is outside the window or covered.
    const ground = stack.map(painted).find(Boolean) ?? [255, 255, 255];
    const style = getComputedStyle(node);
    const [r, g, b, alpha = 1] = (node instanceof SVGElement ? style.fill : style.color).match(/[\\d.]+/g).map(Number);
    const ink = [r, g, b].map((part, i) => alpha * part + (1 - alpha) * ground[i]);
    const [low, high] = [light(ink), light(ground)].sort((a, b) => a - b);
    const contrast = (high + 0.05) / (low + 0.05);
    if (contrast < 4.5) pale.push(`${contrast.toFixed(1)}: ${walker.currentNode.data.trim().slice(0, 40)}`);
  }
  return pale;
}"""

# Finds text in an SVG that is too small or crosses its edge, and borders that the edge clips.
CUT = """(svg) => {
  const frame = svg.getBoundingClientRect();
  const scale = frame.width / svg.viewBox.baseVal.width;
  const thin = [...svg.querySelectorAll('rect')].filter((rect) => {
    const { stroke, strokeWidth } = getComputedStyle(rect);
    if (stroke === 'none') return false;
    const [box, half] = [rect.getBoundingClientRect(), parseFloat(strokeWidth) * scale / 2 - 0.1];
    return box.right + half > frame.right || box.left - half < frame.left
      || box.top - half < frame.top || box.bottom + half > frame.bottom;
  }).map((rect) => `half a line: ${rect.parentNode.dataset.k}`);
  return [...thin, ...[...svg.querySelectorAll('text')].filter((text) => {
    const box = text.getBoundingClientRect();
    const size = parseFloat(getComputedStyle(text).fontSize) * scale;
    return size < 13 || box.right > frame.right + 1 || box.left < frame.left - 1 || box.bottom > frame.bottom + 1;
  }).map((text) => text.textContent)];
}"""
