"""Checks the names that tables and code share, but that the compiler cannot compare.

Part of tools/check-rooms.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from broker_uses import FUNCTION, NOT_CODE, feature_of

ORIGINS = "src/broker/admission/origins.def"
ATTRIBUTES = "src/catalog/attributes.def"
CITING_CELL = re.compile(r"\bOWN\(([^)]*)\)")
ATTRIBUTE_ROW = re.compile(r'^ATTRIBUTE\(\w+, "([^"]+)"', re.MULTILINE)
# The macro for a name, or a literal in a call such as topic_attribute(config, SLICE("name")).
ATTRIBUTE_USE = re.compile(
    r'(?:^#define \w*ATTRIBUTE\w* |\b(?:topic_|group_\w*)?attribute\([^;()]*SLICE\()"[+-]?([^"]+)"',
    re.MULTILINE,
)


def check_origins(root: Path, files: list[Path]) -> Iterator[str]:
    """Each feature:function in a cell must be defined. Most are static, and cannot be linked."""
    broker = root / "src/broker"
    defined = {
        f"{feature_of(str(path.relative_to(broker)))}:{name}"
        for path in files
        if path.is_relative_to(broker)
        for _, name in FUNCTION.findall(NOT_CODE.sub("", path.read_text()))
    }
    for cell in CITING_CELL.findall(NOT_CODE.sub("", (root / ORIGINS).read_text())):
        for name in map(str.strip, cell.split(",")):
            if name != "..." and name not in defined:
                yield f"{ORIGINS}: the broker has no feature:function '{name}'"


def check_attributes(root: Path, files: list[Path]) -> Iterator[str]:
    """Nobody could set an attribute without a row, so the code that reads it would never apply."""
    rows = set(ATTRIBUTE_ROW.findall((root / ATTRIBUTES).read_text()))
    for path in files:
        for name in ATTRIBUTE_USE.findall(path.read_text()):
            if name not in rows:
                yield f"{path.relative_to(root)}: the attribute {name} has no row in {ATTRIBUTES}"


def check(root: Path, files: list[Path]) -> list[str]:
    return [*check_origins(root, files), *check_attributes(root, files)]
