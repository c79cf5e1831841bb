"""The scenarios. Each one begins with the cluster that the one before has left."""

from __future__ import annotations

import json
import re
import signal
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path

import proxy
from control_plane import CORE, Object, call, items
from guide import Guide, shell
from kubelet import Kubelet, Pod
from lab import FOLDER, Failure, expect, spawn, until
from writer import Writer


class Cluster:
    """The Quorate cluster in Kubernetes."""

    def __init__(self, programs: Path, kubelet: Kubelet) -> None:
        self.programs = programs
        self.kubelet = kubelet
        self.guide = Guide()

    @cached_property
    def writer(self) -> Writer:
        """The client, which writes through the service from its first use on."""
        return Writer(self.programs, proxy.serve("quorate", "api"))

    def pods(self) -> dict[str, Pod]:
        """Returns the pods that run, by name."""
        uids = (pod["metadata"]["uid"] for pod in items(f"{CORE}/pods"))
        return {pod.sandbox.name: pod for uid in uids if (pod := self.kubelet.pods.get(uid))}

    def settle(self, count: int) -> dict[str, str]:
        """Waits until exactly this many pods are ready and vote, and none has a problem. Returns their node ids."""
        names = [f"quorate-{ordinal}" for ordinal in range(count)]

        def voters() -> dict[str, str]:
            pods = items(f"{CORE}/pods")
            expect([pod["metadata"]["name"] for pod in pods] == names and all(map(is_ready, pods)), "pods are not ready")
            found = quorate("voters")["voters"]
            expect(sorted(voter["node_name"] for voter in found if voter["present"]) == names, f"voters are {found}")
            expect(len(found) == count, f"voters are {found}")
            quorate("status --check " + " ".join(f"--endpoint={pod['status']['podIP']}:7401" for pod in pods))
            return {voter["node_name"]: voter["node_id"] for voter in found}

        return until(f"{count} healthy voters", voters)

    @contextmanager
    def keeping_quorum(self) -> Iterator[None]:
        """Checks that no pod loses quorum before it is stopped, and that a client keeps its lock."""
        held = FOLDER / "held"
        script = f"touch {held}; while [ -e {held} ]; do sleep 0.2; done"
        holder = spawn("lock", *self.writer.command, "lock", "job", "--", "sh", "-c", script)
        until("the lock", held.exists)
        before = {pod: quorum_losses(pod) for pod in self.kubelet.pods.values()}
        yield
        for pod in self.kubelet.pods.values():
            expect(quorum_losses(pod) == before.get(pod, 0), f"{pod.sandbox.name} at {pod.sandbox.address} lost quorum")
        held.unlink()
        until("the release of the lock", lambda: holder.poll() is not None)
        expect(holder.returncode == 0, f"the holder of the lock exited with {holder.returncode}")


def quorate(arguments: str) -> Object:
    """Runs the CLI in the first pod."""
    output: Object = json.loads(shell(f"kubectl exec quorate-0 -- quorate --output=json {arguments} 2>>../logs/cli"))
    return output


def is_ready(pod: Object) -> bool:
    """Whether a pod is ready, and not being deleted."""
    conditions = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def quorum_losses(pod: Pod) -> int:
    """Returns how often the agent of a pod has lost quorum."""
    metrics = pod.last_metrics or pod.get("http", "/metrics")
    return int(re.findall(r"^quorate_quorum_losses_total (\d+)", metrics, re.MULTILINE)[0])


def expect_refusal(script: str, reason: str) -> None:
    """Runs a command that must fail for this reason."""
    try:
        output = shell(script)
    except Failure as failure:
        expect(reason in str(failure), f"refused for another reason than '{reason}': {failure}")
    else:
        raise Failure(f"{script} was not refused: {output}")


def evict(name: str) -> Object:
    """Evicts a pod, as `kubectl drain` does."""
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    return call("POST", f"{CORE}/pods/{name}/eviction", eviction)


def install(cluster: Cluster) -> None:
    """The manifests are valid, and the pods form a cluster."""
    cluster.guide.play("install")
    cluster.settle(3)
    shell("kubectl apply -k . --validate=strict --dry-run=server")
    # These prove that the API server does check fields and the security level.
    misspelt = "kubectl kustomize . | sed s/maxUnavailable/maxUnavailible/"
    expect_refusal(f"{misspelt} | kubectl apply --validate=strict --dry-run=server -f -", "unknown field")
    expect_refusal("kubectl run plain --image=quorate --dry-run=server", 'violates PodSecurity "restricted')
    proxy.serve("quorate", "api")
    cluster.guide.play("connect")
    cluster.guide.play("backup")
    expect_refusal("kubectl exec quorate-0 -- quorate --endpoint=quorate-1.quorate-peers:7401 backup -", "ACCESS_DENIED")


def roll(cluster: Cluster, block: str) -> None:
    """Plays a block that must replace all pods, each with its own volume."""
    nodes, old = cluster.settle(3), set(cluster.pods().values())
    with cluster.keeping_quorum():
        cluster.guide.play(block)
        expect(cluster.settle(3) == nodes, "a pod has returned as another node")
    expect(old.isdisjoint(cluster.pods().values()), "a pod was not replaced")


def end_bootstrap(cluster: Cluster) -> None:
    """A change of the configuration restarts the pods one by one."""
    roll(cluster, "end_bootstrap")
    expect("bootstrap_expect = 0" in quorate("agent")["config_toml"], "the agent has its old configuration")


def upgrade(cluster: Cluster) -> None:
    """Another image restarts the pods one by one. The same update switches the etcd API on."""
    cluster.guide.play("etcd")
    roll(cluster, "upgrade")
    until("three endpoints of the etcd API", lambda: len(proxy.endpoints("quorate", "etcd")) == 3)
    for address in proxy.endpoints("quorate", "etcd"):
        socket.create_connection(address).close()


def scale(cluster: Cluster) -> None:
    """From three pods to five and back, up again with the old volumes, and down with pods that are killed."""
    with cluster.keeping_quorum():
        cluster.guide.play("scale_up")
        nodes = cluster.settle(5)
        cluster.guide.play("scale_down")
        cluster.settle(3)
        cluster.guide.play("scale_up")
        expect(cluster.settle(5) == nodes, "a pod has not found its old volume")
        for name in ("quorate-3", "quorate-4"):
            cluster.pods()[name].stop_signal = signal.SIGKILL
        cluster.guide.play("scale_down")
        cluster.settle(3)
        cluster.guide.play("delete_volumes")


def drain(cluster: Cluster) -> None:
    """The disruption budget allows one eviction at a time."""
    old = cluster.pods()["quorate-1"]
    with cluster.keeping_quorum():
        until("the first eviction", lambda: evict("quorate-1"))
        try:
            evict("quorate-2")
        except Failure as failure:
            expect("disruption budget" in str(failure), str(failure))
        else:
            raise Failure("two pods were evicted at once")
        until("a new pod", lambda: cluster.pods().get("quorate-1", old) is not old)
        cluster.settle(3)


def lose_volume(cluster: Cluster) -> None:
    """A pod with an empty volume joins as a new node, and gets the vote of the old one."""
    nodes = cluster.settle(3)
    with cluster.keeping_quorum():
        cluster.guide.play("lose_volume")
        changed = [name for name, node in cluster.settle(3).items() if node != nodes[name]]
    expect(changed == ["quorate-1"], f"the new nodes are {changed}")


def delete_all_pods(cluster: Cluster) -> None:
    """The pods find each other although every address that they know is silent."""
    nodes = cluster.settle(3)
    # A new pod must not meet an old one that is still leaving.
    cluster.kubelet.pending = set(nodes)
    shell("kubectl delete pods --all")
    cluster.kubelet.pending.remove("quorate-0")
    first = until("the first pod", lambda: cluster.pods().get("quorate-0"))
    until("its readiness probe", lambda: first.is_ready is not None)
    expect(not first.is_ready, "a pod is ready without quorum")
    cluster.kubelet.pending.clear()
    expect(cluster.settle(3) == nodes, "a pod has returned as another node")


SCENARIOS = [end_bootstrap, scale, drain, lose_volume, upgrade, delete_all_pods]
