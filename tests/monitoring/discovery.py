#!/usr/bin/env python3
"""discovery.py PROGRAMS: checks that a real Prometheus finds members and names with the configuration of the guide."""

from __future__ import annotations

import re
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

from agents import LIMIT
from prometheus import Prometheus
from scenarios import Lab

GUIDE = Path(__file__).resolve().parents[2] / "docs/operating/monitoring.md"


def wait_for(prometheus: Prometheus, query: str, label: str, expected: set[str]) -> None:
    """Waits until a query finds exactly these values of a label."""
    end = time.monotonic() + LIMIT
    while (found := {series[label] for series in prometheus.find(query)}) != expected:
        if time.monotonic() > end:
            sys.exit(f"{query} finds {found} instead of {expected}")
        time.sleep(0.2)


def play(lab: Lab) -> None:
    n1, n2, n3 = agents = [lab.agent("discovery", name) for name in ("n1", "n2", "n3")]
    for agent in agents:
        agent.start("--bootstrap-expect=3", *(f"--seed={other.peers}" for other in agents))
    jobs = GUIDE.read_text().split("## Service discovery")[1].split("```yaml\n")[1].split("```")[0]
    jobs = jobs.replace("10.0.0.1:7601", n1.http).replace("10.0.0.2:7601", n2.http)
    jobs = re.sub(r"(?m)^( *)- url: .*", r"\g<0>\n\1  refresh_interval: 1s", jobs)
    with closing(Prometheus(lab.folder / "prometheus", agents, "groups: []", jobs)) as prometheus:
        wait_for(prometheus, 'quorate_quorum{job="quorate"} == 1', "instance", {agent.http for agent in agents})
        lab.run(*n2.command("bind", "api/1", n2.http))
        wait_for(prometheus, 'up{job="api"} == 1', "name", {"api/1"})
        n3.kill()
        wait_for(prometheus, "quorate_view_members == 2", "job", {"quorate", "api"})
        lab.others[-1].terminate()
        wait_for(prometheus, 'up{job="api"}', "name", set())
        wait_for(prometheus, "up == 0", "instance", {n3.http})


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, closing(Lab(Path(sys.argv[1]).resolve(), Path(folder))) as world:
        play(world)
    print("Prometheus finds the members and the names, and keeps a failed member")
