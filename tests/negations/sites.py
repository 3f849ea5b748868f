"""Finds the comparisons of the product's C files, and rewrites them to use switch.h."""

import collections
import re

from runner.job import ROOT

MODULES = "broker", "store", "failover", "backup"
NOT_PRODUCT = "_test.c", "_fixture.c", "_bench.c"
# The first alternatives pass over comments, directives and assertions.
TOKEN = re.compile(
    r"/\*.*?\*/|//[^\n]*|^\#(?:\\\n|[^\n])*|assert\([^;]*;"
    r"""|("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|->|&&|\|\||(?:<<|>>|[-+*/%&|^=!<>])=|<<|>>|\S)""",
    re.S | re.M,
)
COMPARISONS = {"==", "!=", "<", "<=", ">", ">="}
# What binds less tightly than a comparison. -Wall demands parentheses beside the bit operators.
OPERAND_LIMITS = {*"&& || ? : , ; return = += -= *= /= %= &= |= ^= <<= >>=".split()}
OPENING, CLOSING = {*"([{"}, {*")]}"}

# `name` is FILE:LINE:COLUMN of the operator. `start` and `end` enclose both operands.
Site = collections.namedtuple("Site", "name path start end lines text")


def last_of_operand(tokens, inward, outward):
    """`tokens` lead away from the operator. `inward` are the brackets that nest on that way."""
    depth, last = 0, None
    for token in tokens:
        if depth == 0 and (token[0] in OPERAND_LIMITS or token[0] in outward):
            break
        depth += (token[0] in inward) - (token[0] in outward)
        last = token
    return last


def find_in_file(path):
    source = (ROOT / path).read_text()
    tokens = [token for token in TOKEN.finditer(source) if token[1]]

    def line_of(offset):
        return source.count("\n", 0, offset) + 1

    for index, operator in enumerate(tokens):
        if operator[0] not in COMPARISONS:
            continue
        start = last_of_operand(reversed(tokens[:index]), CLOSING, OPENING).start()
        end = last_of_operand(tokens[index + 1 :], OPENING, CLOSING).end()
        column = operator.start() - source.rfind("\n", 0, operator.start())
        name = f"{path}:{line_of(operator.start())}:{column}"
        lines = range(line_of(start), line_of(end) + 1)
        yield Site(name, path, start, end, lines, " ".join(source[start:end].split()))


def find_all():
    for module in MODULES:
        for path in sorted((ROOT / "src" / module).rglob("*.c")):
            if not path.name.endswith(NOT_PRODUCT):
                yield from find_in_file(str(path.relative_to(ROOT)))


def rewrite(source, sites):
    """`sites` are those of one file. Its lines keep their numbers."""
    insertions = [(site.start, f'(IS_NEGATED("{site.name}") != (') for site in sites]
    insertions += [(site.end, "))") for site in sites]
    for offset, text in sorted(insertions, reverse=True):
        source = source[:offset] + text + source[offset:]
    return f'#include "../tests/negations/switch.h"\n#line 1\n{source}'
