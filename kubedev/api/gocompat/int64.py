"""Integer arithmetic that overflows like Go's int64, and helpers for scaling large decimal numbers.

Go source: `k8s.io/apimachinery/pkg/api/resource/math.go, scale_int.go`.
"""

from decimal import Decimal

__all__ = [
    "MAX_DIGITS",
    "MAX_INT64",
    "MIN_INT64",
    "divmod_power_of_ten",
    "fits_int64",
    "format_all_digits",
    "power_of_ten",
    "remove_factors",
    "rescale",
    "wide_scaled_value",
    "wrap",
    "wrap_int64",
]

MIN_INT64, MAX_INT64 = -(2**63), 2**63 - 1
MAX_DIGITS = 18
"""Every number with up to this many decimal digits fits in an int64."""


def fits_int64(number: int) -> bool:
    """Return whether a number fits in an int64."""
    return MIN_INT64 <= number <= MAX_INT64


def wrap(number: int, bits: int) -> int:
    """Convert a number to a signed integer with `bits` bits, wrapping around on overflow."""
    half = 1 << (bits - 1)
    return (number + half) % (2 * half) - half


def wrap_int64(number: int) -> int:
    """Convert a number to an int64, wrapping around on overflow."""
    return number if MIN_INT64 <= number <= MAX_INT64 else wrap(number, 64)


def power_of_ten(power: int) -> int:
    """Return `10**power`. The power must not be negative."""
    result: int = 10**power
    return result


def rescale(number: int, exponent: int, scale: int) -> int:
    """Return `number * 10**exponent / 10**scale`, rounded away from zero.

    For example, 1500 millicores are 2 whole cores after rounding, so `rescale(1500, -3, 0)` is 2.
    """
    if exponent >= scale:
        return number * power_of_ten(exponent - scale)
    rounded = divmod_power_of_ten(abs(number), scale - exponent)
    return (rounded[0] + (rounded[1] != 0)) * (1 if number >= 0 else -1)


def divmod_power_of_ten(number: int, power: int) -> tuple[int, int]:
    """Return `divmod(number, 10**power)` without computing a huge power of ten.

    If the number is negative and the power is huge, the remainder is reported as 1, which only means "not zero".
    """
    if power > number.bit_length():
        return (0, number) if number >= 0 else (-1, 1)
    return divmod(number, power_of_ten(power))


def remove_factors(number: int, factor: int) -> tuple[int, int]:
    """Divide a number by `factor` as many times as possible without a remainder. Return the result and that count.

    For example, (1200, 10) gives (12, 2). The number 0 gives (0, 0).
    """
    if not number or number % factor:
        return number, 0
    # Squaring the factor keeps the number of steps logarithmic.
    number, times = remove_factors(number, factor * factor)
    return (number // factor, 2 * times + 1) if number % factor == 0 else (number, 2 * times)


def wide_scaled_value(number: int, shift: int) -> int:
    """Return `number * 10**shift` as Go's `scaledValue` computes it.

    Every step wraps around on overflow. A result that isn't a whole number is rounded up, but a negative result can
    end up too high by 1. For example, -1.5 becomes 0 instead of -1.
    """
    if shift >= 0:
        power = power_of_ten(shift) if shift <= MAX_DIGITS else MIN_INT64
        return wrap_int64(wrap_int64(number) * power)
    if number < MAX_INT64 and -shift < 19:
        number = wrap_int64(number)
        quotient, rest = divmod_power_of_ten(abs(number), -shift)
        return (quotient if number >= 0 else -quotient) + (rest != 0)
    quotient, rest = divmod_power_of_ten(number, -shift)
    return wrap_int64(wrap_int64(quotient) + (rest != 0))


def format_all_digits(number: int) -> str:
    """Format an integer with all of its digits. Unlike `str`, this works for numbers with thousands of digits."""
    return str(number) if fits_int64(number) else format(Decimal(number), "f")
