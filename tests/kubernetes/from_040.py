"""The steps from the manifests and programs of 0.4.0, while a client writes."""

import shutil
from pathlib import Path

import proxy
from guide import MANIFESTS, copy_manifests, shell
from lab import CHECKOUT, expect, run
from scenarios import Cluster, roll, run_client
from writer import Writer

RELEASE = "a9a19e1b92399ab8e46048390869f27cb177b79b"
BLOCKS = {"from_040_prefer", "from_040_require", "from_040_split", "from_040_finish"}


def install(cluster: Cluster) -> None:
    """Installs the cluster as the guide of 0.4.0 did."""
    shutil.rmtree(MANIFESTS)
    MANIFESTS.mkdir()
    shell(f"git -C {CHECKOUT} archive {RELEASE}:server/packaging/kubernetes | tar --extract")
    shell("kubectl create namespace quorate; kubectl config set-context --current --namespace quorate; kubectl apply -k .")
    cluster.settle(3)
    shell("sed -i 's/^bootstrap_expect = .*/bootstrap_expect = 0/' quorated.toml")
    shell("kubectl apply -k .; kubectl rollout status statefulset/quorate")


def play(cluster: Cluster, previous: Path) -> None:
    """The client writes in plain text with the old CLI, until it gets its credential."""
    install(cluster)
    service = proxy.serve("quorate", "api")
    cluster.writer = writer = Writer([str(previous / "quorate"), f"--endpoint={service}"])
    for block in ("from_040_prefer", "from_040_require"):
        roll(cluster, block)
        print(f"passed {block}: {writer.verify()}", flush=True)

    copy_manifests()
    shell("sed -i 's/newTag: .*/newTag: NEW_VERSION/' kustomization.yaml")
    with cluster.keeping_quorum():
        cluster.guide.play("from_040_split")
        cluster.settle(3)
    print(f"passed from_040_split: {writer.verify()}", flush=True)

    cluster.create_credential()
    addresses = [cluster.pods()[name].sandbox.address for name in ("quorate-1", "quorate-2")]
    writer.command = cluster.client(*(f"{address}:7401" for address in addresses))
    with cluster.keeping_quorum():
        cluster.guide.play("from_040_finish")
        cluster.settle(3)
    expect(len(proxy.endpoints("quorate", "api")) == 3, "the service does not lead to all pods")
    run(*cluster.client(service), "value", "put", "app/colour", "red")
    shell("sed -i s/:VERSION/:NEW_VERSION/ client-example.yaml")
    said = run_client("QUORATE_TLS_CERTIFICATE-", "QUORATE_TLS_KEY-")
    expect(said.endswith("exit code 12"), f"the client without a certificate says: {said}")
    print(f"passed from_040_finish: {writer.verify()}", flush=True)
