"""What the programs that are built on round.c need for gRPC and TLS."""
import contextlib
import subprocess

from kit import skylark


def make_topic(binary, namesrv, broker, topic):
    """A proxy creates no topics."""
    for words in ["updateTopic", "-b", broker, "-r", "1", "-w", "1"], ["topicRoute"]:
        command = [binary, "admin", *words, "-t", topic, "-n", namesrv]
        skylark.wait_for(words[0], lambda: subprocess.run(command, capture_output=True, timeout=60).returncode == 0)


@contextlib.contextmanager
def one_port(binary, folder):
    """A server for round_by_way(), and the environment that names it. Its name server speaks TLS only on the port for all."""
    folder = folder / "one-port"
    folder.mkdir()
    port, = skylark.free_ports(1)
    address = f"{skylark.HOST}:{port}"
    (folder / "broker.conf").write_text(f"brokerIP1={skylark.HOST}\nonePort={port}\nconsoleEnable=false\nflushDiskType=ASYNC_FLUSH\nmappedFileSizeCommitLog=16777216\n")
    server = skylark.Process([binary, "server", "--data", folder / "data", "--config", folder / "broker.conf"], [port], folder / "server.log").start()
    try:
        for topic in "Tls", "Grpc", "GrpcTls":
            make_topic(binary, address, address, topic)
        yield {"ONE_PORT": address, "TRUST": (folder / "data/tls/skylark.crt").read_text()}
    finally:
        server.kill()
