"""The commands of a mirror, and checks of what a mirror has copied."""

import collections

from kit import skylark

PATIENCE_S = skylark.PATIENCE_S
MARK_PREFIX = "SKYLARK_MIRROR"
# What docs/how-to/migrate-with-a-mirror.md asks for at the source.
SOURCE_RIGHTS = [
    ("Cluster:*", ["Get", "List"]),
    ("Topic:*", ["Sub", "Get", "List"]),
    ("Group:*", ["Sub", "Get", "List"]),
]


class Mirror:
    """The commands for one mirror, on the cluster that it copies into."""

    def __init__(self, target, name):
        self.target, self.name = target, name

    def create(self, source, topics, *options):
        self.admin("create", "--source-namesrv", source.namesrv, "--topics", topics, *options)
        return self

    def admin(self, verb, *options):
        return self.target.admin("mirror", verb, self.name, *options)

    def status(self):
        return self.admin("status")

    def why(self):
        return self.target.admin.text("why", "mirror", self.name)

    def wait_for(self, what, condition):
        """Returns the first status for which `condition` is true. A failure shows the last one."""
        seen = [None]

        def is_met():
            seen[0] = self.status()
            return condition(seen[0])

        try:
            skylark.wait_for(what, is_met, PATIENCE_S, 0.05)
        except TimeoutError as error:
            raise AssertionError(f"{error}\n{seen[0]}") from None
        return seen[0]

    def wait_for_count(self, topic, count):
        def is_reached(_status):
            return len(self.target.bodies(topic)) >= count

        self.wait_for(f"{count} messages in {topic}", is_reached)

    def wait_until_safe(self):
        return self.wait_for("safeToCutOver", lambda status: status["safeToCutOver"])


def row(status, kind, name):
    """Returns the status of a "topic" or a "group", or an empty one."""
    return next((entry for entry in status[f"{kind}Status"] if entry[kind] == name), {})


def assert_copied(source, target, topic):
    """Each record of the source is in the same queue of the target: once, in order, and whole.

    Records are told apart by their keys, so the target may also hold messages of its own.
    Returns the number of copies.
    """
    originals, stored = source.read(topic), target.read(topic)
    place_of = {r.properties["KEYS"]: place for place, queue in originals.items() for r in queue}
    copies, holders = collections.defaultdict(list), collections.defaultdict(set)
    for (broker, _), records in stored.items():
        for record in records:
            if place := place_of.get(record.properties["KEYS"]):
                copies[place].append(record)
                holders[place[0]].add(broker)
    assert place_of, f"the source has no message in {topic}"
    assert all(len(brokers) == 1 for brokers in holders.values()), holders
    for place, records in originals.items():
        expected, found = (
            [r.properties["KEYS"] for r in side] for side in (records, copies[place])
        )
        assert found == expected, f"{topic} {place}: {describe_difference(expected, found)}"
        for original, copy in zip(records, copies[place], strict=True):
            assert content(copy, original) == content(original, original), (topic, original, copy)
    return sum(map(len, originals.values()))


def content(record, original):
    """Leaves out the offsets, and the properties that the mirror adds or replaces."""
    names = [name for name in original.properties if not name.startswith(MARK_PREFIX)]
    properties = {name: record.properties.get(name) for name in names}
    return record._replace(queue_offset=0, log_offset=0, properties=properties)


def describe_difference(expected, found):
    wanted, got = collections.Counter(expected), collections.Counter(found)
    lost, extra = list(wanted - got), list(got - wanted)
    if not lost and not extra:
        return "the order differs"
    return f"{len(lost)} lost: {lost[:10]}; {len(extra)} copied again: {extra[:10]}"
