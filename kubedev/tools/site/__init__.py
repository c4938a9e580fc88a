"""`kubedev site`: the whole course as one static website.

`command` puts together its two halves. `pages` makes the landing page, the articles and the manual with MkDocs.
`lite` makes the browser-only JupyterLab, with help from `wheels`, `pyodide` and `precompile`. `startup` and
`lazy_imports` run in that JupyterLab's kernel.
"""
