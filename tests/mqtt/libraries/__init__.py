"""Client libraries behind one blocking interface, for tests/mqtt/clients.

A library is called with a server, a protocol level, a client id and the options `persistent` and
`will` (a wire.Will), and returns a connected client with:

    session_present
    subscribe(filter, qos)
    publish(topic, payload, qos, retain=False, response_topic=None, correlation=None)
    message()      the next Message
    disconnect()
    abort()        closes the socket without DISCONNECT
"""

import pathlib
import shutil
import typing

from mqtt import ROOT

HERE, WORK = pathlib.Path(__file__).parent, ROOT / "build/mqtt-tests"


class Message(typing.NamedTuple):
    topic: str
    payload: str
    qos: int
    retain: bool = False
    response_topic: str | None = None
    correlation: str | None = None


def install(name, files, action):
    """Returns a directory below build/, where action(directory) has run for these pinned files."""
    directory, pins = WORK / name, b"".join((HERE / file).read_bytes() for file in files)
    stamp = directory / "installed"
    if not stamp.exists() or stamp.read_bytes() != pins:
        directory.mkdir(parents=True, exist_ok=True)
        for file in files:
            shutil.copy(HERE / file, directory)
        action(directory)
        stamp.write_bytes(pins)
    return directory
