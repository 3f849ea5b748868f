"""Starts the real programs on free ports with data folders of their own, for tests that need processes."""
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from kit import exits

HOST = "127.0.0.1"
# The limit of waits for JVMs and other foreign programs. The default of wait_for() is shorter, so that a server's periodic scan cannot stand in
# for a reaction that must be prompt.
PATIENCE_S = int(os.environ.get("PATIENCE_S", "240"))


def is_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind(("0.0.0.0", port))
        except OSError:
            return False
    return True


LOWEST = 11000   # above the default ports, which some tests need
BLOCK = 8        # ports are claimed in blocks of so many
claims = []      # sockets whose names say which blocks are this program's; they go with it


def claim(block):
    """False when a test has it already. That nobody listens says little: a server may be starting, or between a kill and its next start."""
    mark = socket.socket(socket.AF_UNIX)
    try:
        mark.bind(f"\0skylark-test-ports-{block}")
    except OSError:
        mark.close()
        return False
    claims.append(mark)
    return True


def free_ports(count, together=1):
    """Ports of which each begins a run of `together` free ones, and which no other test gets. They lie below those that the kernel gives
    to outgoing connections, so that none of ours takes one before the server does."""
    highest = int(pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0]) - BLOCK
    found = []
    while len(found) < count:
        port = random.SystemRandom().randrange(LOWEST, highest, BLOCK)
        if all(is_free(port + i) for i in range(together)) and claim(port):
            found.append(port)
    return found


def wait_for(what, condition, seconds=30, every=0.01):
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError(f"not within {seconds} s: {what}")
        time.sleep(every)


def freeze(child):
    """Returns when all threads have stopped. Until then, one of them may still answer a request."""
    child.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, child.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


def answers(port):
    with socket.socket() as s:
        s.settimeout(1)
        return s.connect_ex((HOST, port)) == 0


started = []   # processes of this program, for end_all()


class Process:
    """One program with its log; started by start(), ended by stop() or kill()."""

    boot_line = ""   # start() also waits for this output

    def __init__(self, command, ports, log, env=None):
        self.command, self.ports, self.log, self.env, self.child = [str(c) for c in command], ports, log, env, None

    def is_server(self):
        """Whether kit.exits checks how it ends."""
        return exits.is_server(self.command)

    def start_unwatched(self):
        """Without waiting until it serves."""
        self.child = exits.Child(self.command, self.log, {**os.environ, **(self.env or {})})
        if self.is_server():
            exits.servers.append(self.child)
        if self not in started:
            started.append(self)

    def start(self, seconds=30):
        log = pathlib.Path(self.log)
        earlier_bytes = log.stat().st_size if log.exists() else 0
        self.start_unwatched()
        try:
            for port in self.ports:
                wait_for(f"port {port} of {self.command[0]}", lambda: self.child.poll() is not None or answers(port), seconds)
            if self.boot_line:
                wait_for(f"{self.boot_line!r} in {log}",
                         lambda: self.child.poll() is not None or self.boot_line.encode() in log.read_bytes()[earlier_bytes:], seconds)
        except TimeoutError:
            self.kill()
            raise
        if self.child.poll() is not None:
            raise RuntimeError(f"{' '.join(self.command)} ended with {self.child.returncode}\n{pathlib.Path(self.log).read_text()[-2000:]}")
        return self

    def kill(self):
        if self.child and self.child.poll() is None:
            self.child.send_signal(signal.SIGKILL)
        if self.child:
            self.child.reap()

    def stop(self, seconds=30):
        """Ends it as an operator would; True when it ended well."""
        if not self.child or self.child.poll() is not None:
            return False
        self.child.send_signal(signal.SIGTERM)
        try:
            return self.child.reap(seconds) == 0
        except subprocess.TimeoutExpired:
            self.kill()
            return False


def end_all():
    """Kills whatever was started and still runs; returns its commands."""
    left = [process for process in started if process.child.poll() is None]
    for process in left:
        process.kill()
    started.clear()
    return [" ".join(process.command) for process in left]


class Folder:
    """A temporary folder that goes away, unless something failed."""

    def __enter__(self):
        self.path = pathlib.Path(tempfile.mkdtemp(prefix="skylark-test-"))
        return self.path

    def __exit__(self, kind, *rest):
        failures = exits.take_failures()
        if kind is None and not failures:
            shutil.rmtree(self.path, ignore_errors=True)
        else:
            print(f"left for a look: {self.path}")
        assert not failures, failures


def remove_plans(text):
    """The files that a command for static topics says it wrote."""
    for path in re.findall(r"/tmp/\w+-\d+\.(?:before|after)", text):
        pathlib.Path(path).unlink(missing_ok=True)


def broker_conf(folder, port, more=()):
    lines = [f"brokerIP1={HOST}", f"listenPort={port}", f"haListenPort={port + 1}", *more]
    path = pathlib.Path(folder) / "broker.conf"
    path.write_text("\n".join(lines) + "\n")
    return path


def server(binary, folder, more=(), console=False):
    """`skylark server`: name server, broker and proxy in one process. Ports: broker, its -2 neighbour; name server, behind it gRPC and the
    proxy's for remoting clients; and then the console's, if `console` is true."""
    folder = pathlib.Path(folder)
    first, namesrv_port = free_ports(2, together=4)
    broker_port = first + 2
    conf = broker_conf(folder, broker_port, more)
    command = [binary, "server", "--data", folder / "data", "--config", conf, "--set", f"namesrv.listenPort={namesrv_port}",
               "--set", f"grpcServerPort={namesrv_port + 1}", "--set", f"remotingListenPort={namesrv_port + 2}"]
    console_port = namesrv_port + 3
    command += ["--set", f"consoleListenPort={console_port}" if console else "consoleEnable=false"]
    process = Process(command, [namesrv_port, broker_port, *([console_port] if console else [])], folder / "server.log")
    process.boot_line = "] boot success"   # The ports open before the broker has registered.
    process.console_port, process.console = console_port, f"http://{HOST}:{console_port}"
    process.grpc_port, process.remoting_port = namesrv_port + 1, namesrv_port + 2
    process.namesrv, process.broker = f"{HOST}:{namesrv_port}", f"{HOST}:{broker_port}"
    process.broker_port = broker_port
    return process
