"""Help, the short ways to type a command, and completion in real shells. Run by tests/cli/run."""

import os
import re
import shutil
import socket
import subprocess
import time
from pathlib import Path

from cli.admin_commands import BINARY, REFERENCE, World, call
from kit import skylark

COMMANDS = re.findall(r"^### (.+)$", REFERENCE.read_text(), re.M)
NOUNS = {name.split()[0] for name in COMMANDS if name.islower()} - {"producer"}
PROGRAMS_WITH_VERBS = "store", "config", "bench"


def run_program(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([BINARY, *words], capture_output=True, text=True, timeout=30)


def listed_in_help(*words: str) -> list[str]:
    text = run_program(*words, "--help").stdout
    return re.findall(r"^  (?!skylark )([a-z][\w-]*) +[A-Z]", text, re.M)


def help_is_an_overview(folder: Path) -> None:
    status, text, _ = call("--help")
    assert status == 0 and len(text.splitlines()) <= 45, text
    listed = listed_in_help("admin")
    assert listed[:2] == ["doctor", "why"] and sorted(listed) == sorted(NOUNS), listed
    assert "'skylark mqadmin --help'" in text and "updateTopic" not in text
    of_mqadmin = {name for name in COMMANDS if name.split()[0] not in NOUNS}
    assert set(re.findall(r"^  (\w+)", run_program("mqadmin", "--help").stdout, re.M)) == of_mqadmin
    for noun in ["topic"], ["broker", "config"]:
        assert call(*noun) == (2, "", call(*noun, "--help")[1])
        assert f"\n  {' '.join(noun)} " in call(*noun)[2]
    assert "Did you mean 'skylark admin topic'?" in run_program("topic", "list").stderr


def the_first_help_names_every_verb(folder: Path) -> None:
    text = re.sub(r"\n {3,}", " ", run_program("--help").stdout)
    assert "restore" in listed_in_help("store")
    for name in PROGRAMS_WITH_VERBS:
        [verbs] = re.findall(rf"^  {name} .*: (.*)\.$", text, re.M)
        assert sorted(verbs.split(", ")) == sorted(listed_in_help(name)), text


def every_help_fits_80_columns(folder: Path) -> None:
    lines = [[], ["bench", "mqtt"], *([name] for name in listed_in_help())]
    lines += [[name, verb] for name in ("store", "config") for verb in listed_in_help(name)]
    lines += [["admin", *name.split()] for name in (*NOUNS, *COMMANDS)]
    faults = []
    for words in lines:
        done = run_program(*words, "--help")
        assert done.returncode == 0, (words, done)
        for line in done.stdout.splitlines():
            if len(line) > 80 or re.search(r"'skylark[^']*(?<!\\)$", line):
                faults.append(f"{' '.join(words)}: {line}")
    assert not faults, "\n".join(faults)


def doctor_and_why_need_no_admin_and_options_may_come_first(folder: Path) -> None:
    world = World(folder)
    where = "-n", world.namesrv
    for words, member in (
        (("doctor", *where, "--json"), '"checks":'),
        (("why", "group", "billing", *where, "--json"), '"sentence":'),
        (("admin", *where, "--json", "why", "group", "billing"), '"sentence":'),
        (("admin", "-n", "127.0.0.1:1", "--json", "topic", "list", *where), '"Orders"'),
        (("admin", f"--namesrv={world.namesrv}", "topicList"), "Orders\n"),
    ):
        done = run_program(*words)
        assert done.returncode == 0 and member in done.stdout, done
    assert call("--quick", "topic", "list")[0] == 2
    world.stop()


# Each prints the candidates for $LINE. In zsh, functions stand in for the line editor.
DRIVERS = {
    "bash": 'eval "$(skylark admin completion bash)"; COMP_LINE=$LINE; COMP_POINT=${#LINE}; '
    '_skylark_admin; for word in "${COMPREPLY[@]}"; do eval "echo $word"; done',
    "zsh": "compdef() {}; _files() {}; compadd() { shift; print -rl -- $@ }; "
    'eval "$(skylark admin completion zsh)"; words=(${(z)LINE}); '
    "[[ $LINE == *' ' ]] && words+=(''); CURRENT=$#words; _skylark_admin",
    "fish": "skylark admin completion fish | source; complete -C $LINE",
}


def complete_line(shell: str, directory: Path, line: str) -> list[str]:
    environment = {**os.environ, "LINE": f"skylark {line}", "HOME": str(directory)}
    environment["PATH"] = f"{directory}:{os.environ['PATH']}"
    done = subprocess.run(
        [shell, "-c", DRIVERS[shell]], capture_output=True, text=True, timeout=20, env=environment
    )
    assert not done.stderr, (shell, line, done)
    return sorted(done.stdout.split())


def shells_complete_commands_and_names(folder: Path) -> None:
    """zsh and fish are tested where they are installed."""
    world = World(folder)
    (folder / "skylark").symlink_to(BINARY)
    where = f"-n {world.namesrv}"
    assert call("topic", "create", "Or|id", "-n", world.namesrv)[0] == 0
    skylark.wait_for("the route", lambda: "Or|id" in call("topicList", "-n", world.namesrv)[1])
    expected = {
        "": listed_in_help(),
        **{f"{name} ": listed_in_help(name) for name in PROGRAMS_WITH_VERBS},
        "admin ": [*NOUNS, "completion"],
        "admin topic de": ["describe", "delete"],
        "admin broker config s": ["set"],
        "admin wipe": ["wipeWritePerm"],
        "admin topic create X --read": ["--readQueueNums", "--read-queue-nums"],
        "admin updateTopic --br": ["--brokerAddr", "--broker"],
        f"admin {where} wh": ["why"],
        "why gr": ["group"],
        f"why group {where} ": ["billing", "shipping"],
        f"admin {where} topic describe Or": ["Orders", "Or|id"],
        f"admin {where} group reset-offset billing Ord": ["Orders"],
        f"admin consumerProgress {where} -g b": ["billing"],
        "why group -n 127.0.0.1:1 ": [],
    }
    for shell in filter(shutil.which, DRIVERS):
        for line, words in expected.items():
            got = complete_line(shell, folder, line)
            assert got == sorted(words), (shell, line, got)
    with socket.create_server((skylark.HOST, 0)) as silent:
        start, port = time.monotonic(), silent.getsockname()[1]
        assert not complete_line("bash", folder, f"why send -n {skylark.HOST}:{port} ")
        assert time.monotonic() - start < 2.9, "it took as long as a command"
    assert call("completion", "csh")[0] == 2
    world.stop()


__all__ = [
    "doctor_and_why_need_no_admin_and_options_may_come_first",
    "every_help_fits_80_columns",
    "help_is_an_overview",
    "shells_complete_commands_and_names",
    "the_first_help_names_every_verb",
]
