// node rehearsal.mjs FOLDER PACKAGE...: start the Pyodide of a site with the packages of a page, for rehearsal.py.
import { pathToFileURL } from "node:url";

const [folder, ...packages] = process.argv.slice(2);
const { loadPyodide } = await import(pathToFileURL(`${folder}/pyodide.mjs`));
const pyodide = await loadPyodide({ packages });
pyodide.mountNodeFS("/site", folder);
pyodide.pyimport("kubedev.tools.site.precompile").rehearse("/site");
