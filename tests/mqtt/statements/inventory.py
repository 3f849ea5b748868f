"""All numbered statements of the two standards, and why some have no case."""

from mqtt import wire

# Each section with its last statement. 3.1.1 prints two numbers differently: [MQTT-3.1.2.7] and
# [MQTT-3-8.3-4]. 5.0 has no [MQTT-2.2.1-1].
LAST = {
    wire.V3: """1.5.3-3 2.2.2-2 2.3.1-7 3.1.0-2 3.1.2-24 3.1.3-11 3.1.4-5 3.2.0-1 3.2.2-6 3.3.1-12
        3.3.2-3 3.3.4-1 3.3.5-2 3.6.1-1 3.8.1-1 3.8.3-4 3.8.4-6 3.9.3-2 3.10.1-1 3.10.3-2 3.10.4-6
        3.12.4-1 3.14.1-1 3.14.4-3 4.1.0-2 4.3.1-1 4.3.2-2 4.3.3-2 4.4.0-1 4.5.0-2 4.6.0-6 4.7.1-3
        4.7.2-1 4.7.3-4 4.8.0-2 6.0.0-4 7.0.0-2 7.1.1-1 7.1.2-1""",
    wire.V5: """1.5.4-3 1.5.5-1 1.5.7-1 2.1.3-1 2.2.1-6 2.2.2-1 3.1.0-2 3.1.2-30 3.1.3-12 3.1.4-6
        3.2.0-2 3.2.2-22 3.3.1-13 3.3.2-20 3.3.4-10 3.4.2-3 3.5.2-3 3.6.1-1 3.6.2-3 3.7.2-3 3.8.1-1
        3.8.3-5 3.8.4-8 3.9.2-2 3.9.3-2 3.10.1-1 3.10.3-2 3.10.4-6 3.11.2-2 3.11.3-2 3.12.4-1
        3.14.0-1 3.14.1-1 3.14.2-4 3.14.4-3 3.15.1-1 3.15.2-3 4.1.0-2 4.2-1 4.3.1-1 4.3.2-5 4.3.3-13
        4.4.0-2 4.5.0-2 4.6.0-6 4.7.0-1 4.7.1-2 4.7.2-1 4.7.3-4 4.8.2-6 4.9.0-3 4.12.0-7 4.12.1-2
        4.13.1-1 4.13.2-1 6.0.0-4""",
}

NOT_COVERED = {
    wire.V3: {
        "Binds only the client": "3.1.2-23 3.14.4-1 4.5.0-2 7.1.2-1",
        "Binds only a server that lacks a feature": "3.8.3-2",
        "Needs an internal error of the server": "4.8.0-2",
        "Defines conformance itself": "7.0.0-1 7.0.0-2 7.1.1-1",
    },
    wire.V5: {
        "Binds only the client": """3.1.2-20 3.1.2-21 3.1.2-30 3.2.2-4 3.2.2-5 3.2.2-11 3.2.2-14
            3.2.2-18 3.2.2-21 3.3.2-10 3.3.4-8 4.5.0-2 4.6.0-1 4.6.0-2 4.6.0-3 4.6.0-4 4.12.0-3""",
        "Binds only a server that lacks a feature": "3.2.2-10 3.2.2-12 3.2.2-13",
        "Needs enhanced authentication": "3.15.2-1 3.15.2-2 3.15.2-3 4.12.0-2 4.12.0-5 4.12.1-2",
    },
}


def all_statements(level):
    sections = (last.split("-") for last in LAST[level].split())
    found = {f"{section}-{n}" for section, last in sections for n in range(1, int(last) + 1)}
    return found - {"2.2.1-1"}


def not_covered(level):
    return {number for numbers in NOT_COVERED[level].values() for number in numbers.split()}


def covered(cases, level):
    return {s for case in cases if case.level == level for s in case.statements if "-" in s}
