// Shows frames (diagrams that were drawn in advance) on a page that has no Jupyter kernel.
//
// The page contains a compressed copy of the frames, along with the script that displays them. This code decompresses
// both, and then runs that script.

for (const packed of document.querySelectorAll("[data-kubedev-frames] > script[type='application/gzip']")) {
  const root = packed.parentElement;
  if (root.dataset.ready) continue;
  root.dataset.ready = "yes";
  const bytes = Uint8Array.from(atob(packed.textContent), (character) => character.charCodeAt(0));
  const plain = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  const data = await new Response(plain).json();
  const script = URL.createObjectURL(new Blob([data.script], { type: "text/javascript" }));
  (await import(script)).showFrames(root, data);
}
