"""etcdctl: its commands for keys, leases, locks, elections and members."""

from __future__ import annotations

import base64
import re
import signal

from agents import Cluster
from lab import Failure, Lab, Process, expect, expect_in


def test(lab: Lab) -> None:
    """All commands work, and those that keep running survive the death of each agent."""
    cluster = Cluster(lab)
    for step in (keys, transactions, history, leases, members, administration, streams):
        step(cluster)


def test_tls(lab: Lab) -> None:
    """Over TLS, an access key as password gives the rights of its account, at every agent."""
    cluster = Cluster(lab, "files")
    cluster.put("/service/a", "1")
    for words in (["get", "/secret/a"], ["put", "/secret/a", "1"], ["del", "/secret/a"], ["get", "--prefix", "/se"]):
        expect_in(" ".join(words), refusal(cluster, cluster.command(*words)), "etcdserver: permission denied")
    hidden = 'value("/service/a") = "1"\n\nput /service/a 2\nput /secret/a 2\n\n\n'
    expect_in("a transaction", refusal(cluster, cluster.command("txn"), hidden), "etcdserver: permission denied")
    wrong = cluster.command("get", "/service/a", "--password=wrong")
    expect_in("a wrong password", refusal(cluster, wrong), "etcdserver: authentication failed")
    as_user = ["etcdctl", f"--endpoints={cluster.urls[0]}", f"--cacert={cluster.ca}", "--command-timeout=20s"]
    expect_in("no password", refusal(cluster, [*as_user, "get", "/service/a"]), "etcdserver: permission denied")
    expect("the value after the refusals", cluster.get("/service/a"), "1")
    streams(cluster)


def refusal(cluster: Cluster, command: list[str], stdin: str = "") -> str:
    """Returns the error of a command that must fail."""
    result = cluster.lab.attempt(*command, stdin=stdin)
    if result.returncode == 0:
        raise Failure(f"{' '.join(command)} succeeded: {result.stdout}")
    return result.stderr


def keys(cluster: Cluster) -> None:
    """Keys that are written at one agent can be read, listed and deleted at the others."""
    n1, n2, n3 = cluster.agents
    for name in "cab":
        expect("put", cluster.etcdctl("put", f"/keys/{name}", name.upper(), at=n1), "OK")
    expect("get", cluster.etcdctl("get", "/keys/a", at=n2).split(), ["/keys/a", "A"])
    expect("a prefix", cluster.get("/keys/", "--prefix").split(), ["A", "B", "C"])
    expect("a range", cluster.get("/keys/a", "/keys/c").split(), ["A", "B"])
    expect("an order", cluster.get("/keys/", "--prefix", "--sort-by=CREATE", "--order=DESCEND").split(), ["B", "A", "C"])
    page = cluster.query("get", "/keys/", "--prefix", "--limit=2")
    expect("a page", (len(page["kvs"]), page["more"], page["count"]), (2, True, 3))
    expect("the previous value", cluster.etcdctl("put", "/keys/a", "new", "--prev-kv").split(), ["OK", "/keys/a", "A"])
    expect("the version", cluster.query("get", "/keys/a")["kvs"][0]["version"], 2)
    expect("del", cluster.etcdctl("del", "/keys/", "--prefix", at=n3), "3")
    expect("deleted keys", cluster.get("/keys/", "--prefix"), "")


def transactions(cluster: Cluster) -> None:
    """A transaction takes the branch that its comparisons choose, and reads its own writes."""
    cluster.put("/txn/a", "1")
    script = 'value("/txn/a") = "1"\ncreate("/txn/b") = "0"\n\nput /txn/b 2\ndel /txn/a\nget /txn/b\n\nget /txn/b\n\n'
    expect("the first run", cluster.etcdctl("txn", stdin=script).split(), ["SUCCESS", "OK", "1", "/txn/b", "2"])
    expect("the second run", cluster.etcdctl("txn", stdin=script).split(), ["FAILURE", "/txn/b", "2"])


def history(cluster: Cluster) -> None:
    """Old revisions can be read and watched until they are compacted."""
    first, second = (cluster.query("put", "/history", value)["header"]["revision"] for value in ("old", "new"))
    expect("an old revision", cluster.get("/history", f"--rev={first}"), "old")
    watch = cluster.lab.start("watch-history", *cluster.command("watch", "/history", f"--rev={first}"))
    cluster.lab.until_equal("old events", lambda: results(watch), ["PUT", "/history", "old", "PUT", "/history", "new"])
    watch.stop()
    expect("compaction", cluster.etcdctl("compaction", str(second)), f"compacted revision {second}")
    for verb in ("get", "watch"):
        error = refusal(cluster, cluster.command(verb, "/history", f"--rev={first}"))
        expect_in(f"{verb} after compaction", error, "required revision has been compacted")
    expect("the oldest revision", cluster.get("/history", f"--rev={second}"), "new")


def leases(cluster: Cluster) -> None:
    """Keys go when their lease is revoked or expires."""
    lease = cluster.grant(600)
    cluster.put("/lease/revoked", "1", f"--lease={lease}")
    expect_in("lease list", cluster.etcdctl("lease", "list"), lease)
    expect_in("keep-alive", cluster.etcdctl("lease", "keep-alive", "--once", lease), "keepalived with TTL(600)")
    expect_in("timetolive", cluster.etcdctl("lease", "timetolive", "--keys", lease), "attached keys([/lease/revoked])")
    cluster.etcdctl("lease", "revoke", lease)
    expect("the key of a revoked lease", cluster.get("/lease/revoked"), "")
    error = refusal(cluster, cluster.command("put", "/lease/late", "1", f"--lease={lease}"))
    expect_in("a revoked lease", error, "requested lease not found")
    cluster.lab.until("a short lease", lambda: cluster.etcdctl("put", "/lease/short", "1", f"--lease={cluster.grant(2)}"))
    cluster.lab.until_equal("the key of an expired lease", lambda: cluster.get("/lease/short"), "")


def members(cluster: Cluster) -> None:
    """The agents appear as members, with the addresses of their listeners and the right leader."""
    listed = cluster.query("member", "list")["members"]
    wanted = {agent.name: [agent.url] for agent in cluster.agents}
    expect("member list", {member["name"]: member.get("clientURLs") for member in listed}, wanted)
    ids = {member["name"]: member["ID"] for member in listed}
    expect("the number of member IDs", len(set(ids.values())), 3)
    statuses = {row["Endpoint"]: row["Status"] for row in cluster.query("endpoint", "status", "--cluster")}
    leader = ids[cluster.leader().name]
    for agent in cluster.agents:
        status = statuses[agent.url]
        found = status["header"]["member_id"], status["leader"], status["version"]
        expect(f"the status of {agent.name}", found, (ids[agent.name], leader, "3.6.0"))
    health = {row["endpoint"]: row["health"] for row in cluster.query("endpoint", "health", "--cluster")}
    expect("endpoint health", health, dict.fromkeys(cluster.urls, True))


def administration(cluster: Cluster) -> None:
    """The administration of etcd is refused with the command of quorate that replaces it."""
    agent = cluster.agents[0]
    for words in (["snapshot", "save", "snapshot.db"], ["member", "add", "n4", f"--peer-urls=http://{agent.peers}"]):
        error = refusal(cluster, cluster.command(*words, at=agent))
        pointer = re.search(r"code = Unimplemented desc = .*\bquorate ([a-z]+)", error)
        if pointer is None:
            raise Failure(f"{' '.join(words)}: expected Unimplemented and a command of quorate in {error!r}")
        agent.quorate(pointer[1], "--help")


def streams(cluster: Cluster) -> None:
    """A watch misses nothing, and a lease, a lock and an election keep their holders, while each agent is killed."""
    lab = cluster.lab
    revision = cluster.query("get", "/service/none")["header"]["revision"]
    watch = lab.start("watch", *cluster.command("watch", "--prefix", "/service/watched/", f"--rev={revision + 1}"))
    lease = cluster.grant(20)
    keeper = lab.start("keep-alive", *cluster.command("lease", "keep-alive", lease))
    cluster.put("/service/leased", "alive", f"--lease={lease}")
    queues = [Queue(cluster, "lock"), Queue(cluster, "elect")]
    for victim in cluster.kill_each():
        cluster.put(f"/service/watched/{victim.name}", "dead")
        lab.until_equal("the last event", lambda: results(watch)[-2:], [f"/service/watched/{victim.name}", "dead"])
    renewals = len(results(keeper))
    lab.until("a renewal of the lease", lambda: len(results(keeper)) > renewals)
    expect("the leased key", cluster.get("/service/leased"), "alive")
    # A repeated write can have two events. The versions of the keys say how many there must be.
    written = cluster.query("get", "--prefix", "/service/watched/", "--sort-by=CREATE")["kvs"]
    events = [("PUT", base64.b64decode(kv["key"]).decode(), "dead") for kv in written for _ in range(kv["version"])]
    lab.until_equal("the events", lambda: results(watch), [line for event in events for line in event])
    for queue in queues:
        queue.hand_over()


def results(process: Process) -> list[str]:
    """Returns the lines that etcdctl has printed, without the log of its client library."""
    return [line for line in process.output().splitlines() if not line.startswith('{"level"')]


class Queue:
    """Two runs of `etcdctl lock` or `etcdctl elect`: one holds, and one waits."""

    def __init__(self, cluster: Cluster, verb: str) -> None:
        self.lab = cluster.lab
        self.name = f"/service/{verb}"
        command = cluster.command(verb, self.name, *(["proposal"] if verb == "elect" else ["--ttl=60"]))
        self.holder = self.lab.start(f"{verb}-holder", *command)
        self.lab.until(f"a holder of {self.name}", lambda: self.holds(self.holder))
        self.waiter = self.lab.start(f"{verb}-waiter", *command)
        self.lab.until_equal(f"the queue of {self.name}", lambda: cluster.query("get", "--prefix", self.name)["count"], 2)

    def holds(self, process: Process) -> bool:
        """Tells whether it has printed its key, as a holder does."""
        return any(line.startswith(f"{self.name}/") for line in results(process))

    def hand_over(self) -> None:
        """The waiter follows when the holder ends, and not before."""
        expect(f"a second holder of {self.name}", self.holds(self.waiter), False)
        self.holder.stop(signal.SIGINT)
        expect(f"the exit code of {self.holder.log.stem}", self.holder.popen.returncode, 0)
        self.lab.until(f"the next holder of {self.name}", lambda: self.holds(self.waiter))
