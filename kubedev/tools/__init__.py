"""The `kubedev` commands, with one module or package for each.

Each command is imported only when it is run.
"""

import sys

# jsonschema imports rfc3987_syntax, if it is installed, to validate IRIs (internationalized URLs). That import takes
# about a second, and we don't need to check IRIs when we validate notebooks. Blocking the import makes every command
# start faster.
sys.modules.setdefault("rfc3987_syntax", None)  # type: ignore[arg-type]
