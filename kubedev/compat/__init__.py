"""Keep code that was written against a released version of kubedev working.

`modules`, `names` and `renames` are tables of what has moved or been renamed, and `hook` applies them at import time.
No other package mentions an old name. See labs/docs/compatibility.md.
"""
