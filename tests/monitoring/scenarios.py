"""What happens to clusters, and the alerts that tell of it.

Each scenario has a cluster of its own, with its name. It yields the alerts that should fire for this cluster now, and goes
on when these fire and no others. So what it yields differs from what it yielded before.
"""

from __future__ import annotations

import contextlib
import signal
import socket
import subprocess
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

from agents import Agent, Cable

Scenario = Iterator[set[str]]
HEALTHY: set[str] = set()


class Lab:
    """Where agents and other processes come from, and where they end."""

    def __init__(self, programs: Path, folder: Path) -> None:
        self.programs = programs
        self.folder = folder
        self.agents: list[Agent] = []
        self.others: list[subprocess.Popen[bytes]] = []
        source, self.disk = Path(__file__).with_name("disk.c"), folder / "disk.so"
        subprocess.run(["cc", "-std=gnu23", "-shared", "-fPIC", "-o", self.disk, source], check=True)

    def agent(self, cluster: str, node: str = "n1") -> Agent:
        self.agents.append(Agent(self.programs, self.disk, self.folder / f"{cluster}-{node}", cluster, node))
        return self.agents[-1]

    def run(self, *command: str | Path) -> None:
        """Runs a command beside the test."""
        self.others.append(
            subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)
        )

    def close(self) -> None:
        for agent in self.agents:
            agent.kill()
        for process in self.others:
            process.kill()
            process.wait()


def losses(lab: Lab) -> Scenario:
    """A machine hangs, and another one is lost."""
    _, n2, n3 = agents = [lab.agent("losses", name) for name in ("n1", "n2", "n3")]
    for agent in agents:
        agent.start("--bootstrap-expect=3", *(f"--seed={other.peers}" for other in agents))
    yield HEALTHY
    n3.signal(signal.SIGSTOP)
    yield {"QuorateAgentDown", "QuorateQuorumAtRisk"}
    n2.kill()
    yield {"QuorateAgentDown", "QuorateNoQuorum"}


def services(lab: Lab) -> Scenario:
    """A service fails, is removed, and fails again, while a task and a promoted instance run."""
    agent = lab.agent("services")
    agent.start("--bootstrap-expect=1")
    yield HEALTHY
    task, bad = lab.folder / "task.toml", lab.folder / "bad.toml"
    task.write_text('[services]\ntask = { command = ["sleep", "1000"], task = true, start_timeout = "1h" }')
    bad.write_text('[services]\nbad = { command = ["false"] }')
    replicated = lab.folder / "replicated.toml"
    role = '{ promote = ["true"], demote = ["true"], score = ["echo", "1"] }'
    replicated.write_text(f'[services.db]\ncommand = ["sleep", "1000"]\npromoted = {role}')
    agent.run("service", "apply", replicated, "--yes", "--wait")
    agent.run("service", "apply", task, "--yes")
    agent.run("service", "apply", bad, "--yes")
    yield {"QuorateServiceNotReady"}
    agent.run("service", "remove", "bad", "--yes")
    yield HEALTHY
    agent.run("service", "apply", bad, "--yes")
    yield {"QuorateServiceNotReady"}


def fencing(lab: Lab) -> Scenario:
    """A fence device is broken, and then its node hangs."""
    n1, _, n3 = agents = [lab.agent("fencing", name) for name in ("n1", "n2", "n3")]
    for agent in agents:
        agent.start("--bootstrap-expect=3", *(f"--seed={other.peers}" for other in agents))
    yield HEALTHY
    device, service = lab.folder / "device.toml", lab.folder / "storage.toml"
    device.write_text('fencing.pdu = { agent = "/bin/false", nodes = ["n3"] }')
    service.write_text('services.fs = { command = ["sleep", "1000"], fencing = "required", placement.preferred = ["n3"] }')
    n1.run("fence", "apply", device, "--yes")
    n1.run("service", "apply", service, "--yes", "--wait")
    yield {"QuorateFencingProblem"}
    n3.signal(signal.SIGSTOP)
    loss = {"QuorateServiceNotReady", "QuorateAgentDown", "QuorateQuorumAtRisk"}
    yield {"QuorateFencingProblem", "QuorateNodeUnfenced", *loss}


def stop(lab: Lab) -> Scenario:
    """A resource cannot be stopped for a while."""
    resource, busy, service = lab.folder / "resource.d/lab/Busy", lab.folder / "busy", lab.folder / "busy.toml"
    resource.parent.mkdir(parents=True)
    resource.write_text(f'#!/bin/sh\n[ "$1" != stop ] || [ ! -e "{busy}" ]\n')
    resource.chmod(0o755)
    agent = lab.agent("stop")
    agent.start("--bootstrap-expect=1", launcher=("env", f"OCF_ROOT={lab.folder}"))
    yield HEALTHY
    service.write_text('services.busy = { ocf.agent = "lab:Busy", stop_timeout = "1s" }')
    agent.run("service", "apply", service, "--yes", "--wait")
    busy.touch()
    agent.run("service", "stop", "busy")
    yield {"QuorateStopFailed"}
    busy.unlink()
    yield HEALTHY


def blackout(lab: Lab) -> Scenario:
    """All agents of a cluster are lost."""
    agent = lab.agent("blackout")
    agent.start("--bootstrap-expect=1")
    yield HEALTHY
    agent.kill()
    yield {"QuorateAgentDown", "QuorateNoQuorum"}


def alone(lab: Lab) -> Scenario:
    """A node finds no other one."""
    lab.agent("alone").start("--bootstrap-expect=1")
    lab.agent("alone", "n2").start()
    yield {"QuorateNodeWithoutQuorum"}


def networks(lab: Lab) -> Scenario:
    """Two nodes have two networks, and one network fails."""
    agents = [lab.agent("networks", name) for name in ("n1", "n2")]
    cables = [Cable() for _ in agents]
    seeds = [f"--seed={agent.peers}" for agent in agents]
    for agent, cable in zip(agents, cables, strict=True):
        listen = [f"--peer-listen=front={agent.peers}", f"--peer-listen=back={cable.end}"]
        agent.start("--bootstrap-expect=2", *seeds, *listen, f"--peer-advertise=back={cable.address}")
    yield HEALTHY
    for cable in cables:
        cable.cut()
    yield {"QuorateNetworkFailing"}


def disk(lab: Lab) -> Scenario:
    """A disk becomes slow, and then breaks."""
    agent = lab.agent("disk")
    agent.start("--bootstrap-expect=1")
    yield HEALTHY
    agent.files.with_suffix(".slow").touch()
    for number in range(5):
        agent.run("value", "put", "x", str(number))
    yield {"QuorateDiskSlow"}
    agent.files.with_suffix(".broken").touch()
    lab.run(*agent.command("value", "put", "x", "y"))
    yield {"QuorateDiskSlow", "QuorateDiskFailing"}


def certificate(lab: Lab) -> Scenario:
    """The renewal of a certificate fails: a month before it expires, and a day before."""
    certificate, key = lab.folder / "certificate.pem", lab.folder / "key.pem"

    def renew(days: int) -> None:
        command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc -subj /CN=n1 -days {days}"
        subprocess.run([*command.split(), "-out", certificate, "-keyout", key], check=True, capture_output=True)

    renew(30)
    lab.agent("certificate").start("--bootstrap-expect=1", f"--api-tls-certificate={certificate}", f"--api-tls-key={key}")
    yield HEALTHY
    certificate.write_text("")
    yield {"QuorateCertificateProblem"}
    renew(1)
    yield HEALTHY
    certificate.write_text("")
    yield {"QuorateCertificateProblem", "QuorateCertificateExpiring"}


def files(lab: Lab) -> Scenario:
    """An agent may open few files."""
    lab.agent("files").start("--bootstrap-expect=1", launcher=("prlimit", "--nofile=512"))
    yield {"QuorateAgentProblem"}


def limits(lab: Lab) -> Scenario:
    """Clients reach a limit of sessions, and then one of connections."""
    agent = lab.agent("limits")
    agent.start("--bootstrap-expect=1", "--max-sessions=1", "--max-client-sessions=1", "--max-connections=8")
    yield HEALTHY
    lab.run(*agent.command("lock", "x"))
    yield {"QuorateLimitNear"}
    host, _, port = agent.api.partition(":")
    connections = [socket.create_connection((host, int(port))) for _ in range(9)]
    # Browsers are refused by a name that is not the agent's.
    with contextlib.suppress(urllib.error.HTTPError):
        urllib.request.urlopen(urllib.request.Request(f"http://{agent.http}/", headers={"Host": "other"}))
    yield {"QuorateLimitNear", "QuorateConnectionsFull"}
    for connection in connections:
        connection.close()


SCENARIOS: list[Callable[[Lab], Scenario]] = [
    losses, services, fencing, stop, blackout, alone, networks, disk, certificate, files, limits,
]
