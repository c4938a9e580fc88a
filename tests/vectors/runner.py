"""Find and run vector files. Both `python -m tests.vectors` and pytest use this module."""

import importlib
import importlib.util
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
FAMILIES = sorted(path.stem for path in HERE.glob("*.json"))

Case = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Result:
    """The result of one file: how many cases passed, and how the others differ."""

    passed: int
    total: int
    differences: list[str]


def files(paths: list[Path]) -> Iterator[Path]:
    """Yield each file in `paths`, and the .json files in each folder."""
    for path in paths:
        yield from sorted(path.glob("*.json")) if path.is_dir() else [path]


def family_of(path: Path) -> str | None:
    """Return a file's family, which is the longest known family name that its name starts with."""
    return max((f for f in FAMILIES if path.stem.startswith(f)), key=len, default=None)


def is_built(family: str) -> bool:
    """Return whether this family has a module in families/."""
    return importlib.util.find_spec(f"tests.vectors.families.{family}") is not None


def comparer(family: str) -> Callable[[Case], list[str]]:
    """Return the function that compares one case of a family with kubedev's result."""
    module = importlib.import_module(f"tests.vectors.families.{family}")
    if hasattr(module, "differences"):
        return module.differences  # type: ignore[no-any-return]
    return lambda case: list(unequal(case["out"], module.answer(case["in"]), "out"))


def unequal(expected: Any, actual: Any, where: str) -> Iterator[str]:
    """Yield the differences between two values. Extra keys are allowed only at the top level."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        keys = expected if where == "out" else expected.keys() | actual.keys()
        for key in sorted(keys):
            if key not in expected or key not in actual:
                side = "unexpected" if key in actual else "missing"
                yield f"{where}.{key}: {side} {actual.get(key, expected.get(key))!r}"
            else:
                yield from unequal(expected[key], actual[key], f"{where}.{key}")
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for i, (left, right) in enumerate(zip(expected, actual, strict=True)):
            yield from unequal(left, right, f"{where}[{i}]")
    elif expected != actual or isinstance(expected, bool) != isinstance(actual, bool):
        yield f"{where}: expected {expected!r}, got {actual!r}"


def run(path: Path, family: str) -> Result:
    """Run one file. A case that raises fails, and the exception is reported as its difference."""
    compare = comparer(family)
    passed, differences = 0, []
    cases = json.loads(path.read_text("utf-8"))["cases"]
    for case in cases:
        try:
            found = compare(case)
        except Exception as error:
            found = [f"{type(error).__name__}: {error}"]
        if found:
            differences.append(f"{case['name']}: " + "; ".join(found[:3]))
        else:
            passed += 1
    return Result(passed, len(cases), differences)
