"""What a section gets from bench/all: the program, a directory, and the size of the run."""

import dataclasses
import importlib.machinery
import pathlib
import subprocess
import sys
import types
from typing import Any, TypeVar

ROOT = pathlib.Path(__file__).resolve().parents[2]
BENCH = ROOT / "bench"
COMMAND_TIMEOUT_S = 600

T = TypeVar("T")


@dataclasses.dataclass
class Run:
    binary: str
    directory: pathlib.Path  # For data; it is deleted after the section.
    out: pathlib.Path  # For files to keep. NAME.svg of section NAME is copied beside the page.
    is_tiny: bool = False  # Only checks that the section works.
    has_java: bool = True  # Whether to measure servers that need a JVM.
    other_binary: str | None = None  # Another build, for sections that can compare with one.
    notes: list[str] = dataclasses.field(default_factory=list)  # They follow the section's text.
    aside: str = ""  # It is printed after the section, and does not reach the page.
    settled_bytes: int = 0  # What the disk had written when it last settled.

    def size(self, full: T, tiny: T) -> T:
        return tiny if self.is_tiny else full

    @property
    def rounds(self) -> int:
        return self.size(3, 1)


def output_of(*command: object, cwd: pathlib.Path = ROOT) -> str:
    """Runs a command that must succeed. The section's log gets the command and its output."""
    words = [str(word) for word in command]
    print("$", *words, flush=True)
    done = subprocess.run(
        words, cwd=cwd, stdout=subprocess.PIPE, text=True, timeout=COMMAND_TIMEOUT_S, check=False
    )
    print(done.stdout, end="", flush=True)
    done.check_returncode()
    return done.stdout


def import_script(name: str, *arguments: object) -> Any:
    """Imports a benchmark of bench/, and sets the command line that its option parser reads."""
    sys.argv = [name, *map(str, arguments)]
    module = sys.modules[f"bench.{name}"] = types.ModuleType(f"bench.{name}")
    module.__file__ = str(BENCH / name)
    importlib.machinery.SourceFileLoader(module.__name__, module.__file__).exec_module(module)
    return module
