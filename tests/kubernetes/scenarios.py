"""The scenarios. Each one begins with the cluster that the one before has left."""

from __future__ import annotations

import base64
import json
import re
import shlex
import signal
import socket
import ssl
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import cached_property
from http.client import HTTPSConnection
from pathlib import Path

import proxy
from control_plane import CORE, Object, call, items
from guide import Guide, shell
from kubelet import Kubelet, Pod
from lab import FOLDER, Failure, expect, run, spawn, until
from writer import Writer

SERVICE = "quorate.quorate.svc"
CREDENTIAL = FOLDER / "app.pem"
FORMING_SECONDS = 10
"""Time in which pods that may form a cluster have done so."""


class Cluster:
    """The Quorate cluster in Kubernetes."""

    def __init__(self, programs: Path, kubelet: Kubelet) -> None:
        self.programs = programs
        self.kubelet = kubelet
        self.guide = Guide()

    @cached_property
    def writer(self) -> Writer:
        """The client, which writes through the service from its first use on."""
        return Writer(self.client(proxy.serve("quorate", "api")))

    def client(self, *endpoints: str, name: str = SERVICE) -> list[str]:
        """Returns the CLI with the credential. It expects this name in the certificates of the agents."""
        tls = [f"--tls-{part}={CREDENTIAL}" for part in ("ca", "certificate", "key")]
        return [str(self.programs / "quorate"), f"--endpoint={','.join(endpoints)}", f"--tls-server-name={name}", *tls]

    def create_credential(self) -> Path:
        """Creates or renews the Secret of the client, and returns a copy of its file."""
        self.guide.play("credential")
        new = CREDENTIAL.with_suffix(".new")
        new.write_bytes(base64.b64decode(call("GET", f"{CORE}/secrets/app-quorate")["data"]["app.pem"]))
        return new.replace(CREDENTIAL)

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
            for name in names:
                quorate("status --check", name)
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


def quorate(arguments: str, pod: str = "quorate-0") -> Object:
    """Runs the CLI in a pod."""
    output: Object = json.loads(shell(f"kubectl exec {pod} -- quorate --output=json {arguments} 2>>../logs/cli"))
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


def run_client(*variables: str) -> str:
    """Runs the example of a client, with these changes of `kubectl set env`. Returns its output and its exit code."""
    log = FOLDER / "logs/app"
    log.write_text("")
    changed = f"kubectl set env --local -o yaml -f client-example.yaml {' '.join(variables)}"
    shell(f"{changed if variables else 'cat client-example.yaml'} | kubectl create -f -")
    end = until("the end of the client", lambda: call("GET", f"{CORE}/pods/app")["status"].get("message"))
    shell("kubectl delete pod app")
    return f"{log.read_text()}{end}"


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
    until("the CA", cluster.create_credential)
    cluster.guide.play("backup")
    cluster.writer.verify()


def connect(cluster: Cluster) -> None:
    """A pod with the credential is served under all names, and has only the rights of its account."""
    said = run_client()
    expect(said.endswith("exit code 0"), f"the client says: {said}")
    pod = f"{cluster.pods()['quorate-2'].sandbox.address}:7401"
    hosts = ["quorate", "quorate-2.quorate-peers"]
    domains = ["", ".quorate.svc", ".quorate.svc.cluster.local"]
    for name in (host + domain for host in hosts for domain in domains):
        expect(run(*cluster.client(pod, name=name), "value", "get", "app/colour").strip() == "blue", f"no value at {name}")
    expect_refusal(shlex.join([*cluster.client(pod), "backup", "-"]), "ACCESS_DENIED")


def refuse_stranger(_: Cluster) -> None:
    """A pod without a credential is refused, in TLS and in plain text."""
    anonymous = ["QUORATE_TLS_CERTIFICATE-", "QUORATE_TLS_KEY-"]
    said = run_client(*anonymous)
    expect(said.endswith("exit code 12"), f"the client without a certificate says: {said}")
    said = run_client(*anonymous, "QUORATE_TLS_CA-")
    expect("speaks TLS" in said and not said.endswith("exit code 0"), f"the client in plain text says: {said}")


def roll(cluster: Cluster, block: str) -> None:
    """Plays a block that must replace all pods, each with its own volume."""
    nodes, old = cluster.settle(3), set(cluster.pods().values())
    with cluster.keeping_quorum():
        cluster.guide.play(block)
        expect(cluster.settle(3) == nodes, "a pod has returned as another node")
    expect(old.isdisjoint(cluster.pods().values()), "a pod was not replaced")


def etcd_read(address: tuple[str, int], *, has_certificate: bool) -> Object:
    """Reads a key at the etcd API of a pod, under the name of the service."""
    tls = ssl.create_default_context(cafile=CREDENTIAL)
    if has_certificate:
        tls.load_cert_chain(CREDENTIAL)
    with closing(HTTPSConnection(SERVICE, address[1], context=tls)) as connection:
        connection.sock = tls.wrap_socket(socket.create_connection(address, 10), server_hostname=SERVICE)
        connection.request("POST", "/v3/kv/range", json.dumps({"key": "YQ=="}))
        answer: Object = json.load(connection.getresponse())
    return answer


def upgrade(cluster: Cluster) -> None:
    """Another image restarts the pods one by one. The same update switches the etcd API on."""
    cluster.guide.play("etcd")
    roll(cluster, "upgrade")
    until("three endpoints of the etcd API", lambda: len(proxy.endpoints("quorate", "etcd")) == 3)
    for address in proxy.endpoints("quorate", "etcd"):
        served, refused = (etcd_read(address, has_certificate=has) for has in (True, False))
        expect("header" in served, f"with a certificate, the etcd API answers {served}")
        expect("user name is empty" in refused.get("message", ""), f"without one, it answers {refused}")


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
        shell("kubectl delete pvc data-quorate-3 data-quorate-4")


def cut_off(cluster: Cluster) -> None:
    """Three pods with empty volumes that reach only each other form no cluster. They join when the network is whole."""
    new = ["quorate-3", "quorate-4", "quorate-5"]
    old = [pod.sandbox.address for pod in cluster.pods().values()]
    with cluster.keeping_quorum():
        cluster.kubelet.unreachable = old
        shell("kubectl scale statefulset quorate --replicas=6")
        until("a view of the new pods", lambda: members("quorate-3") == new)
        cluster.kubelet.unreachable = []
        end = time.monotonic() + FORMING_SECONDS
        while time.monotonic() < end:
            expect(not any(map(cluster_uid, new)), "the new pods have formed a cluster")
        for name in new:
            cluster.pods()[name].sandbox.route("delete", old)
        uid = cluster_uid("quorate-0")
        until("the new pods in the cluster", lambda: all(cluster_uid(name) == uid for name in new))
        cluster.guide.play("scale_down")
        cluster.settle(3)


def members(pod: str) -> list[str]:
    """Returns the names in the view of a pod."""
    return sorted(member["node_name"] for member in quorate("members", pod)["view"]["members"])


def cluster_uid(pod: str) -> str | None:
    """Returns the uid of the cluster to which a pod belongs, if any."""
    # Without quorum, the command prints its answer and fails.
    output = shell(f"kubectl exec {pod} -- quorate --output=json quorum 2>>../logs/cli || true")
    uid: str | None = json.loads(output)["quorum"]["cluster_uid"]
    return uid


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


def new_secret(cluster: Cluster) -> None:
    """After an eviction, the pod returns as a new node by a new secret. Old and renewed credentials work."""
    nodes = cluster.settle(3)
    quorate("evict quorate-2 --reason=distrusted --yes")
    cluster.guide.play("new_secret")
    changed = [name for name, node in cluster.settle(3).items() if node != nodes[name]]
    expect(changed == ["quorate-2"], f"the new nodes are {changed}")
    address = cluster.pods()["quorate-2"].sandbox.address
    run(*cluster.client(f"{address}:7401", name="quorate"), "value", "get", "app/colour")
    until("the new CA", cluster.create_credential)


SCENARIOS = [connect, refuse_stranger, scale, cut_off, drain, lose_volume, upgrade, delete_all_pods, new_secret]
