"""`skylark bench` against a real server: what it reports is what the broker has."""
import json
import signal
import subprocess

from cli.admin_commands import BINARY, call
from kit import skylark


def serving(folder):
    server = skylark.server(BINARY, folder, ["flushDiskType=ASYNC_FLUSH", "maxMessageSize=4096"]).start()
    skylark.wait_for("the topic", lambda: call("topic", "create", "SkylarkBench", "-n", server.namesrv)[0] == 0)
    return server


def begin(server, line):
    return subprocess.Popen([BINARY, "bench", *line.split(), "-n", server.namesrv], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def end(process, status=0, complaint=""):
    out, err = process.communicate(timeout=120)
    assert process.returncode == status and complaint in err, (process.args, process.returncode, out, err)
    return json.loads(out) if "--json" in process.args else out


def stored(server):
    return sum(q["maxOffset"] for q in json.loads(call("topicStatus", "-t", "SkylarkBench", "--json", "-n", server.namesrv)[1])["queues"])


def bench_counts_what_the_broker_has_in_every_mode(folder):
    server = serving(folder)
    sent = end(begin(server, "produce --count 1001 --batch=10 --size 100 --window 3 --json"))["sent"]
    assert (sent["messages"], sent["bytes"], stored(server)) == (1001, 100100, 1001), sent
    assert 0 < sent["p50Ms"] <= sent["p90Ms"] <= sent["p99Ms"] <= sent["p999Ms"] <= sent["maxMs"], sent
    assert end(begin(server, "consume --count 1001 --json"))["consumed"]["bytes"] == 100100
    end(begin(server, "produce --count 1 --queues 3"), 0, "has 8 queues, not the 3 of --queues")
    paced = end(begin(server, "e2e --count 101 --rate 500 --json"))
    assert paced["delivered"]["messages"] == 101 and paced["sent"]["messagesPerSecond"] <= 505 and not paced["duplicates"], paced
    rows = [line.split()[:2] for line in end(begin(server, "mixed --count 5000 -t New")).splitlines()]
    assert rows[1:3] == [["sent", "5000"], ["delivered", "5000"]] and rows[3][0] == "consumed", rows
    assert server.stop()


def bench_fails_when_messages_do_and_reports_when_interrupted(folder):
    server = serving(folder)
    for line, complaint in ("", "a mode is required"), ("fly", "not expected"), ("produce --size 3", "between 24 and"), ("e2e --quiet=1", "no value"):
        end(begin(server, line), 2, complaint)
    assert end(begin(server, "produce --count 7 --size 5000 --json"), 1, "7 messages failed")["failed"] == 7
    running = begin(server, "e2e --seconds 100 --rate 200 --patience 4 -g cut --json")
    assert any("p99" in line for line in running.stderr), "no progress"
    assert call("updateSubGroup", "-g", "cut", "-s", "false", "-b", server.broker)[0] == 0
    before = stored(server)
    skylark.wait_for("messages that cannot be delivered", lambda: stored(server) > before + 10)
    running.send_signal(signal.SIGINT)
    told = end(running, 1, "did not arrive")
    assert told["missing"] == told["sent"]["messages"] - told["delivered"]["messages"] >= 10, told
    assert server.stop()
    end(begin(server, "produce"), 1, server.namesrv)


__all__ = ["bench_counts_what_the_broker_has_in_every_mode", "bench_fails_when_messages_do_and_reports_when_interrupted"]
