"""A stand-in for kube-proxy: passes each connection to a service on to a random endpoint that is ready."""

from __future__ import annotations

import random
import socket
from contextlib import suppress
from functools import cache, partial

from control_plane import CORE, NAMESPACE, call, items
from lab import background, ip


@cache
def serve(service: str, port_name: str) -> str:
    """Serves a port of a service from now on, and returns its address."""
    spec = call("GET", f"{CORE}/services/{service}")["spec"]
    (port,) = (port["port"] for port in spec["ports"] if port["name"] == port_name)
    ip(f"addr replace {spec['clusterIP']}/32 dev lo")
    background(partial(_accept, socket.create_server((spec["clusterIP"], port)), service, port_name))
    return f"{spec['clusterIP']}:{port}"


def endpoints(service: str, port_name: str) -> list[tuple[str, int]]:
    """Returns the addresses of the ready pods behind a port of a service."""
    slices = f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices"
    return [
        (endpoint["addresses"][0], port["port"])
        for part in items(f"{slices}?labelSelector=kubernetes.io/service-name={service}")
        for port in part["ports"] or []
        for endpoint in part["endpoints"] or []
        if port["name"] == port_name and endpoint["conditions"]["ready"]
    ]


def _accept(listener: socket.socket, service: str, port_name: str) -> None:
    while True:
        background(partial(_connect, listener.accept()[0], service, port_name))


def _connect(client: socket.socket, service: str, port_name: str) -> None:
    with client, suppress(OSError):
        if not (targets := endpoints(service, port_name)):
            return
        with socket.create_connection(random.choice(targets)) as server:
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            answers = background(partial(_copy, server, client))
            _copy(client, server)
            answers.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
