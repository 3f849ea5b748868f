"""The alert rules and the dashboard that Skylark ships, and a real Prometheus that runs them."""

import json
import re
import urllib.parse
import urllib.request
from pathlib import Path
from typing import NamedTuple

from kit import servers, skylark
from kit.node import run

ROOT = Path(__file__).resolve().parents[2]
RULES = ROOT / "deploy/helm/skylark/files/alerts.yaml"
DASHBOARD = ROOT / "deploy/grafana/skylark.json"
METRIC = r"\b(?:skylark|rocketmq)_\w+"


class Query(NamedTuple):
    """`shown` has the labels that the alert's summary or the panel's legend prints."""

    name: str
    text: str
    shown: list[str]

    def metrics(self) -> set[str]:
        return set(re.findall(METRIC, self.text))

    def labels(self) -> set[str]:
        lists = re.findall(r"\b(?:by|on|without) \((.*?)\)", self.text)
        matched = re.findall(r'(\w+)[=!~]+"', self.text)
        return {*self.shown, *matched, *re.findall(r"\w+", " ".join(lists))}


def alerts() -> list[Query]:
    pattern = r"alert: (\w+)\s+expr: (.*?)\s+(?:for|labels): (.*?)runbook:"
    rules = re.findall(pattern, RULES.read_text(), re.S)
    assert len(rules) == RULES.read_text().count("- alert:")
    return [Query(name, text, re.findall(r"\$labels\.(\w+)", rest)) for name, text, rest in rules]


def panels() -> list[Query]:
    """Returns the dashboard's queries as Grafana sends them when all nodes are selected."""
    text = re.sub(r"\$(cluster|node)\b", ".*", DASHBOARD.read_text())
    return [
        Query(panel["title"], target["expr"], re.findall(r"{{(\w+)}}", target["legendFormat"]))
        for panel in json.loads(text.replace("$__rate_interval", "5m"))["panels"]
        for target in panel.get("targets", [])
    ]


class Prometheus:
    """Scrapes loopback ports each second. The rules have no `for`, and so fire at once."""

    def __init__(self, directory: Path, ports: list[int]) -> None:
        run(ROOT / "tools/install", "prometheus")
        (directory / "rules.yaml").write_text(re.sub(r" +for: .*\n", "", RULES.read_text()))
        targets = [f"{skylark.HOST}:{port}" for port in ports]
        settings = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["rules.yaml"],
            "scrape_configs": [{"job_name": "mq", "static_configs": [{"targets": targets}]}],
        }
        (directory / "prometheus.yaml").write_text(json.dumps(settings))
        self.address = f"{skylark.HOST}:{skylark.free_ports(1)[0]}"
        command = [ROOT / "build/prometheus/prometheus", f"--web.listen-address={self.address}"]
        command += [f"--config.file={directory}/prometheus.yaml"]
        command += [f"--storage.tsdb.path={directory}/prometheus"]
        process = skylark.Process(command, [], directory / "prometheus.log").start()
        servers.wait_for_output(process, "Server is ready", 60)
        self.wait_for(f"count(sum_over_time(up[5m]) > 2) == {len(ports)}")

    def get(self, path: str) -> dict:
        with urllib.request.urlopen(f"http://{self.address}/api/v1/{path}", timeout=60) as reply:
            return json.load(reply)["data"]

    def series(self, query: str) -> list[dict[str, str]]:
        found = self.get(f"query?query={urllib.parse.quote(query)}")["result"]
        return [row["metric"] for row in found]

    def wait_for(self, query: str) -> None:
        skylark.wait_for(query, lambda: self.series(query), 90, 0.5)

    def firing(self) -> set[str]:
        """Returns the names without their prefix. No rule may have failed."""
        rules = [rule for group in self.get("rules")["groups"] for rule in group["rules"]]
        assert not [rule for rule in rules if rule["health"] != "ok"], rules
        return {rule["name"].removeprefix("Skylark") for rule in rules if rule["alerts"]}

    def expect(self, names: str) -> None:
        """Waits until exactly these alerts fire."""
        try:
            skylark.wait_for(names, lambda: self.firing() == set(names.split()), 90, 0.5)
        except TimeoutError as error:
            raise AssertionError(f"{error}; firing: {self.series('ALERTS')}") from None
