"""Selectors with the results that Kubernetes 1.34.3 gives for one device.

tests/conformance/test_cel.py checks these results against the real binaries. To keep the expressions short, G stands
for the device's attributes, M for its memory, and T for a list of ten numbers.
"""

import re

DRIVER = "gpu.example.com"
DEVICE = {
    "attributes": {
        "model": {"string": "A100-SXM4-40GB"},
        "numa": {"int": 1},
        "ecc": {"bool": True},
        "pattern": {"string": "[A-"},
        "driverVersion": {"version": "550.54.15"},
    },
    "capacity": {"memory": {"value": "40Gi"}},
}
SHORTHANDS = {
    "G": f"device.attributes['{DRIVER}']",
    "M": f"device.capacity['{DRIVER}'].memory",
    "T": str(list(range(1, 11))),
}


def expand(expression):
    """Replace the shorthands G, M and T in an expression with the CEL that they stand for."""
    return re.sub(r"\b[GMT]\b", lambda found: SHORTHANDS[found[0]], expression)


TRUE = [
    "G.model.matches('^A1.*B$')",
    "G.model.lowerAscii().matches('^.*a100.*$')",
    "G.model.matches('(?i)sxm\\\\d-[[:digit:]]{2,3}gb')",
    "matches(G.model, 'H100|A100')",
    "G.model.matches('^\\\\Q' + G.model + '\\\\E\\\\z')",
    "G.model.matches('^\\\\p{Lu}\\\\d+[^\\\\w\\\\s]')",
    "G.model.matches('^(?P<family>[A-H])1(?:0|1)+?-')",
    "'a\\nb'.matches('(?m)^b') && !'a\\nb'.matches('a.b') && 'a\\nb'.matches('(?s)a.b')",
    "'a-]'.matches('^[]a-]+$')",
    "G.model.find('[0-9]+') == '100' && G.model.find('zz') == ''",
    "G.model.findAll('[0-9]+') == ['100', '4', '40'] && G.model.findAll('[0-9]+', 2).size() == 2",
    "'baac'.findAll('a*') == ['', 'aa', '']",
    "'aaa'.find('a+?') == 'a' && 'ab'.find('a|ab') == 'a'",
    "G.?model.orValue('') == G.model",
    "G.?color.orValue('red') == 'red'",
    "G.?ecc.orValue(false)",
    "G[?'model'].hasValue() && !G[?'color'].hasValue()",
    "G.?color.or(G.?model).value() == G.model",
    "G.?numa.orValue(1 / 0) == 1",
    "device.attributes[?'other.io'].hasValue()",
    "device.attributes[?'other.io'].model.orValue('x') == 'x'",
    "device.?attributes['gpu.example.com'].numa.value() == 1",
    "device.capacity['gpu.example.com'].?memory.orValue(quantity('0')).compareTo(quantity('40Gi')) >= 0",
    "G.?model.optMap(m, m.size()).orValue(0) == 14",
    "[1, 2][?5].orValue(7) == 7",
    "has(G.ecc) ? G.ecc : false",
    "'model' in G && !('color' in G)",
    "cel.bind(g, G, g.ecc && g.numa in [0, 1])",
    "cel.bind(g, G, g.ecc)",
    "cel.bind(unused, G.color, true)",
    "G.exists(k, v, k == 'numa' && v == 1)",
    "[5, 6].all(i, v, v == i + 5)",
    "[1, 2].existsOne(i, x, x == 2)",
    "G.model.split('-') == ['A100', 'SXM4', '40GB'] && G.model.split('-', 2)[1] == 'SXM4-40GB'",
    "'abc'.split('') == ['a', 'b', 'c'] && 'abc'.split('', 2) == ['a', 'bc'] && 'abc'.split('b', 0) == []",
    "G.model.substring(5) == 'SXM4-40GB' && G.model.substring(0, 4) == 'A100'",
    "G.model.indexOf('-') == 4 && G.model.indexOf('-', 5) == 9 && G.model.lastIndexOf('-') == 9",
    "G.model.lastIndexOf('-', 8) == 4 && G.model.indexOf('?') == -1",
    "G.model.indexOf('-', 99) == -1",
    "G.model.lastIndexOf('-', 99) == -1",
    "G.model.charAt(0) == 'A' && G.model.charAt(14) == ''",
    "G.model.replace('-', ' ') == 'A100 SXM4 40GB' && G.model.replace('0', '', 1) == 'A10-SXM4-40GB'",
    "'Éa'.lowerAscii() == 'Éa' && 'éa'.upperAscii() == 'éA' && ' a '.trim() == 'a'",
    "[3, 1, 2].min() == 1 && [3, 1, 2].max() == 3 && [3, 1, 2].sum() == 6 && ![3, 1].isSorted()",
    "sets.contains([1, 2], [G.numa]) && sets.intersects([1], [1, 2]) && !sets.equivalent([1], [1, 2])",
    "bool('true') && string(1.5) == '1.5' && string(1234.5678) == '1234.5678' && int('12') == 12",
    "M.compareTo(quantity('40Gi')) == 0 && M.isGreaterThan(quantity('40G'))",
    "M.asInteger() == 42949672960 && M.isInteger() && M.asApproximateFloat() > 4e10",
    "M.add(1).sub(quantity('1')) == M",
    "sign(M) == 1",
    "isQuantity('1.5Gi') && !isQuantity('1.5GB')",
    "G.driverVersion.isGreaterThan(semver('550.0.0')) && G.driverVersion.minor() == 54",
    "G.driverVersion == semver('550.54.15')",
    "G.driverVersion != '550.54.15'",
    "G.driverVersion.compareTo(semver('v550.054', true)) > 0 && isSemver('v1', true) && !isSemver('v1')",
    "device.attributes.exists(d, device.attributes[d].exists(k, k == 'numa'))",
    "T.all(a, T.all(b, T.all(c, a + b + c > 0)))",
]
FALSE = [
    "G.model.matches('\\\\bSXM\\\\b')",
    "G.model.matches('(a+)+$')",
    "G.model.matches('A{,2}')",
    "'a\\n'.matches('a$')",
    "G.?color.orValue(false)",
    "G.?color.hasValue()",
    "G.?model.optFlatMap(m, G.?color).hasValue()",
    "has(G.model.x)",
    "has(G.color) && G.color == 'red'",
    "'other.io' in device.attributes",
    "G.numa == 0 && isURL(G.model)",
]
UNMODELED = [
    ("G.model.matches('\\\\p{Greek}')", False),
    ("[1, 2].transformList(i, x, x * 2) == [2, 4]", True),
    ("isURL('https://example.com')", True),
    ("url('https://example.com').getHost() == 'example.com'", True),
    ("ip('10.0.0.1').family() == 4 && cidr('10.0.0.0/8').containsIP('10.0.0.1')", True),
    ("duration('1h') > duration('1m')", True),
    ("!format.dns1123Label().validate('a').hasValue()", True),
    ("[?G.?color].size() == 0", True),
    ("strings.quote('a') == '\"a\"'", True),
]
RUNTIME_ERRORS = [
    ("G.model.matches(G.pattern)", "error parsing regexp: missing closing ]: `[A-`"),
    ("G.numa.matches('1')", "no such overload"),
    ("G.?color.value() == 'red'", "optional.none() dereference"),
    (
        "G.?model.orValue('')",
        "CEL result of type string could not be converted to bool: unsupported native conversion from string to 'bool'",
    ),
    ("G.model.x == 1", "no such key: x"),
    ("G.color == 'red'", "no such key: color"),
    ("G.model.substring(99) == ''", "index out of range: 99"),
    ("G.model.substring(3, 1) == ''", "invalid substring range. start: 3, end: 1"),
    ("G.model.charAt(15) == ''", "index out of range: 15"),
    ("dyn(M) == '40Gi'", "no such overload"),
    ("G.driverVersion == '550.54.15'", "no such overload"),
    ("G.driverVersion in ['550.54.15']", "internal error: runtime error: hash of unhashable type cel.Semver"),
]
REJECTED = [
    ("G.model.matches('(')", "invalid matches argument"),
    ("G.model.matches('(?=A)')", "invalid matches argument"),
    ("G.model.matches('(A)\\\\1')", "invalid matches argument"),
    ("G.model.matches('a**')", "invalid matches argument"),
    ("G.model.matches('(a{100}){100}')", "invalid matches argument"),
    ("G.model.matches('[z-a]')", "invalid matches argument"),
    ("has(G.?model)", "invalid argument to has() macro"),
    ("[1, 2].existsOne(x, x == 2)", "undeclared reference to 'existsOne' (in container '')"),
    ("G.model.shout()", "undeclared reference to 'shout' (in container '')"),
    (
        "M >= quantity('40Gi')",
        "found no matching overload for '_>=_' applied to '(kubernetes.Quantity, kubernetes.Quantity)'",
    ),
    ("M == '40Gi'", "found no matching overload for '_==_' applied to '(kubernetes.Quantity, string)'"),
    ("M.sign() == 1", "found no matching overload for 'sign' applied to 'kubernetes.Quantity.()'"),
    (
        "G.driverVersion > semver('1.0.0')",
        "found no matching overload for '_>_' applied to '(any, kubernetes.Semver)'",
    ),
    ("T.all(a, T.all(b, T.all(c, T.all(d, T.all(e, T.all(f, true))))))", "too complex, exceeds cost limit"),
    (
        "device.attributes.all(a, device.attributes.all(b, device.attributes.all(c, device.attributes.all(d, true))))",
        "too complex, exceeds cost limit",
    ),
]
