// Code that both layouts share. talk.js lays out talks, and deck.js lays out whole notebooks.

const SLIDE_HEIGHT = 720;
const DIAGRAM_MARGIN = 10; // the margin above and below a diagram
const LOG_AXIS_FONT = { size: 34 }; // larger than other labels, because exponents are drawn at 70% of this size
// Charts are drawn for a light background, and a CSS filter inverts them in dark mode.
const CHART_TEXT_COLOR = "#1b1f24";
const CHART_GRID = { gridcolor: "#ccd2da", zerolinecolor: "#98a4b3" }; // Plotly's own white lines would be invisible on a slide

const measuringArea = document.createElement("div"); // reveal.js hides its slides, so they are measured here
measuringArea.className = "measuring-area";
document.body.append(measuringArea);

function createElement(name, className, ...children) {
  const node = document.createElement(name);
  node.className = className;
  node.append(...children);
  return node;
}

function waitForPictures(pictures) {
  const settled = (picture) => new Promise((done) => Object.assign(picture, { onload: done, onerror: done }));
  return Promise.all(pictures.filter((picture) => !picture.complete).map(settled));
}

function drawChart(block, height) {
  const { data, layout } = JSON.parse(block.querySelector("script").textContent);
  const font = { ...layout.font, size: Math.max(layout.font?.size ?? 0, 24), color: CHART_TEXT_COLOR };
  const withLargeFont = (part) => ({ ...part, font: { ...part?.font, size: 24 } });
  const axes = Object.keys(layout).filter((name) => /^[xy]axis/.test(name));
  const overrides = { font, width: 1136, height, autosize: false, margin: { t: layout.title ? 90 : 20, r: 30 } };
  Object.assign(overrides, { paper_bgcolor: "rgba(0,0,0,0)", plot_bgcolor: "rgba(0,0,0,0)" });
  // A title goes at the very top, to leave room for a legend.
  if (layout.title) overrides.title = { ...withLargeFont(layout.title), y: 0.99, yanchor: "top" };
  overrides.legend = { ...withLargeFont(layout.legend), bgcolor: "rgba(0,0,0,0)" };
  overrides.annotations = layout.annotations?.map(withLargeFont);
  for (const name of ["xaxis", "yaxis", ...axes]) {
    const axis = layout[name];
    const tickfont = axis?.type === "log" && !axis.ticktext ? LOG_AXIS_FONT : { size: 24 };
    const title = axis?.title && { title: { ...withLargeFont(axis.title), standoff: 14 } };
    const colored = layout.plot_bgcolor ? { ...axis, ...CHART_GRID } : { ...CHART_GRID, ...axis }; // the chart's colors suit a background that we remove
    overrides[name] = { ...colored, automargin: true, tickangle: "auto", tickfont, ...title };
  }
  const container = createElement("div", "");
  const headline = layout.title?.text ?? block.closest("section")?.querySelector("h2")?.textContent;
  const labels = [headline, ...data.map(({ name }) => name), layout.yaxis?.title?.text, layout.xaxis?.title?.text];
  measuringArea.append(container); // Plotly needs an element that it can measure
  return Plotly.newPlot(container, data, { ...layout, ...overrides }, { displayModeBar: false }).then(() => {
    const [drawing, ...layers] = container.querySelectorAll("svg"); // only the first one counts as a picture
    drawing.setAttribute("role", "img");
    drawing.setAttribute("aria-label", ["Chart", ...new Set(labels)].filter(Boolean).join("; "));
    for (const layer of layers) layer.setAttribute("aria-hidden", "true");
    block.append(container);
  });
}

