"""Runs one command of RocketMQ's mqadmin in a JVM of its own."""

import subprocess

MAIN_CLASS = "org.apache.rocketmq.tools.command.MQAdminStartup"
ATTEMPTS = 4


def run(command, **options):
    """Returns the finished process. The tool's exit status is 0 even after an error.

    The first request has five seconds, in which the JVM must also load its network classes. A busy
    machine can miss that, so a command that timed out is repeated.
    """
    words = [str(word) for word in command]
    for _ in range(ATTEMPTS):
        done = subprocess.run(
            words, capture_output=True, text=True, timeout=300, check=True, **options
        )
        if "RemotingTimeoutException" not in done.stderr:
            break
    return done
