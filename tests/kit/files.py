"""Measures a directory in which a running server renames and deletes files."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path


def statuses(directory: Path) -> Iterator[os.stat_result]:
    """Yields the status of each file and directory below, except those that have just vanished."""
    assert directory.is_dir(), directory
    for parent, directories, files in os.walk(directory):
        for name in directories + files:
            with contextlib.suppress(FileNotFoundError):
                yield Path(parent, name).lstat()
