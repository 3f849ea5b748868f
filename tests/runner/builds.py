"""The build directories, and the jobs that configure and build them."""

import collections
import os
import shutil

from runner.job import CORES, ROOT, Job, Kind

DEBUG = "-DCMAKE_BUILD_TYPE=Debug", "-DSKYLARK_MIMALLOC=OFF"
# The C++ examples run in the plain build.
CLANG = "-DCMAKE_C_COMPILER=clang", "-DCMAKE_CXX_COMPILER=NOTFOUND"
UNOPTIMIZED = "-DCMAKE_C_FLAGS=-O0 -gline-tables-only", "-DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=mold"
# Each build's CPU seconds with an empty cache, and its options. Most jobs wait for the first.
BUILDS = {
    # The flag leaves out the debug information that is slowest to generate.
    "plain": (1000, "-DCMAKE_BUILD_TYPE=Release", "-DCMAKE_C_FLAGS=-fno-var-tracking"),
    "sanitized": (900, *DEBUG, *CLANG, "-DSKYLARK_SANITIZE=ON", "-DSKYLARK_FUZZ=ON"),
    "check": (150, "-DCMAKE_BUILD_TYPE=None", *CLANG, *UNOPTIMIZED, "-DSKYLARK_MIMALLOC=OFF"),
    "threads": (200, *DEBUG, "-DSKYLARK_THREAD_SANITIZE=ON"),
}
# Compilers spend 5 % less CPU time if their heap grows in large steps and huge pages.
COMPILER_ENV = {
    "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=0x4000000"
    ":glibc.malloc.tcache_count=1000"
}


def use_ccache():
    if shutil.which("ccache"):
        os.environ.setdefault("CMAKE_C_COMPILER_LAUNCHER", "ccache")
        os.environ.setdefault("CCACHE_BASEDIR", str(ROOT))  # so that checkouts share the cache
        os.environ.setdefault("CCACHE_NOHASHDIR", "1")
        os.environ.setdefault("CCACHE_DEPEND", "1")  # else a miss runs the preprocessor twice


class Builds:
    """`given` is a configured directory that replaces all builds but `threads`."""

    def __init__(self, given, is_frozen):
        self.directories = {name: ROOT / "build" / name for name in BUILDS}
        self.configured = set(BUILDS) if is_frozen else set()
        if given:
            self.directories |= {"plain": given, "sanitized": given, "check": given}
            self.configured |= {"plain", "sanitized", "check"}

    def configure(self, name):
        """Returns a list with the job that configures this build, the first time only."""
        if name in self.configured:
            return []
        self.configured.add(name)
        (seconds, *options), directory = BUILDS[name], self.directories[name]
        cache = directory / "CMakeCache.txt"
        if name == "sanitized" and cache.exists() and "_FUZZ:BOOL=ON" not in cache.read_text():
            options.append("--fresh")  # A change of the compiler would lose the other options.
        command = ["cmake", "-S", ".", "-B", directory, "-G", "Ninja", *options]
        return [Job(f"configure/{name}", command, Kind.BUILD, 1, seconds)]

    def jobs_for(self, jobs):
        """Yields one build job for each directory, and makes `jobs` wait for theirs."""
        targets = collections.defaultdict(set)
        for job in jobs:
            for name, target in (word.split(":") for word in job.targets):
                targets[name].add(target)
                job.needs = (*job.needs, f"build/{name}")
        for name, wanted in targets.items():
            yield from self.configure(name)
            words = ["all"] if "all" in wanted else sorted(wanted)
            command = ["cmake", "--build", self.directories[name], "-j", CORES, "--target", *words]
            seconds, needs = BUILDS[name][0], [f"configure/{name}"]
            yield Job(f"build/{name}", command, Kind.BUILD, CORES, seconds, needs, env=COMPILER_ENV)
