"""A real Prometheus that scrapes the agents."""

from __future__ import annotations

import json
import re
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from http import HTTPStatus
from pathlib import Path
from typing import Any

from agents import Agent, free_address

CONFIGURATION = """
global: { scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: 1s }
rule_files: [rules.yaml]
"""
STATIC_JOB = "scrape_configs: [{ job_name: quorate, static_configs: [{ targets: %s }] }]"


class Prometheus:
    """A Prometheus that scrapes agents and has alerts fire after two seconds."""

    def __init__(self, folder: Path, agents: list[Agent], rules: str, jobs: str = "") -> None:
        self.clusters = {agent.http: agent.cluster for agent in agents}
        self.address = free_address()
        folder.mkdir()
        (folder / "rules.yaml").write_text(re.sub(r"(?m)^( *for:).*", r"\1 2s", rules))
        (folder / "prometheus.yaml").write_text(CONFIGURATION + (jobs or STATIC_JOB % json.dumps(list(self.clusters))))
        command = ["prometheus", f"--config.file={folder}/prometheus.yaml"]
        command += [f"--storage.tsdb.path={folder}/data", f"--web.listen-address={self.address}"]
        with (folder / "log").open("w") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True)

    def ask(self, path: str, **parameters: str) -> Any:
        """An answer of its API; nothing before it serves."""
        url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        try:
            with urllib.request.urlopen(url, timeout=10) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as refusal:
            if refusal.code != HTTPStatus.SERVICE_UNAVAILABLE:
                raise ValueError(f"{parameters}: {refusal.read().decode()}") from refusal
        except (urllib.error.URLError, ConnectionError, TimeoutError):
            pass
        return None

    def find(self, query: str) -> list[dict[str, str]]:
        """The labels of what a query finds now."""
        answer = self.ask("query", query=query) or {"result": []}
        return [series["metric"] for series in answer["result"]]

    def alerts(self) -> dict[str, dict[str, str]]:
        """The alerts of each cluster and their states. Of several with one name, a pending one counts.

        A cluster is left out until all its agents were scraped for some seconds.
        """
        known = {series["instance"] for series in self.find("count_over_time(up[1h]) >= 5")}
        unknown = {cluster for address, cluster in self.clusters.items() if address not in known}
        found: dict[str, dict[str, str]] = {cluster: {} for cluster in self.clusters.values() if cluster not in unknown}
        for alert in (self.ask("alerts") or {"alerts": []})["alerts"]:
            labels = alert["labels"]
            states = found.get(labels.get("cluster") or self.clusters[labels["instance"]], {})
            if states.get(labels["alertname"]) != "pending":
                states[labels["alertname"]] = alert["state"]
        return found

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
