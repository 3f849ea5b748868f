"""Builds the container image with buildah, and runs it as a container engine would.

A container gets a copy of the image's files, its own processes and mounts, and the image's user,
environment, working directory and entry point. Containers share the network of the suite.
"""

import json
import os
import pathlib
import shlex
import signal
import tempfile

from kit import isolation, skylark

ROOT = pathlib.Path(__file__).resolve().parents[2]
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PRIVATE_FILES = ".git/config", "build/plain/log", "data/users.json", "deploy/compose/.env", "my.key"


def write_used_checkout(target: pathlib.Path) -> None:
    """Copies the project with its modification times, and adds files that no build may get."""
    target.mkdir()
    sources = "--exclude=./.git --exclude=./build --exclude=./data --exclude=./tests/fixtures ."
    isolation.shell(f"tar -c {sources} | tar -xC {target}", cwd=ROOT)
    for name in PRIVATE_FILES:
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        (target / name).write_text("PASSWORD=secret\n")


def buildah(directory: pathlib.Path) -> str:
    return f"buildah --root {directory}/images --runroot {directory}/run --storage-driver vfs"


class Image:
    """A target of the Containerfile. `binary` replaces its first stage, which needs a registry."""

    def __init__(self, binary, directory, target=None, with_libcurl=True):
        tool = buildah(directory)
        output = isolation.shell(
            f"""export WITH_LIBCURL={"" if with_libcurl else "false"}
            deploy/container/image-root {binary} {directory}/build/image
            {tool} bud --isolation chroot --build-context build={directory}/build \
                {f"--target {target}" if target else ""} -t skylark deploy/container >&2
            {tool} mount $({tool} from localhost/skylark)
            {tool} inspect --type image skylark""",
            cwd=ROOT,
        )
        root, description = output.split("\n", 1)
        self.root, self.config = pathlib.Path(root), json.loads(description)["OCIv1"]["config"]


class Unshare(skylark.Process):
    """The parent of a container's process 1, which outlives it once it has changed its user."""

    def is_server(self):
        return True

    def signal_container(self, number):
        for pid in isolation.shell(f"pgrep -P {self.child.pid} || true").split():
            os.kill(int(pid), number)

    def kill(self):
        self.signal_container(signal.SIGKILL)
        self.child.wait()


class Container:
    """`volumes` maps paths in the container to paths outside. `hosts` are names for 127.0.0.1."""

    def __init__(self, image, directory, volumes=None, env=None, user=None, hosts=()):
        self.config, self.volumes = image.config, volumes or {}
        self.user = user or self.config["User"]
        self.directory = pathlib.Path(tempfile.mkdtemp(dir=directory))
        self.root, self.log = self.directory / "root", self.directory / "output"
        isolation.shell(f"cp -a {image.root} {self.root}; chmod 755 {self.root}")
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost {' '.join(hosts)}\n")
        users = [line.split(":") for line in (self.root / "etc/passwd").read_text().splitlines()]
        homes = [u[5] for u in users if self.user.split(":")[0] in (u[0], u[2])]
        self.env = {"PATH": DEFAULT_PATH, "HOME": homes[0] if homes else "/"}
        self.env.update(pair.split("=", 1) for pair in self.config["Env"])
        self.env.update(env or {})
        self.process = None

    def command(self, words):
        """Returns the command line that runs `words` in the container."""
        mounts = {"/proc": None, "/dev/null": "/dev/null", **self.volumes}
        lines = []
        for inside, outside in sorted(mounts.items()):
            point = (self.root / inside.lstrip("/")).resolve()
            assert point.is_relative_to(self.root), f"{inside} leads out of the container"
            point.parent.mkdir(parents=True, exist_ok=True)
            if outside is None or pathlib.Path(outside).is_dir():
                point.mkdir(exist_ok=True)
            else:
                point.touch()
            source = ["-t", "proc", "proc"] if outside is None else ["--bind", str(outside)]
            lines.append(shlex.join(["mount", *source, str(point)]))
        variables = [f"{name}={value}" for name, value in self.env.items()]
        enter = ["chroot", f"--userspec={self.user}", str(self.root), "/usr/bin/env", "-i"]
        enter += [*variables, "/bin/sh", "-c", 'cd "$0" && exec "$@"']
        enter.append(self.config.get("WorkingDir") or "/")
        lines.append("exec " + shlex.join([*enter, *words]))
        unshare = ["unshare", "--mount", "--pid", "--fork"]
        return [*unshare, "sh", "-ec", "\n".join(lines)]

    def start(self, *arguments, entrypoint=None, ready="boot success"):
        """Like `docker run -d`; waits until the output has the text `ready`."""
        words = [*(self.config["Entrypoint"] if entrypoint is None else entrypoint), *arguments]
        self.process = Unshare(self.command(words), [], self.log).start()
        skylark.wait_for(
            ready, lambda: self.process.child.poll() is not None or ready in self.log.read_text()
        )
        assert ready in self.log.read_text(), self.log.read_text()[-2000:]
        return self

    def run(self, *arguments):
        """Like `docker run`; returns the output."""
        return self.execute(*self.config["Entrypoint"], *arguments)

    def execute(self, *words):
        """Like `docker exec` or a health check, which bypass the entry point."""
        return isolation.shell(shlex.join(self.command(words)))

    def stop(self):
        """Like `docker stop`, which signals process 1 alone. True after a clean exit."""
        self.process.signal_container(signal.SIGTERM)
        return self.process.child.wait(60) == 0
