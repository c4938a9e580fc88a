"""Array versions of the division and rounding in `score_helpers`. They follow Go's rounding rules, not Python's."""

import numpy as np

from kubedev.scheduler.vectorized.table import Floats, Ints

__all__ = ["quotients", "rounded"]


def quotients(dividends: Ints, divisors: Ints | int) -> Ints:
    """Divide integers and round toward zero. The divisors must not be 0."""
    whole: Ints = np.floor_divide(dividends, divisors)
    if dividends.size and (dividends.min() < 0 or np.min(divisors) < 0):
        has_remainder = np.not_equal(whole * divisors, dividends)
        was_rounded_down = has_remainder & np.not_equal(np.less(dividends, 0), np.less(divisors, 0))
        whole = np.where(was_rounded_down, whole + 1, whole)
    return whole


def rounded(numbers: Floats) -> Ints:
    """Round to integers, with halves going away from zero."""
    magnitudes = np.abs(numbers)
    whole = np.floor(magnitudes)
    away = whole + (magnitudes - whole >= 0.5)
    whole_numbers: Ints = np.copysign(away, numbers).astype(np.int64)
    return whole_numbers
