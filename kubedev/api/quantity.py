"""Resource quantities such as `100m`, `1.5Gi`, and `2e3`, which round, print, and overflow as they do in Go.

Go stores a quantity in one of two ways. Most quantities use the *narrow* form, which is an int64 times a power of ten.
A number with more than 18 digits, or a fraction with a binary suffix, uses the *wide* form, which is an
arbitrary-precision decimal. The two forms behave differently at the limits of int64, so `Quantity.wide` records which
one Go would use.

Go source: `k8s.io/apimachinery/pkg/api/resource/quantity.go` and the other files in that package.
"""

import re
from dataclasses import dataclass, replace
from decimal import Decimal
from enum import StrEnum
from typing import Self

from kubedev._errors import KubedevError
from kubedev.api.gocompat.int64 import (
    MAX_DIGITS,
    MAX_INT64,
    MIN_INT64,
    fits_int64,
    format_all_digits,
    power_of_ten,
    remove_factors,
    rescale,
    wide_scaled_value,
    wrap,
    wrap_int64,
)
from kubedev.api.gocompat.text import quote

__all__ = ["MILLI", "NANO", "Format", "Quantity", "QuantityError"]

NANO, MILLI = -9, -3
MAX_LENGTH = 10_000
"""The maximum number of digits in a quantity, written out in full. Go has no limit, and just gets very slow."""
WRAPPING_SHIFTS = (1, 2, 3, 6, 9)
"""The exponents n for which multiplying by 10^n wraps around on overflow.

For any other exponent, an overflow gives 0. Go: `positiveScaleInt64`.
"""

QUANTITY = re.compile(r"([+-]?)0*([0-9]*)(?:\.([0-9]*))?([eEinumkKMGTP]*[-+]?[0-9]*)", re.ASCII)
WRONG_FORMAT = "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
WRONG_SUFFIX = "unable to parse quantity's suffix"

DECIMAL_SUFFIXES = {
    "n": -9,
    "u": -6,
    "m": -3,
    "": 0,
    "k": 3,
    "M": 6,
    "G": 9,
    "T": 12,
    "P": 15,
    "E": 18,
}
BINARY_SUFFIXES = {"Ki": 10, "Mi": 20, "Gi": 30, "Ti": 40, "Pi": 50, "Ei": 60}
DECIMAL_NAMES = {exponent: suffix for suffix, exponent in DECIMAL_SUFFIXES.items()}
GO_SPACES = " \t\n\v\f\r\x85\xa0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(
    map(chr, range(0x2000, 0x200B))
)
BINARY_NAMES = {exponent // 10: suffix for suffix, exponent in BINARY_SUFFIXES.items()}


class Format(StrEnum):
    """The kind of suffix that a quantity was written with, and is printed with: `1e3`, `1Ki`, or `1k`."""

    DECIMAL_EXPONENT = "DecimalExponent"
    BINARY_SI = "BinarySI"
    DECIMAL_SI = "DecimalSI"


class QuantityError(KubedevError, ValueError):
    """A string that isn't a valid quantity. The message is Kubernetes' own, except for the length limit."""


@dataclass(frozen=True, slots=True, eq=False)
class Quantity:
    """An amount of a resource, such as `500m` of CPU or `1.5Gi` of memory.

    Create one with `Quantity.parse("1.5Gi")` or `Quantity.of(4)`. Quantities are immutable and hashable. You can
    add, subtract, and compare them, and comparisons use only the number, so `1Ki` equals `1024`. `str()` prints
    a quantity as Kubernetes does, and `value()` and `milli_value()` convert it to an integer.

    Attributes:
        mantissa: The digits of the number. The number itself is `mantissa * 10**exponent`.
        exponent: The power of ten.
        format: The kind of suffix to print.
        wide: Whether Go would store the number as an arbitrary-precision decimal instead of an int64.
        text: The original string, if Kubernetes would print it back unchanged.
    """

    mantissa: int = 0
    exponent: int = 0
    format: Format = Format.DECIMAL_SI
    wide: bool = False
    text: str | None = None

    @classmethod
    def of(cls, number: int) -> Self:
        """Return the quantity for an integer. It prints with decimal suffixes. Go: `NewQuantity`."""
        return cls(number)

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a quantity. Go: `ParseQuantity`.

        Fractions smaller than `1n` are rounded away from zero. A number with a binary suffix is capped at 2^63-1.

        Args:
            text: A number with an optional suffix, such as `2`, `500m`, `1.5Gi`, or `2e3`.

        Returns:
            The quantity, which remembers the kind of suffix for printing.

        Raises:
            QuantityError: The string isn't a quantity, or the number has more than 10,000 digits.
        """
        match = QUANTITY.fullmatch(text)
        if match is None or not text:
            raise QuantityError(WRONG_FORMAT)
        sign, whole, fraction, suffix = match[1], match[2] or "0", match[3] or "", match[4]
        exponent, format = interpret_suffix(suffix)
        digits, negative, places = whole + fraction, sign == "-", len(fraction)
        scale = scale_of(exponent, places, format)
        significant_digits = whole + fraction.rstrip("0")
        length = len(significant_digits.lstrip("0"))
        if length and length + max(scale, 0) > MAX_LENGTH:
            raise QuantityError(
                f"quantity too large: expected at most {MAX_LENGTH} digits when written out, "
                f"got {quote(text[:40])}. This is a limit of kubedev, not of Kubernetes. Use a smaller number"
            )
        if not length:
            scale = min(scale, 0)  # zero stays zero, so ignore a huge exponent
        if is_narrow(digits, places, scale, exponent, format):
            return cls._narrow(text, negative, digits, scale, exponent, format)
        number = int(Decimal(significant_digits.lstrip("0") or 0))
        return cls._wide(
            negative,
            number,
            scale + len(digits) - len(significant_digits) if number else scale,
            exponent,
            format,
        )

    @classmethod
    def from_json(cls, value: object) -> Self:
        """Convert a JSON or YAML string or number to a quantity.

        None is zero, and any other type raises QuantityError.
        """
        if value is None:
            return cls()
        if isinstance(value, bool) or not isinstance(value, str | int | float):
            raise QuantityError(WRONG_FORMAT)
        return cls.parse(value.strip(GO_SPACES) if isinstance(value, str) else format_json_number(value))

    @classmethod
    def _narrow(
        cls, text: str, negative: bool, digits: str, scale: int, exponent: int, format: Format
    ) -> Self:
        number = int(digits)
        if format is Format.BINARY_SI:
            mantissa = number << exponent
            keeps_text = number % 8 != 0
        else:
            mantissa = number
            keeps_text = text == "0" or (
                scale % 3 == 0 and not digits.endswith("000") and not digits.startswith("0")
            )
        return cls(-mantissa if negative else mantissa, scale, format, False, text if keeps_text else None)

    @classmethod
    def _wide(cls, negative: bool, number: int, scale: int, exponent: int, format: Format) -> Self:
        if format is Format.BINARY_SI:
            number <<= exponent
        if number:
            number, scale = rescale(number, scale, NANO), NANO
        scale = max(scale, -MAX_LENGTH)  # only zero can have a smaller scale
        if format is Format.BINARY_SI and number > MAX_INT64 * power_of_ten(-scale):
            number, scale = MAX_INT64, 0
        if format is Format.BINARY_SI and 0 < number < power_of_ten(-scale):
            format = Format.DECIMAL_SI
        return cls(-number if negative else number, scale, format, wide=True)

    def value(self) -> int:
        """Return the number in whole units, rounded up. It overflows like `scaled_value`. Go: `Value`."""
        return self.scaled_value(0)

    def as_int64(self) -> int | None:
        """Return the number if Go stores it as a whole int64, or else None (as for `0.5Gi`). Go: `AsInt64`."""
        if self.wide or self.exponent < 0:
            return None
        number = self.mantissa * power_of_ten(self.exponent)
        return number if fits_int64(number) else None

    def milli_value(self) -> int:
        """Return the number in thousandths, rounded up. It overflows like `scaled_value`. Go: `MilliValue`."""
        return self.scaled_value(MILLI)

    def scaled_value(self, scale: int) -> int:
        """Return the number in units of `10**scale`, rounded up, as an int64. Go: `ScaledValue`.

        A result that doesn't fit in an int64 overflows as it does in Go. If the quantity is `wide`, every step of the
        calculation wraps around. Otherwise the result wraps around when the mantissa is multiplied by 10, 100, 1000,
        10^6, or 10^9, and is 0 for any other factor.
        """
        shift = self.exponent - scale
        if self.wide:
            return wide_scaled_value(self.mantissa, shift)
        if shift < 0:
            return self.rounded_up(scale)
        if shift > MAX_DIGITS or (shift and self.mantissa == MIN_INT64):
            return 0
        result = self.mantissa * power_of_ten(shift)
        return result if fits_int64(result) else wrap_int64(result) if shift in WRAPPING_SHIFTS else 0

    def rounded_up(self, scale: int) -> int:
        """Return the number in units of `10**scale`, rounded away from zero. This never overflows."""
        return rescale(self.mantissa, self.exponent, scale)

    def round_up(self, scale: int) -> Self:
        """Return the quantity rounded away from zero to a multiple of `10**scale`. Go: `RoundUp`."""
        if not self.wide and self.exponent >= scale:
            return self
        return replace(self, mantissa=self.rounded_up(scale), exponent=scale, text=None)

    def sign(self) -> int:
        """Return -1 if the quantity is negative, 0 if it is zero, and 1 if it is positive."""
        return (self.mantissa > 0) - (self.mantissa < 0)

    def __bool__(self) -> bool:
        return self.mantissa != 0

    def __str__(self) -> str:
        return self.canonical() if self.text is None else self.text

    def __repr__(self) -> str:
        return f"<Quantity {self}>"

    def canonical(self) -> str:
        """Format the quantity with the largest suffix that doesn't need a fraction. Go: `CanonicalizeBytes`."""
        if not self.mantissa:
            return "0"
        if self.format is Format.BINARY_SI and self._is_binary():
            number = self.rounded_up(0)
            # Go negates the number first, which overflows for -2^63.
            can_negate = self.wide or number != MIN_INT64
            number, times = remove_factors(number, 1024) if can_negate else (number, 0)
            return f"{format_all_digits(number)}{BINARY_NAMES.get(times, '')}"
        number, times = remove_factors(self.mantissa, 10)
        exponent = self.exponent + times
        text, exponent = format_all_digits(number * power_of_ten(exponent % 3)), exponent - exponent % 3
        if self.format is Format.DECIMAL_EXPONENT:
            return f"{text}e{exponent}" if exponent else text
        return f"{text}{DECIMAL_NAMES.get(exponent, '')}"  # Go prints no suffix beyond E (10^18)

    def _is_binary(self) -> bool:
        """Return whether a binary suffix can be used. The number must be whole, with a magnitude of at least 1024."""
        is_small = Quantity(-1024) < self < Quantity(1024)
        is_whole = self.exponent >= 0 or self.mantissa % power_of_ten(-self.exponent) == 0
        return is_whole and not is_small

    def as_dec(self) -> str:
        """Format the quantity as a decimal number without a suffix. Go: `AsDec().String()`."""
        if self.exponent >= 0:
            return format_all_digits(self.mantissa) + ("0" * self.exponent if self.mantissa else "")
        digits = format_all_digits(abs(self.mantissa)).zfill(1 - self.exponent)
        sign = "-" if self.mantissa < 0 else ""
        return f"{sign}{digits[: self.exponent]}.{digits[self.exponent :]}"

    def __add__(self, other: "Quantity") -> "Quantity":
        """Return the sum. It has the format of `self`, or that of `other` if `self` is zero. Go: `Add`."""
        return self._plus(other, other.mantissa, other.mantissa)

    def __sub__(self, other: "Quantity") -> "Quantity":
        """Return the difference. It has the format of `self`, or that of `other` if `self` is zero. Go: `Sub`."""
        return self._plus(other, wrap_int64(-other.mantissa), -other.mantissa)

    def _plus(self, other: "Quantity", narrow: int, mantissa: int) -> "Quantity":
        """Return the sum of this quantity and `mantissa * 10**other.exponent`.

        `narrow` is `mantissa` wrapped to an int64, as Go would compute it. It is used if the sum fits in an int64.
        `narrow` and `mantissa` are equal, except when a subtraction negates -2**63, which overflows.
        """
        format = self.format if self.mantissa else other.format
        exponent = min(self.exponent, other.exponent)
        if not (self.wide or other.wide):
            if not narrow:
                return Quantity(self.mantissa, self.exponent, format)
            if not self.mantissa:
                return Quantity(narrow, other.exponent, format)
            terms = self._in_units(exponent), narrow * power_of_ten(other.exponent - exponent)
            if all(map(fits_int64, (*terms, sum(terms)))):
                return Quantity(sum(terms), exponent, format)
        total = self._in_units(exponent) + mantissa * power_of_ten(other.exponent - exponent)
        return Quantity(total, exponent, format, wide=True)

    def _in_units(self, exponent: int) -> int:
        return self.mantissa * power_of_ten(self.exponent - exponent)

    def cmp(self, other: "Quantity") -> int:
        """Return -1, 0, or 1 if this quantity is less than, equal to, or greater than `other`. Go: `Cmp`.

        Raises TypeError if `other` isn't a Quantity.
        """
        if not isinstance(other, Quantity):
            raise TypeError(
                f"can't compare the Quantity {self} with {other!r}. Call .value() to get a number first"
            )
        exponent = min(self.exponent, other.exponent)
        left = self.mantissa * power_of_ten(self.exponent - exponent)
        right = other.mantissa * power_of_ten(other.exponent - exponent)
        return (left > right) - (left < right)

    def __eq__(self, other: object) -> bool:
        return self.cmp(other) == 0 if isinstance(other, Quantity) else NotImplemented

    def __lt__(self, other: "Quantity") -> bool:
        return self.cmp(other) < 0

    def __le__(self, other: "Quantity") -> bool:
        return self.cmp(other) <= 0

    def __gt__(self, other: "Quantity") -> bool:
        return self.cmp(other) > 0

    def __ge__(self, other: "Quantity") -> bool:
        return self.cmp(other) >= 0

    def __hash__(self) -> int:
        number, times = remove_factors(self.mantissa, 10)
        return hash((number, self.exponent + times if number else 0))


def interpret_suffix(suffix: str) -> tuple[int, Format]:
    """Return a suffix's exponent and format. The base is 2 for BinarySI, and 10 for the other formats."""
    if suffix in DECIMAL_SUFFIXES:
        return DECIMAL_SUFFIXES[suffix], Format.DECIMAL_SI
    if suffix in BINARY_SUFFIXES:
        return BINARY_SUFFIXES[suffix], Format.BINARY_SI
    match = re.fullmatch(r"[eE]([+-]?)0*([0-9]{0,19})", suffix)
    if match and suffix[-1].isdigit() and fits_int64(exponent := int(f"{match[1]}{match[2] or 0}")):
        return wrap(exponent, 32), Format.DECIMAL_EXPONENT
    raise QuantityError(WRONG_SUFFIX)


def scale_of(exponent: int, places: int, format: Format) -> int:
    """Return the power of ten of a number's last digit. `places` is the number of digits after the decimal point.

    As in Go, the result is an int32, so it wraps around below -2^31.
    """
    return wrap((0 if format is Format.BINARY_SI else exponent) - places, 32)


def is_narrow(digits: str, places: int, scale: int, exponent: int, format: Format) -> bool:
    """Return whether Go would store this number as an int64 times a power of ten."""
    if format is Format.BINARY_SI:
        return not places and 15 - len(digits) - exponent * 3 // 10 - 1 >= 0
    return len(digits) <= MAX_DIGITS and scale >= NANO


def format_json_number(number: float) -> str:
    """Format a number as Go's encoding/json does. Anything that isn't an int64 is treated as a float64."""
    if isinstance(number, int) and fits_int64(number):
        return str(number)
    try:
        number = float(number)
    except OverflowError:
        raise QuantityError(WRONG_FORMAT) from None
    if number and not 1e-6 <= abs(number) < 1e21:
        return re.sub("e-0", "e-", repr(number).replace(".0e", "e"))
    return format(Decimal(repr(number)), "f").removesuffix(".0")
