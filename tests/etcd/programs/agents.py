"""A cluster of three real agents with etcd listeners."""

from __future__ import annotations

import json
import os
import secrets
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Literal

from lab import Lab, Process, expect, free_port

NAMES = ["n1", "n2", "n3"]
# The user of the agents would have every right without an account.
RULES = f"""
accounts.tester = {{ shows = ["os:{os.getuid()}"], may = [] }}
accounts.client.may = ["see", "use"]
accounts.other.may = ["see", "use"]
spaces."etcd/service".owner = "client"
spaces."etcd/secret".owner = "other"
"""


def certificate(lab: Lab, name: str, purpose: str) -> tuple[Path, Path]:
    """Makes a certificate for loopback and its key. The first call makes the authority, ca.pem."""
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-noenc"]
    if not (lab.folder / "ca.pem").exists():
        lab.run(*new, "-subj", "/CN=ca", "-keyout", "ca.key", "-out", "ca.pem", "-addext", "keyUsage=keyCertSign")
    files = lab.folder / f"{name}.pem", lab.folder / f"{name}.key"
    new += ["-CA", "ca.pem", "-CAkey", "ca.key", "-subj", f"/CN={name}"]
    for extension in ("basicConstraints=CA:FALSE", "subjectAltName=IP:127.0.0.1", f"extendedKeyUsage={purpose}"):
        new += ["-addext", extension]
    lab.run(*new, "-out", files[0], "-keyout", files[1])
    return files


class Agent:
    """The agent of one node."""

    def __init__(self, lab: Lab, name: str, scheme: str) -> None:
        self.lab = lab
        self.name = name
        self.api, self.peers, self.etcd = (f"127.0.0.1:{free_port()}" for _ in range(3))
        self.url = f"{scheme}://{self.etcd}"
        self.process: Process | None = None

    def start(self, flags: list[str]) -> None:
        """Starts it with its data from before."""
        own = [f"--node-name={self.name}", f"--data-dir={self.lab.folder / self.name}", "--http-listen=off"]
        own += [f"--api-listen={self.api}", f"--peer-listen={self.peers}", f"--etcd-listen={self.etcd}"]
        self.process = self.lab.start(self.name, self.lab.programs / "quorated", *own, *flags)

    def kill(self) -> None:
        """Ends it with SIGKILL."""
        if self.process is not None:
            self.lab.note(f"kill {self.name}")
            self.process.stop()
            self.process = None

    def quorate(self, *words: str, stdin: str = "") -> str:
        """Runs a command of `quorate` with all rights."""
        return self.lab.run(self.lab.programs / "quorate", f"--endpoint=unix:{self.name}/api.sock", *words, stdin=stdin)

    def voters(self, state: str) -> list[str]:
        """Returns the names of the voters that it sees as "present" or as "leader"."""
        return [voter["node_name"] for voter in json.loads(self.quorate("voters", "-o", "json"))["voters"] if voter[state]]


class Cluster:
    """Three voters.

    With the authority "files", they speak TLS and have RULES, and `key` belongs to the account `client`.
    With "cluster", they have their own CA, and `admit` makes the files of clients.
    """

    def __init__(self, lab: Lab, authority: Literal["files", "cluster"] | None = None) -> None:
        self.lab = lab
        self.authority = authority
        self.agents = [Agent(lab, name, "https" if authority else "http") for name in NAMES]
        self.urls = [agent.url for agent in self.agents]
        self.ca = lab.folder / "ca.pem"
        self.own_ca = lab.folder / "own-ca.pem"
        self.key = ""
        self.client_flags: list[str] = []
        self.flags = ["--bootstrap-expect=3", *(f"--seed={agent.peers}" for agent in self.agents)]
        if authority == "files":
            public, private = certificate(lab, "agent", "serverAuth")
            self.flags += [f"--api-tls-certificate={public}", f"--api-tls-key={private}"]
            self.client_flags.append(f"--cacert={self.ca}")
        elif authority == "cluster":
            self.start_with_own_ca()
        self.start()
        if authority == "files":
            self.apply_rules()

    def start_with_own_ca(self) -> None:
        """Starts the agents with a secret, and gives etcdctl the file of the account `client`."""
        (self.lab.folder / "secret").touch(0o600)
        (self.lab.folder / "secret").write_text(secrets.token_hex(32))
        self.flags += ["--peer-tls-authority=cluster", "--peer-tls-secret-file=secret", "--api-tls-authority=cluster"]
        for agent in self.agents:
            agent.start(self.flags)
        file = self.admit("client", "see,use")
        # etcd's own library refuses a CA file that has a private key.
        self.own_ca.write_text(self.agents[0].quorate("node", "ca") + "\n")
        self.client_flags += [f"--cacert={self.own_ca}", f"--cert={file}", f"--key={file}"]

    def admit(self, account: str, rights: str) -> Path:
        """Makes an account, and returns its file, which serves as CA, certificate and key."""
        file = self.lab.folder / f"{account}.credential"
        words = ["access", "certificate", "create", account, str(file), f"--may={rights}", "--force"]
        self.lab.until(f"a certificate for {account}", lambda: self.agents[0].quorate(*words))
        return file

    def protect(self, path: str, owner: str, others: str) -> None:
        """Makes a space."""
        self.leader().quorate("access", "space", "set", path, f"--owner={owner}", f"--others={others}")

    def start(self) -> None:
        """Starts the agents that do not run, and waits until all three vote and serve."""
        for agent in self.agents:
            if agent.process is None:
                agent.start(self.flags)
        for agent in self.agents:
            self.wait_for(agent)

    def wait_for(self, agent: Agent) -> None:
        """Waits until the agent knows three voters and answers a linearizable read."""
        self.lab.until_equal(f"the voters at {agent.name}", lambda: sorted(agent.voters("present")), NAMES)
        self.lab.until(f"a read at {agent.name}", lambda: self.query("get", "/service/none", at=agent))

    def apply_rules(self) -> None:
        """Applies RULES, and waits until all agents know the key."""
        leader = self.leader()
        leader.quorate("access", "apply", "--yes", "-", stdin=RULES)
        self.key = leader.quorate("access", "key", "create", "client")
        leader.quorate("access", "confirm")
        self.client_flags += ["--user=anybody", f"--password={self.key}"]
        self.start()

    def leader(self) -> Agent:
        """Returns the leader, once all running agents name the same one."""
        running = {agent.name: agent for agent in self.agents if agent.process is not None}

        def agreed() -> Agent | None:
            names = {name for agent in running.values() for name in agent.voters("leader")}
            expect("the number of leaders", len(names), 1)
            return running.get(names.pop())

        return self.lab.until("a leader", agreed)

    def kill_each(self) -> Iterator[Agent]:
        """Kills each agent once, the leader first, and yields it while it is dead. The last one stays dead.

        Clients choose an agent for each stream by themselves, so only this is sure to hit the one that they use.
        """
        remaining = list(self.agents)
        while remaining:
            self.start()
            leader = self.leader()
            victim = leader if leader in remaining else remaining[0]
            remaining.remove(victim)
            victim.kill()
            yield victim
            self.lab.check_processes()

    def command(self, *words: str, at: Agent | None = None) -> list[str]:
        """Returns a command of etcdctl for one agent, or else for all, dead or alive."""
        endpoints = at.url if at else ",".join(self.urls)
        limits = ["--dial-timeout=20s", "--command-timeout=20s"]
        return ["etcdctl", f"--endpoints={endpoints}", *limits, *self.client_flags, *words]

    def etcdctl(self, *words: str, at: Agent | None = None, stdin: str = "") -> str:
        """Runs etcdctl, and returns its output."""
        return self.lab.run(*self.command(*words, at=at), stdin=stdin)

    def query(self, *words: str, at: Agent | None = None) -> Any:
        """Runs etcdctl, and returns its output as JSON."""
        return json.loads(self.etcdctl("--write-out=json", *words, at=at))

    def get(self, key: str, *flags: str) -> str:
        """Returns the value of a key; it is empty if the key does not exist."""
        return self.etcdctl("get", "--print-value-only", key, *flags)

    def put(self, key: str, value: str, *flags: str) -> None:
        """Writes a key. A write during an election can have an unknown outcome, as with etcd, so it is repeated."""
        self.lab.until(f"a write of {key}", lambda: self.etcdctl("put", key, value, *flags))

    def grant(self, seconds: int) -> str:
        """Returns the ID of a new lease, as etcdctl takes it."""
        return f"{self.lab.until('a lease', lambda: self.query('lease', 'grant', str(seconds)))['ID']:016x}"
