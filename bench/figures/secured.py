"""The topics, the user and the load that the sections with ACLs share."""

import pathlib

from bench.figures import loads
from bench.figures.brokers import Server
from kit import remoting, security  # type: ignore[import-not-found]

TOPIC, GROUP = "Orders", "Billing"
TOPICS, QUEUES, GROUPS = 1000, 4, 20
USER = security.User("application", "application-secret")
RIGHTS = [(f"Topic:{TOPIC}*", ["Pub", "Sub", "Get"]), (f"Group:{GROUP}*", ["Sub"])]


def options_of(user: security.User, ca: pathlib.Path | None = None) -> dict[str, object]:
    """Returns the options with which mqload signs, and with `ca` uses TLS."""
    return {"user": user.name, "password": user.password} | ({"ca": ca} if ca else {})


def create_topics(server: Server, ca: pathlib.Path | None = None) -> None:
    access = options_of(security.ADMIN, ca)
    loads.mqload(server, "topics", topic=TOPIC, topics=TOPICS, queues=QUEUES, **access)


def check_refusals(
    address: str,
    ca: pathlib.Path | None,
    topic: str,
    *others: security.User,
    code: int = security.NO_PERMISSION,
) -> None:
    """Fails if a send is accepted without a user, with a wrong password, or from `others`."""
    fields = remoting.send_fields(topic)
    with security.Connection(address, ca) as connection:
        for user in None, USER._replace(password="wrong"), *others:
            reply = connection.call(user, remoting.SEND_V2, fields, b"x")
            if reply.code != code:
                raise RuntimeError(f"{address} does not refuse a send of {user}: {reply}")


def add_user(server: Server, ca: pathlib.Path | None = None) -> None:
    """Fails unless the server checks both signatures and rights."""
    with security.Connection(server.address, ca) as connection:
        connection.add_user(USER.name, RIGHTS)
        stranger = connection.add_user("stranger")
    check_refusals(server.address, ca, f"{TOPIC}-000000", stranger)


def send_and_consume(
    server: Server, seconds: float, ca: pathlib.Path | None = None
) -> loads.Sample:
    shape = {"topic": TOPIC, "topics": TOPICS, "queues": QUEUES, "group": GROUP, "groups": GROUPS}
    return loads.mqload(server, "mixed", seconds=seconds, **shape, **options_of(USER, ca))
