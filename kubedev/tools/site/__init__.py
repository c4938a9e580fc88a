"""`kubedev site`: the whole course as one static website.

`command` builds the site's two parts and combines them:

- `pages` uses MkDocs to make the landing page, the manual, and an article (a read-only page) for each lab.
- `lite` makes a JupyterLab that runs entirely in the browser, with help from `wheels`, `pyodide` and `precompile`.
  `startup` and `lazy_imports` run in that JupyterLab's kernel.
"""
