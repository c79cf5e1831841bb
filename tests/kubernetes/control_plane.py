"""The real parts of Kubernetes: the API server on a Quorate agent, the controllers, and CoreDNS."""

from __future__ import annotations

import json
import os
import secrets
import shutil
import ssl
from functools import cache
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

from lab import FOLDER, GATEWAY, Failure, daemon, expect, run, until

Object = dict[str, Any]
"""An object of the Kubernetes API."""

NAMESPACE = "quorate"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
NODE = "node"
TOKEN = secrets.token_hex()
CERTIFICATE, KEY = FOLDER / "server.pem", FOLDER / "server.key"
CONTROLLERS = ["statefulset", "endpointslice", "disruption", "serviceaccount", "persistentvolumeclaim-protection"]
DNS_TTL = int(os.environ.get("DNS_TTL", "5"))
"""Seconds for which DNS keeps old and missing addresses."""


@cache
def _tls() -> ssl.SSLContext:
    return ssl.create_default_context(cafile=CERTIFICATE)


def call(method: str, path: str, body: Object | None = None) -> Object:
    """Calls the API server. A refusal is a failure."""
    content_type = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
    connection = HTTPSConnection("127.0.0.1", 6443, context=_tls(), timeout=30)
    try:
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": content_type}
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        text = response.read().decode()
    finally:
        connection.close()
    expect(response.status < 300, f"{method} {path}: {response.status} {text}")
    answer: Object = json.loads(text)
    return answer


def items(path: str) -> list[Object]:
    """Lists a collection."""
    return list(call("GET", path)["items"] or [])


def start(programs: Path) -> None:
    """Starts all parts, and waits for the API server."""
    server = shutil.which("kube-apiserver")
    if server is None:
        raise Failure("kube-apiserver is missing: run .ci/need kube-apiserver kubectl coredns")
    _write_credentials()
    _start_store(programs)
    _start_api_server(server)
    daemon(
        "kube-controller-manager",
        shutil.which("kube-controller-manager") or Path(server).resolve().with_name("kube-controller-manager"),
        f"--kubeconfig={FOLDER}/kubeconfig",
        f"--controllers={','.join(f'{name}-controller' for name in CONTROLLERS)}",
        "--leader-elect=false",
        "--secure-port=0",
    )
    zone = f"kubernetes cluster.local {{\nkubeconfig {FOLDER}/kubeconfig lab\nttl {DNS_TTL}\n}}"
    # Names outside the cluster do not exist.
    rest = "template ANY ANY {\nrcode NXDOMAIN\n}"
    corefile = f"cluster.local {{\nbind {GATEWAY}\n{zone}\ncache {DNS_TTL}\n}}\n. {{\nbind {GATEWAY}\n{rest}\n}}\n"
    (FOLDER / "Corefile").write_text(corefile)
    daemon("coredns", "coredns", "-conf", FOLDER / "Corefile")
    call("POST", "/api/v1/nodes", {"metadata": {"name": NODE}})


def _write_credentials() -> None:
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc -subj /CN=lab"
    run(*request.split(), "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", KEY, "-out", CERTIFICATE)
    (FOLDER / "tokens").write_text(f"{TOKEN},admin,1,system:masters\n")
    cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": str(CERTIFICATE)}
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "lab", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": TOKEN}}],
        "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "admin"}}],
        "current-context": "lab",
    }
    (FOLDER / "kubeconfig").write_text(json.dumps(config))


def _start_store(programs: Path) -> None:
    flags = ["--node-name=store", "--bootstrap-expect=1", "--form-time=0s", "--lease=5s", "--priority=off"]
    daemon("store", programs / "quorated", f"--data-dir={FOLDER}/store", "--etcd-listen=127.0.0.1:2379", *flags)
    until("the store", lambda: run(programs / "quorate", "--endpoint=127.0.0.1:7401", "quorum"))


def _start_api_server(program: str) -> None:
    daemon(
        "kube-apiserver",
        program,
        "--etcd-servers=http://127.0.0.1:2379",
        "--bind-address=127.0.0.1",
        f"--advertise-address={GATEWAY}",
        "--endpoint-reconciler-type=none",
        f"--tls-cert-file={CERTIFICATE}",
        f"--tls-private-key-file={KEY}",
        f"--token-auth-file={FOLDER}/tokens",
        "--authorization-mode=RBAC",
        "--service-account-issuer=https://kubernetes.default.svc",
        f"--service-account-key-file={CERTIFICATE}",
        f"--service-account-signing-key-file={KEY}",
        "--service-cluster-ip-range=10.96.0.0/16",
    )
    until("the API server", lambda: run("kubectl", "get", "--raw=/readyz"))
