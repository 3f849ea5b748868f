"""Runs the commands of docs/operate/lost-site.md on the processes of a test."""

import itertools
import pathlib
import re
import secrets

from kit import skylark
from kit.admin import Admin
from kit.node import run

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/operate/lost-site.md"


def commands(heading: str, program: str) -> list[list[str]]:
    """Returns the arguments of each call of the program in a section."""
    section = PAGE.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    found = re.findall(rf"^ {{4,}}(?:sudo -u skylark )?{program} (.*)", section, re.MULTILINE)
    assert found, (heading, program)
    return [line.split() for line in found]


def create_key(directory: pathlib.Path) -> str:
    """Returns the setting that turns the backup on."""
    path = directory / "backup.key"
    path.touch(0o600)
    path.write_text(secrets.token_hex(32))
    return f"backupKeyFile={path}"


def restore_store(broker: skylark.Process, *options: object) -> None:
    """The broker's `--set` options become its configuration file."""
    words = [str(word) for word in broker.command]
    conf = broker.data.with_suffix(".conf")
    conf.write_text("".join(f"{b}\n" for a, b in itertools.pairwise(words) if a == "--set"))
    paths = {
        "/var/lib/skylark/broker/store": broker.data / "store",
        "/etc/skylark/broker.conf": conf,
    }
    (arguments,) = commands("Restore the cluster", "skylark store")
    broker.data.mkdir()
    binary = words[words.index("broker") - 1]
    run(binary, "store", *(paths.get(word, word) for word in arguments), *map(str, options))


def restore_site(brokers: list[skylark.Process], admin: Admin, *options: object) -> None:
    for broker in brokers:
        restore_store(broker, *options)
        broker.start_unwatched()
    for words in commands("Restore the cluster", "skylark admin"):
        admin.retry(*words, seconds=90, every=0.5)
