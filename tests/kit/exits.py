"""Fails a test whose Skylark server ends unexpectedly, or prints a sanitizer's report.

An exit is expected if it follows from a signal that the test sent, or if the test took the status
with `process.child.wait()`. A crash is never expected.

kit.suite checks after each case, and skylark.Folder at its end. Whatever is left fails the program
when it exits, so a suite with its own harness needs no call.
"""

import atexit
import itertools
import os
import re
import signal
import subprocess
import sys
import threading

ROLES = "server", "broker", "namesrv", "proxy", "console"
SCRIPTS = "mqbroker", "mqnamesrv", "mqproxy"
CRASHES = {signal.SIGABRT, signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE}
REPORT = re.compile(r"(ERROR|WARNING|FATAL): \w+Sanitizer|:\d+: runtime error: ")
REPORT_CHARS, LOG_TAIL_CHARS = 6000, 2000

servers = []  # Those whose exit has not been checked.
reports = []
checking = threading.Lock()


def is_server(command):
    """Looks through wrappers such as prlimit. A suite's first argument is the tested binary."""
    names = [os.path.basename(word) for word in command]
    binaries = "skylark", *map(os.path.basename, sys.argv[1:2])
    pairs = itertools.pairwise([*names, ""])
    return any(name in SCRIPTS or (name in binaries and role in ROLES) for name, role in pairs)


def record_report(source, output):
    """Returns whether the output has a sanitizer's report. If so, the next check fails."""
    found = ("Sanitizer" in output or "runtime error" in output) and REPORT.search(output)
    if found:
        start = output.rfind("\n", 0, found.start()) + 1
        reports.append(f"sanitizer report from {source}:\n{output[start:][:REPORT_CHARS]}")
    return bool(found)


class Child(subprocess.Popen):
    """One run of a program, which appends its output to the file `log`.

    A test that lets another process end it adds the status to the set `expected`.
    """

    def __init__(self, command, log, env):
        self.log, self.log_tail, self.expected = log, "", set()
        self.has_final_output = False
        with open(log, "ab") as file:
            self.scanned_bytes = os.fstat(file.fileno()).st_size
            super().__init__(command, stdout=file, stderr=file, stdin=subprocess.DEVNULL, env=env)

    def send_signal(self, number):
        if self.poll() is None:
            if number == signal.SIGKILL:
                self.expected.add(-number)
            elif number in (signal.SIGTERM, signal.SIGINT):
                self.expected |= {0, -number}  # A server that is starting has no handler yet.
        super().send_signal(number)

    def wait(self, timeout=None):
        status = self.reap(timeout)
        if not {-status, status - 128} & CRASHES:  # A shell adds 128 to the signal.
            self.expected.add(status)
        return status

    def reap(self, timeout=None):
        """Waits without expecting the exit. Reads the log before the test can empty it."""
        status = super().wait(timeout)
        if self in servers:
            self.scan_log()
        return status

    def scan_log(self):
        if self.has_final_output or not os.path.isfile(self.log):
            return
        self.has_final_output = self.returncode is not None
        with open(self.log, "rb") as file:
            is_emptied = os.path.getsize(self.log) < self.scanned_bytes
            file.seek(0 if is_emptied else self.scanned_bytes)
            output, self.scanned_bytes = file.read().decode(errors="replace"), file.tell()
        if not record_report(self.log, output):
            self.log_tail = (self.log_tail + output)[-LOG_TAIL_CHARS:]

    def describe_exit(self):
        status = self.returncode
        cause = f"signal {-status} ({signal.strsignal(-status)})" if status < 0 else status
        return f"a server ended unexpectedly with {cause}; {self.log} ends:\n{self.log_tail}"


def take_failures():
    """Returns the text of all failures since the last call, which is empty if there are none."""
    failures = []
    with checking:
        for server in list(servers):
            status = server.poll()
            server.scan_log()
            if status is not None:
                servers.remove(server)
                if status not in server.expected:
                    failures.append(server.describe_exit())
        failures += reports
        reports.clear()
    return "\n".join(failures)


def check():
    failures = take_failures()
    assert not failures, failures


@atexit.register
def check_at_exit():
    if failures := take_failures():
        sys.stdout.flush()
        name = os.path.basename(sys.argv[0])
        print(f"FAIL {name}.servers\n{failures}", file=sys.stderr, flush=True)
        os._exit(1)  # Python ignores sys.exit() here.
