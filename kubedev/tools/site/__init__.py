"""`kubedev site`: the labs as a site of files, in which a browser runs them all by itself.

`command` is the command. `wheels` makes wheels of the packages that stand in this Python, `pyodide` writes down which
of them a page loads and when, `rehearsal` compiles them. In the page's kernel `startup` runs, and
`later` brings what is imported late.
"""
