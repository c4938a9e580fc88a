"""The subset of the Common Expression Language (CEL) used by device selectors in Dynamic Resource Allocation (DRA).

`compile_selector` parses and type-checks an expression. `view_of` converts a device to a CEL value, and
`Selector.matches` evaluates the expression for that value.

A part of CEL is "unmodeled" if Kubernetes supports it but kubedev doesn't. An expression that uses such parts still
compiles, and `Selector.unmodeled` lists them.

Go source: `k8s.io/dynamic-resource-allocation/cel/compile.go`, `github.com/google/cel-go`.
"""

from kubedev.api.cel.functions import EvaluationError
from kubedev.api.cel.lexer import CompileError, LimitError, UnmodeledError
from kubedev.api.cel.selector import Selector, compile_selector, view_of

__all__ = [
    "CompileError",
    "EvaluationError",
    "LimitError",
    "Selector",
    "UnmodeledError",
    "compile_selector",
    "view_of",
]
