"""Parse a CEL (Common Expression Language) expression into a syntax tree.

An operator becomes a call, so `a == b` is a call to `_==_`. A macro, such as `list.exists(x, x > 0)`, looks like a
call but is expanded into other nodes during parsing.

Every token and node has a field `at`, which is its character offset in the expression. Error messages use it.

Go source: `cel-go/parser/parser.go`, `cel-go/parser/macro.go`.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from kubedev.api.cel.lexer import CompileError, Token, UnmodeledError, tokens
from kubedev.api.gocompat.int64 import fits_int64

__all__ = [
    "Bind",
    "Call",
    "Comprehension",
    "Expression",
    "Ident",
    "ListOf",
    "Literal",
    "MapOf",
    "Select",
    "parse",
]

RECURSION_LIMIT = 250
RESERVED = frozenset(
    {"as", "break", "const", "continue", "else", "for", "function", "if", "import", "let", "loop", "package"}
    | {"namespace", "return", "var", "void", "while"}
)
QUALIFIED_FUNCTION = re.compile(
    r"optional\.(of|ofNonZeroValue|none|unwrap)|sets\.(contains|equivalent|intersects)|strings\.quote|lists\.range"
    r"|ip\.isCanonical|format\.(named|dns\w+|qualifiedName|labelValue|uri|uuid|byte|date|datetime)"
)
"""Functions with a dot in their name, which look like method calls."""
MESSAGE_TYPES = ("google.protobuf", "kubernetes.Quantity", "kubernetes.Semver", "kubernetes.DRADevice")
PRECEDENCE_LEVELS: tuple[dict[str, str], ...] = (
    {"||": "_||_"},
    {"&&": "_&&_"},
    {"<": "_<_", "<=": "_<=_", ">": "_>_", ">=": "_>=_", "==": "_==_", "!=": "_!=_", "in": "@in"},
    {"+": "_+_", "-": "_-_"},
    {"*": "_*_", "/": "_/_", "%": "_%_"},
)
"""The binary operators, from the lowest precedence to the highest."""


@dataclass(frozen=True, slots=True)
class Literal:
    """A constant."""

    at: int
    value: Any


@dataclass(frozen=True, slots=True)
class Ident:
    """A variable."""

    at: int
    name: str


@dataclass(frozen=True, slots=True)
class Select:
    """A field access, `operand.field`.

    If `test` is true, the node stands for `has(operand.field)`. If `optional` is true, it stands for `operand.?field`.
    """

    at: int
    operand: "Expression"
    field: str
    test: bool = False
    optional: bool = False


@dataclass(frozen=True, slots=True)
class Call:
    """A function call or operator. For a method call, `member` is true and the first argument is the target."""

    at: int
    function: str
    args: tuple["Expression", ...]
    member: bool = False


@dataclass(frozen=True, slots=True)
class ListOf:
    """A list literal."""

    at: int
    items: tuple["Expression", ...]


@dataclass(frozen=True, slots=True)
class MapOf:
    """A map literal."""

    at: int
    entries: tuple[tuple["Expression", "Expression"], ...]


@dataclass(frozen=True, slots=True)
class Comprehension:
    """A macro that loops over a list or map: `exists`, `all`, `exists_one`, `filter` or `map`.

    `range` is the list or map, and `variable` names each item. `test` is the condition for each item, and
    `transform` is the expression that `map` computes.
    """

    at: int
    macro: str
    range: "Expression"
    variable: str
    test: "Expression | None"
    transform: "Expression | None" = None
    second_variable: str = ""


@dataclass(frozen=True, slots=True)
class Bind:
    """`cel.bind(name, value, body)`, which defines a variable for `body`."""

    at: int
    name: str
    value: "Expression"
    body: "Expression"


Expression = Literal | Ident | Select | Call | ListOf | MapOf | Comprehension | Bind


def parse(text: str) -> Expression:
    """Parse an expression. Raises CompileError, or UnmodeledError for syntax that kubedev doesn't support."""
    parser = Parser(text)
    tree = parser.expression()
    if parser.next.kind != "end":
        raise parser.unexpected("an operator or the end")
    return tree


class Parser:
    """A recursive descent parser with one token of lookahead."""

    def __init__(self, text: str) -> None:
        self.token_stream = tokens(text)
        self.next: Token = next(self.token_stream)
        self.depth = 0

    def take(self) -> Token:
        token = self.next
        if token.kind != "end":
            self.next = next(self.token_stream)
        return token

    def skip(self, *kinds: str) -> bool:
        """Consume the next token if it is of one of these kinds, and return whether it was."""
        matches = self.next.kind in kinds
        if matches:
            self.take()
        return matches

    def expect(self, kind: str, description: str = "") -> Token:
        """Consume the next token, or raise CompileError if it is of another kind."""
        if self.next.kind != kind:
            raise self.unexpected(description or f"'{kind}'")
        return self.take()

    def unexpected(self, wanted: str) -> CompileError:
        return CompileError(f"Syntax error: expected {wanted}, got '{self.next.value}'", self.next.at)

    def expression(self) -> Expression:
        self.depth += 1
        if self.depth > RECURSION_LIMIT:
            raise CompileError(f"expression recursion limit exceeded: {RECURSION_LIMIT}", self.next.at)
        node = self.binary(0)
        at = self.next.at
        if self.skip("?"):
            if_true = self.binary(0)
            self.expect(":")
            node = Call(at, "_?_:_", (node, if_true, self.expression()))
        self.depth -= 1
        return node

    def binary(self, level: int) -> Expression:
        """Parse the left-associative operators of one precedence level. A chain of `&&` or `||` becomes one call."""
        if level == len(PRECEDENCE_LEVELS):
            return self.unary()
        node = self.binary(level + 1)
        while (function := PRECEDENCE_LEVELS[level].get(self.operator())) is not None:
            at = self.take().at
            operand = self.binary(level + 1)
            continues_chain = isinstance(node, Call) and node.function == function in ("_&&_", "_||_")
            earlier_operands = node.args if isinstance(node, Call) and continues_chain else (node,)
            node = Call(at, function, (*earlier_operands, operand))
        return node

    def operator(self) -> str:
        """Return the kind of the next token, treating the name `in` as an operator."""
        return "in" if self.next[:2] == ("name", "in") else self.next.kind

    def unary(self) -> Expression:
        sign, at, sign_count = self.next.kind, self.next.at, 0
        if sign not in ("!", "-"):
            return self.member()
        while self.skip(sign):
            sign_count += 1
        if (
            sign == "-"
            and sign_count == 1
            and self.next.kind == "literal"
            and type(self.next.value) in (int, float)
        ):
            token = self.take()
            return self.member_suffixes(Literal(at, -token.value))
        operand = self.member()
        return operand if sign_count % 2 == 0 else Call(at, "!_" if sign == "!" else "-_", (operand,))

    def member(self) -> Expression:
        return self.member_suffixes(self.primary())

    def member_suffixes(self, node: Expression) -> Expression:
        """Parse the fields, method calls and indexes that follow an operand."""
        while True:
            at = self.next.at
            if self.skip("."):
                optional = self.skip("?")
                name = self.expect("name", "a field or a method").value
                if isinstance(node, Ident) and f"{node.name}.{name}" in MESSAGE_TYPES:
                    raise UnmodeledError(f"the type name {node.name}.{name}")
                is_call = self.next.kind == "(" and not optional
                node = self.call(node, name) if is_call else Select(at, node, name, optional=optional)
            elif self.skip("["):
                function = "_[?_]" if self.skip("?") else "_[_]"
                node = Call(at, function, (node, self.expression()))
                self.expect("]")
            else:
                return node

    def call(self, target: Expression, name: str) -> Expression:
        """Parse a method call, or the macro with that name."""
        at, args = self.next.at, self.arguments()
        if isinstance(target, Ident) and target.name == "cel" and name == "bind" and len(args) == 3:
            return Bind(at, variable_name(args[0], "bind"), args[1], args[2])
        if isinstance(target, Ident) and QUALIFIED_FUNCTION.fullmatch(f"{target.name}.{name}"):
            return Call(at, f"{target.name}.{name}", args)
        if (name, len(args)) in MACROS:
            return MACROS[name, len(args)](at, name, target, args)
        return Call(at, name, (target, *args), member=True)

    def arguments(self) -> tuple[Expression, ...]:
        self.expect("(")
        return self.expression_list(")")

    def expression_list(self, end: str) -> tuple[Expression, ...]:
        """Parse a list's items or a call's arguments, up to the closing bracket. Only a list can end with a comma."""
        items: list[Expression] = []
        while not self.skip(end):
            if items:
                self.expect(",", f"',' or '{end}'")
                if end == "]" and self.skip(end):
                    break
            if end == "]" and self.next.kind == "?":
                raise UnmodeledError("an optional item in a list literal")
            items.append(self.expression())
        return tuple(items)

    def primary(self) -> Expression:
        leading_dot = self.skip(".")
        token = self.take()
        if token.kind == "name" and token.value != "in":
            return self.identifier_or_call(token)
        if not leading_dot and token.kind == "literal":
            if type(token.value) is int and not fits_int64(token.value):
                raise CompileError("Syntax error: invalid int literal", token.at)
            return Literal(token.at, token.value)
        if not leading_dot and token.kind == "(":
            node = self.expression()
            self.expect(")")
            return node
        if not leading_dot and token.kind == "[":
            return ListOf(token.at, self.expression_list("]"))
        if not leading_dot and token.kind == "{":
            return MapOf(token.at, self.entries())
        wanted = "a name" if leading_dot else "a value, a name, '(', '[', '{', '!' or '-'"
        raise CompileError(f"Syntax error: expected {wanted}, got '{token.value}'", token.at)

    def identifier_or_call(self, token: Token) -> Expression:
        """Parse a variable, a function call or the `has` macro."""
        if self.next.kind != "(":
            if token.value in RESERVED:
                raise CompileError(f"Syntax error: reserved identifier: {token.value}", token.at)
            return Ident(token.at, token.value)
        at, args = self.next.at, self.arguments()
        if token.value == "has" and len(args) == 1:
            tested = args[0]
            if not isinstance(tested, Select) or tested.optional:
                raise CompileError("invalid argument to has() macro", at)
            return Select(at, tested.operand, tested.field, test=True)
        return Call(at, token.value, args)

    def entries(self) -> tuple[tuple[Expression, Expression], ...]:
        pairs: list[tuple[Expression, Expression]] = []
        while not self.skip("}"):
            if pairs:
                self.expect(",", "',' or '}'")
                if self.skip("}"):
                    break
            if self.next.kind == "?":
                raise UnmodeledError("an optional entry in a map literal")
            key = self.expression()
            self.expect(":")
            pairs.append((key, self.expression()))
        return tuple(pairs)


def variable_name(node: Expression, macro: str) -> str:
    """Return the name of a macro's variable, or raise CompileError if the argument isn't a name."""
    if not isinstance(node, Ident):
        raise CompileError(f"argument of {macro}() must be a simple name", node.at)
    return node.name


Args = tuple[Expression, ...]


def expand_predicate_macro(at: int, macro: str, target: Expression, args: Args) -> Expression:
    """Expand a macro with one variable and a condition, such as `list.exists(x, x > 0)`."""
    return Comprehension(at, macro, target, variable_name(args[0], macro), args[1])


def expand_map_macro(at: int, macro: str, target: Expression, args: Args) -> Expression:
    """Expand `map(x, transform)` or `map(x, condition, transform)`."""
    test = args[1] if len(args) == 3 else None
    return Comprehension(at, macro, target, variable_name(args[0], macro), test, args[-1])


def expand_two_variable_macro(at: int, macro: str, target: Expression, args: Args) -> Expression:
    """Expand a macro with two variables. They are the index and value for a list, or the key and value for a map."""
    first, second = variable_name(args[0], macro), variable_name(args[1], macro)
    return Comprehension(at, macro.replace("One", "_one"), target, first, args[2], second_variable=second)


def expand_optional_macro(at: int, macro: str, target: Expression, args: Args) -> Expression:
    """Expand `optMap` or `optFlatMap`."""
    optional = (Ident(at, "@optional"),)
    result: Expression = Bind(
        at, variable_name(args[0], macro), Call(at, "value", optional, member=True), args[1]
    )
    if macro == "optMap":
        result = Call(at, "optional.of", (result,))
    branches = Call(at, "hasValue", optional, member=True), result, Call(at, "optional.none", ())
    return Bind(at, "@optional", target, Call(at, "_?_:_", branches))


MACROS: dict[tuple[str, int], Callable[[int, str, Expression, Args], Expression]] = {
    **{(name, 2): expand_predicate_macro for name in ("exists", "all", "exists_one", "filter")},
    **{(name, 3): expand_two_variable_macro for name in ("exists", "all", "exists_one", "existsOne")},
    **{(name, 2): expand_optional_macro for name in ("optMap", "optFlatMap")},
    ("map", 2): expand_map_macro,
    ("map", 3): expand_map_macro,
}
"""The macros by name and number of arguments."""
