// Converts SVG text and plotly figures to images. images.py defines JOBS (the inputs) and FORMAT ("svg" or "png").
// Each result is written to an <output> element as a data URL.

const PIXELS_PER_POINT = 2;

function report(url) {
  document.body.appendChild(document.createElement("output")).textContent = url;
}

async function convert(job) {
  if (typeof job !== "string")
    return Plotly.toImage(job, { format: FORMAT, width: 900, height: 440, ...job.size, scale: FORMAT === "png" ? PIXELS_PER_POINT : 1 });
  const url = `data:image/svg+xml,${encodeURIComponent(job)}`;
  if (FORMAT === "svg") return url;
  const image = new Image();
  await new Promise((resolve, reject) => Object.assign(image, { onload: resolve, onerror: reject, src: url }));
  const canvas = document.createElement("canvas");
  [canvas.width, canvas.height] = [image.width * PIXELS_PER_POINT, image.height * PIXELS_PER_POINT];
  canvas.getContext("2d").drawImage(image, 0, 0, canvas.width, canvas.height);
  return canvas.toDataURL();
}

// All images start loading now, so that they delay the page's load event.
Promise.all(JOBS.map(convert)).then((urls) => urls.forEach(report));
