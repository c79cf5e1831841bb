"""Patroni: PostgreSQL with its leader key and configuration in Quorate, over the JSON gateway."""

from __future__ import annotations

import contextlib
import json
import os
import pwd
import re
import signal
import time
from pathlib import Path
from typing import Any

from agents import Cluster
from lab import LIMIT, TOOLS, Failure, Lab, expect, fetch, free_port

# Patroni's defaults, except for a faster loop.
SETTINGS = {"ttl": 30, "retry_timeout": 10, "loop_wait": 1, "synchronous_mode": True}
LEADER_KEY = "/service/db/leader"


def test(lab: Lab) -> None:
    """The primary stays while each agent is killed. When it dies itself, the replica takes over with all rows."""
    cluster = Cluster(lab)
    cluster.leader().quorate("access", "grant", "os:nobody", "see", "use")
    primary = Node(cluster, "pg1")
    primary.wait_until_primary()
    replica = Node(cluster, "pg2")
    lab.until_equal("a synchronous replica", lambda: fetch(f"{replica.url}/synchronous")[0], 200)
    before = primary.tenure()
    survive_kills(cluster, primary, replica)

    # Once a lease that is younger than the last kill has expired, Patroni's lease can only exist by a renewal.
    cluster.put("/clock", "running", f"--lease={cluster.grant(SETTINGS['ttl'])}")
    lab.until_equal("the end of one TTL", lambda: cluster.get("/clock"), "")
    primary.expect_tenure(before)

    lab.until_equal("the replication", lambda: primary.sql("SELECT sync_state FROM pg_stat_replication"), "sync")
    primary.sql("INSERT INTO facts VALUES ('confirmed')")
    primary.kill()
    replica.wait_until_primary()
    expect("the leader key", cluster.get(LEADER_KEY), replica.name)
    replica.sql("INSERT INTO facts VALUES ('promoted')")
    rows = replica.sql("SELECT * FROM facts ORDER BY 1").split()
    expect("the rows", rows, ["confirmed", "n1", "n2", "n3", "promoted"])


def test_tls(lab: Lab) -> None:
    """Over TLS and with an access key as password, the primary stays while each agent is killed."""
    stay_primary(Cluster(lab, "files"))


def test_certificate(lab: Lab) -> None:
    """The same with the cluster's own CA, and one file as CA, certificate and key."""
    stay_primary(Cluster(lab, "cluster"))


def stay_primary(cluster: Cluster) -> None:
    """A single Patroni becomes the primary, and stays it while each agent is killed."""
    primary = Node(cluster, "pg1")
    primary.wait_until_primary()
    before = primary.tenure()
    survive_kills(cluster, primary, primary)
    primary.expect_tenure(before)


def survive_kills(cluster: Cluster, primary: Node, observer: Node) -> None:
    """While each agent is dead, a new setting reaches PostgreSQL through the cluster, and the primary takes a row."""
    primary.sql("CREATE TABLE facts (name text)")
    for megabytes, victim in enumerate(cluster.kill_each(), 11):
        primary.configure("work_mem", f"{megabytes}MB")
        for node in {primary, observer}:
            node.wait_for_setting("work_mem", f"{megabytes}MB")
        primary.sql(f"INSERT INTO facts VALUES ('{victim.name}')")


class Node:
    """One Patroni with its PostgreSQL."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster = cluster
        self.lab = cluster.lab
        self.name = name
        self.folder = self.lab.folder / name
        self.port = free_port()
        self.api = f"127.0.0.1:{free_port()}"
        self.url = f"http://{self.api}"
        self.bin = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3])).parent
        self.folder.mkdir()
        (self.folder / "patroni.yaml").write_text(json.dumps(self.configuration(), indent=2))
        self.lab.callback(self.end_postgres)
        command = [*self.launcher(), str(TOOLS / "patroni/bin/patroni"), "patroni.yaml"]
        self.process = self.lab.start(name, *command, folder=self.folder)

    def configuration(self) -> dict[str, Any]:
        """Returns the content of Patroni's file."""
        etcd: dict[str, Any] = {"hosts": [agent.etcd for agent in self.cluster.agents]}
        if self.cluster.key:
            etcd |= {"protocol": "https", "cacert": str(self.cluster.ca), "username": "any", "password": self.cluster.key}
        if self.cluster.authority == "cluster":
            file = self.cluster.admit("patroni", "see,use")
            self.cluster.protect("etcd/service", "patroni", "see")
            etcd |= {"protocol": "https"} | dict.fromkeys(("cacert", "cert", "key"), str(file))
        return {
            "scope": "db",
            "name": self.name,
            "etcd3": etcd,
            "restapi": {"listen": self.api, "connect_address": self.api},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": SETTINGS, "initdb": ["no-sync", "no-locale", {"encoding": "UTF8"}, {"auth": "trust"}]},
            "postgresql": {
                "listen": f"127.0.0.1:{self.port}",
                "connect_address": f"127.0.0.1:{self.port}",
                "bin_dir": str(self.bin),
                "data_dir": str(self.folder / "data"),
                "pgpass": str(self.folder / "pgpass"),
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "parameters": {"unix_socket_directories": "", "shared_buffers": "16MB", "fsync": "off"},
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
            },
        }

    def launcher(self) -> list[str]:
        """Returns a command that runs a command as another user than root, whom PostgreSQL refuses."""
        if os.geteuid() != 0:
            return []
        user = pwd.getpwnam("nobody")
        self.lab.folder.chmod(0o711)
        os.chown(self.folder, user.pw_uid, user.pw_gid)
        # Python and the checkout may lie in the home of root.
        reading = ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]
        return ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups", *reading]

    def sql(self, statement: str) -> str:
        """Runs a statement, and returns its rows."""
        target = f"host=127.0.0.1 port={self.port} user=postgres"
        return self.lab.run(self.bin / "psql", "--no-psqlrc", "--no-align", "--tuples-only", "-c", statement, target)

    def wait_until_primary(self) -> None:
        """Waits until it has the leader key and takes writes."""
        self.lab.until_equal(f"{self.name} as primary", lambda: fetch(f"{self.url}/primary")[0], 200)
        self.lab.until_equal("the end of recovery", lambda: self.sql("SELECT pg_is_in_recovery()"), "f")

    def configure(self, parameter: str, value: str) -> None:
        """Has Patroni store a parameter for all nodes."""
        change = {"postgresql": {"parameters": {parameter: value}}}
        self.lab.until_equal("a change of the configuration", lambda: fetch(f"{self.url}/config", "PATCH", change)[0], 200)

    def wait_for_setting(self, parameter: str, value: str) -> None:
        """Waits until PostgreSQL uses this value."""
        self.lab.until_equal(f"{parameter} on {self.name}", lambda: self.sql(f"SHOW {parameter}"), value)

    def tenure(self) -> tuple[object, ...]:
        """Returns facts that a demotion or the loss of the leader key would change."""
        (key,) = self.cluster.query("get", LEADER_KEY)["kvs"]
        started = self.sql("SELECT pg_postmaster_start_time(), pg_is_in_recovery()")
        return key["value"], key["create_revision"], key["lease"], started

    def expect_tenure(self, before: tuple[object, ...]) -> None:
        """Fails if it has not been the primary all the time."""
        expect(f"demotions of {self.name}", re.findall(r"(?im)^.*demot.*$", self.process.output()), [])
        expect("the leader key and the start of PostgreSQL", self.tenure(), before)

    def kill(self) -> None:
        """Ends Patroni and PostgreSQL at once, so that the leader key stays until its lease expires."""
        self.lab.note(f"kill {self.name}")
        self.process.stop()
        self.end_postgres()

    def end_postgres(self) -> None:
        """Ends PostgreSQL, which leaves Patroni's process group. SIGQUIT is a crash that frees the shared memory."""
        end = time.monotonic() + LIMIT
        while processes := self.postgres_processes():
            if time.monotonic() > end:
                raise Failure(f"the processes {processes} of {self.name} do not end")
            for process in processes:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGQUIT)
            time.sleep(0.1)

    def postgres_processes(self) -> list[int]:
        """Finds them by their program and folder, because a server that is starting has no PID file yet."""
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                program, folder = (process / "exe").readlink(), (process / "cwd").readlink()
                if program.parent == self.bin.resolve() and folder.is_relative_to(self.folder.resolve()):
                    found.append(int(process.name))
        return found
