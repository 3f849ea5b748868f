"""Checks the names that tables and code share, but that the compiler cannot compare.

Part of tools/check-rooms.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from broker_uses import FUNCTION, NOT_CODE, feature_of

ORIGINS = "src/broker/admission/origins.def"
ATTRIBUTES = "src/catalog/attributes.def"
CITING_CELL = re.compile(r"(?<!#define )\b(OWN|DELETED(?!\(NONE\)))\(([^)]*)\)")
DELETION_CALL = re.compile(r"\bbreaks_(is_leftover|drop_\w+)\(")
ATTRIBUTE_ROW = re.compile(r'^ATTRIBUTE\(\w+, "([^"]+)"', re.MULTILINE)
# The macro for a name, or a literal in a call such as topic_attribute(config, SLICE("name")).
ATTRIBUTE_USE = re.compile(
    r'(?:^#define \w*ATTRIBUTE\w* |\b(?:topic_|group_\w*)?attribute\([^;()]*SLICE\()"[+-]?([^"]+)"',
    re.MULTILINE,
)


def read_functions(broker: Path, files: list[Path]) -> Iterator[tuple[str, str]]:
    """Yields each function of the broker as feature:function, with its body."""
    for path in files:
        if not path.is_relative_to(broker):
            continue
        feature = feature_of(str(path.relative_to(broker)))
        code = NOT_CODE.sub("", path.read_text())
        for match in FUNCTION.finditer(code):
            yield f"{feature}:{match[2]}", code[match.end() : code.find("\n}", match.end())]


def check_origins(root: Path, files: list[Path]) -> Iterator[str]:
    """Most functions that the cells name are static, so the linker cannot look for them."""
    functions = list(read_functions(root / "src/broker", files))
    for kind, cell in CITING_CELL.findall(NOT_CODE.sub("", (root / ORIGINS).read_text())):
        for name in map(str.strip, cell.split(",")):
            bodies = [body for other, body in functions if other == name]
            if not bodies:
                yield f"{ORIGINS}: the broker has no feature:function '{name}'"
            elif kind == "DELETED" and not any(map(DELETION_CALL.search, bodies)):
                yield f"{ORIGINS}: {name} does not ask whether a topic was deleted"


def check_attributes(root: Path, files: list[Path]) -> Iterator[str]:
    """Nobody could set an attribute without a row, so the code that reads it would never apply."""
    rows = set(ATTRIBUTE_ROW.findall((root / ATTRIBUTES).read_text()))
    for path in files:
        for name in ATTRIBUTE_USE.findall(path.read_text()):
            if name not in rows:
                yield f"{path.relative_to(root)}: the attribute {name} has no row in {ATTRIBUTES}"


def check(root: Path, files: list[Path]) -> list[str]:
    return [*check_origins(root, files), *check_attributes(root, files)]
