"""Match regular expressions without backtracking. Go: `regexp/exec.go`.

A pattern is compiled into a list of states. The matcher reads the text once and follows every possible path through
the states at the same time, so its work is at most the number of states times the length of the text. Each such
path is called a thread.
"""

from collections.abc import Iterator
from functools import lru_cache

from kubedev.api.cel.lexer import LimitError, UnmodeledError
from kubedev.api.cel.regex_syntax import Anchor, Char, Choice, Node, Repeat, parse_regex

__all__ = ["compile_regex", "find_all", "search"]

MAX_STATES = 10_000
MAX_WORK = 1_000_000

State = Char | Anchor | list[int]
"""One state of the matcher.

A `Char` or `Anchor` is a test. If the test passes, the matcher moves to the next state. A list holds the indexes of
the states to jump to, in order of preference.
"""


@lru_cache(maxsize=64)
def compile_regex(pattern: str) -> tuple[State, ...]:
    """Return the states of a pattern. Raises RegexError or UnmodeledError."""
    states: list[State] = []
    try:
        _add_states(parse_regex(pattern), states)
    except RecursionError:
        raise UnmodeledError("a very deeply nested regular expression") from None
    return tuple(states)


def _add_states(node: Node, states: list[State]) -> None:
    if len(states) > MAX_STATES:
        raise UnmodeledError(f"a regular expression with more than {MAX_STATES:,} states")
    if isinstance(node, Choice):
        fork: list[int] = []
        exit_jump: list[int] = []
        states.append(fork)
        for branch in node.branches:
            fork.append(len(states))
            for child in branch:
                _add_states(child, states)
            states.append(exit_jump)
        exit_jump.append(len(states))
    elif isinstance(node, Repeat):
        _add_repeat(node, states)
    else:
        states.append(node)


def _add_repeat(node: Repeat, states: list[State]) -> None:
    for _ in range(node.min_count):
        _add_states(node.node, states)
    forks: list[list[int]] = []
    for _ in range(1 if node.max_count is None else node.max_count - node.min_count):
        forks.append([len(states) + 1])
        states.append(forks[-1])
        _add_states(node.node, states)
    if node.max_count is None:
        states.append(forks[0])
    for fork in forks:
        fork.insert(int(node.greedy), len(states))


@lru_cache(maxsize=1024)
def search(pattern: str, text: str, start: int = 0) -> tuple[int, int] | None:
    """Return the start and end of the leftmost match that begins at or after index `start`, or None."""
    states = compile_regex(pattern)
    if len(states) * len(text) > MAX_WORK:
        raise LimitError(f"matching a regular expression takes more than {MAX_WORK:,} steps")
    best = None
    threads: list[tuple[int, int]] = []  # (state index, match start), in order of preference
    for position in range(start, len(text) + 1):
        before, char = text[position - 1 : position] if position else "", text[position : position + 1]
        if best is None:
            threads.append((0, position))
        pending, threads, seen = threads[::-1], [], set()
        while pending:
            state_index, match_start = pending.pop()
            if state_index in seen:
                continue
            seen.add(state_index)
            if state_index == len(states):
                best = match_start, position
                break  # the remaining threads are less preferred
            state = states[state_index]
            if isinstance(state, list):
                pending += [(target, match_start) for target in reversed(state)]
            elif isinstance(state, Anchor):
                pending += [(state_index + 1, match_start)] if state.test(before, char) else []
            elif char and state.test(char):
                threads.append((state_index + 1, match_start))
        if best is not None and not threads:
            break
    return best


def find_all(pattern: str, text: str) -> Iterator[str]:
    """Yield all non-overlapping matches. An empty match right after another match doesn't count."""
    if len(compile_regex(pattern)) * len(text) ** 2 > MAX_WORK * 10:
        raise LimitError(f"matching a regular expression takes more than {MAX_WORK:,} steps")
    position, last_end = 0, -1
    while position <= len(text) and (found := search(pattern, text, position)):
        start, end = found
        if end != last_end:
            yield text[start:end]
        position, last_end = end + (end == position), end
