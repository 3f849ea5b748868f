"""A stand-in for debian:12-slim, on which an emulated machine can build the Containerfile.

A guest reaches no mirror, and would compile for hours. So this image, made by debootstrap, already
has the packages and the object files. The Containerfile's own command compiles these in a
chroot. Left to do are configuring, compiling one file, linking, and everything after that.
"""

import os
import re
from pathlib import Path

from kit import image_archives
from platforms.lib import host, trees

CONTAINERFILE = "deploy/container/Containerfile"
BUILD = "source/build/image"
LEFT_TO_BUILD = "src/app/skylark", "src/app/CMakeFiles/skylark.dir/version.c.o"
SECURITY_UPDATES = f"deb {trees.MIRROR}-security bookworm-security main"


def tree_with_packages() -> Path:
    lists = re.findall(r'(?m)^(?:build|image)="(.*)"', (host.ROOT / "tools/install").read_text())
    script = f"echo {SECURITY_UPDATES} >> /etc/apt/sources.list"
    script += trees.INSTALL.format(packages=" ".join([*lists, "ccache"]))
    script += "rm -r /var/lib/apt/lists/* /var/cache/apt/*.bin /usr/share/locale /usr/share/man"
    return trees.derive(trees.minbase(12), "builder", script=script)


def run_with_compiler_cache(tree: Path, script: str) -> None:
    """Runs a script in the tree's /source, with this machine's ccache directory and CFLAGS."""
    cache = Path(host.run("ccache", "--get-config", "cache_dir").strip())
    cache.mkdir(parents=True, exist_ok=True)
    environment = {
        **trees.ENVIRONMENT,
        **{name: os.environ[name] for name in ("CFLAGS", "LANG") if name in os.environ},
        "CMAKE_C_COMPILER_LAUNCHER": "ccache",
        "CCACHE_DIR": "/mnt",
        "CCACHE_MAXSIZE": host.run("ccache", "--get-config", "max_size").strip(),
        "CCACHE_BASEDIR": "/source",
        "CCACHE_NOHASHDIR": "1",
        "CCACHE_DEPEND": "1",
    }
    enter = 'mount --bind "$1" "$2/mnt"; exec chroot "$2" env -C /source sh -ec "$3"'
    unshare = *trees.UNSHARE, f"--mount-proc={tree}/proc"
    host.run(*unshare, "sh", "-ec", enter, "sh", cache, tree, script, env=environment)


def write(checkout: Path, archive: Path) -> None:
    """The objects fit the modification times in `checkout`."""
    text = (checkout / CONTAINERFILE).read_text().replace("\\\n", "")
    (name,) = re.findall(r"(?m)^FROM (\S+) AS build$", text)
    (compile_command,) = re.findall(r"(?m)^RUN (cmake .*)", text)
    tree = archive.with_suffix(".tree")
    trees.copy(tree_with_packages(), tree)
    trees.copy(checkout, tree / "source")
    run_with_compiler_cache(tree, compile_command)
    # No source stays, so Docker's build fails if its context lacks a file.
    trees.chroot(
        tree,
        f"""mv /{BUILD} /objects; rm -r /source; mkdir -p /{BUILD}; mv -T /objects /{BUILD}
        cd /{BUILD}; rm {" ".join(LEFT_TO_BUILD)}
        find src -name '*.[oa]' -exec strip --strip-debug --preserve-dates {{}} +""",
    )
    image_archives.from_tree(tree, name, archive)
    host.run("rm", "-r", "--one-file-system", tree)
