"""Remembers which jobs have passed, and on which sources."""

import hashlib
import json
import os
import subprocess

from runner.results import Result


def digest(*values):
    return hashlib.sha256(repr(values).encode()).hexdigest()


def digest_files(paths):
    return digest([(path, path.read_bytes()) for path in sorted(paths) if path.is_file()])


def tree_state(root):
    """Identifies the commit with all changes and new files. Returns None outside a git checkout."""

    def git(*words):
        return subprocess.check_output(["git", *words], cwd=root, stderr=subprocess.DEVNULL)

    try:
        new = os.fsdecode(git("ls-files", "-z", "--others", "--exclude-standard")).split("\0")
        changes = git("diff", "--no-ext-diff", "--binary", "HEAD")
        return digest(git("rev-parse", "HEAD"), changes, digest_files(root / name for name in new))
    except (OSError, subprocess.CalledProcessError):
        return None


class Record:
    """`mode` stands for the options that change how jobs are built or judged."""

    def __init__(self, root, directory, mode):
        self.root, self.directory, self.mode = root, directory, mode
        self.state = tree_state(root)

    def path(self, job):
        return self.directory / f"{job.name}.passed"

    def key(self, job):
        inputs = [path for pattern in job.inputs for path in self.root.glob(pattern)]
        sources = digest_files(inputs) if inputs else self.state
        return digest(sources, self.mode, job.command, job.env)

    def find(self, job):
        """Returns the result of an earlier pass that still holds, or None."""
        try:
            key, passed, skipped = json.loads(self.path(job).read_text())
        except (OSError, ValueError):
            return None
        return Result(passed, 0, skipped) if key == self.key(job) else None

    def forget(self, job):
        self.path(job).unlink(missing_ok=True)

    def add(self, job, result):
        """Records nothing if the sources were edited during the run."""
        if tree_state(self.root) == self.state:
            self.path(job).parent.mkdir(parents=True, exist_ok=True)
            self.path(job).write_text(json.dumps([self.key(job), result.passed, result.skipped]))
