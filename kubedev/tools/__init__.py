"""The `kubedev` commands, with one module or package for each.

Each command is imported only when it is run.
"""

import sys

# jsonschema imports rfc3987_syntax, if it is installed, to validate IRIs. That takes about a second, and
# notebooks don't need the check. Blocking the import makes every command start faster.
sys.modules.setdefault("rfc3987_syntax", None)  # type: ignore[arg-type]
