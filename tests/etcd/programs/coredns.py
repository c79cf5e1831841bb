"""CoreDNS: answers from records below /skydns."""

from __future__ import annotations

import json
import socket
import struct

from agents import Cluster
from lab import Failure, Lab, expect, free_port

COREFILE = """
example.test:{port} {{
    bind 127.0.0.1
    errors
    etcd {{
        endpoint {endpoints}
        tls {file} {file} {file}
    }}
}}
"""
TTL = 30
NXDOMAIN = 3


def test(lab: Lab) -> None:
    """Records appear and disappear in the answers while each agent is killed."""
    cluster = Cluster(lab, "cluster")
    file = cluster.admit("coredns", "see")
    cluster.protect("etcd/skydns", "client", "see")
    port = free_port()
    (lab.folder / "Corefile").write_text(COREFILE.format(port=port, endpoints=" ".join(cluster.urls), file=file))
    lab.start("coredns", "coredns", "-conf", "Corefile")
    lease = cluster.grant(600)
    records: dict[str, int] = {}

    def register(name: str) -> None:
        address = f"192.0.2.{len(records) + 1}"
        # CoreDNS takes the low 32 bits of a lease ID as TTL if they are less than the TTL of the record.
        cluster.put(f"/skydns/test/example/web/{name}", json.dumps({"host": address, "ttl": TTL}), f"--lease={lease}")
        records[address] = TTL
        lab.until_equal(f"the address of {name}", lambda: resolve(port, f"{name}.web.example.test"), {address: TTL})
        # It sends its reads to the agents in turn.
        for _ in cluster.agents:
            expect("all addresses", resolve(port, "web.example.test"), records)

    register("first")
    for victim in cluster.kill_each():
        register(victim.name)
    cluster.etcdctl("lease", "revoke", lease)
    expect("the addresses after the end of their lease", resolve(port, "web.example.test"), None)


def resolve(port: int, name: str) -> dict[str, int] | None:
    """Returns the IPv4 addresses of a name with their TTLs, or None if the name does not exist."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    query = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, 1, 1)
    with socket.create_connection(("127.0.0.1", port), timeout=20) as connection, connection.makefile("rb") as stream:
        connection.sendall(len(query).to_bytes(2) + query)
        response = stream.read(int.from_bytes(stream.read(2)))
    if len(response) < len(query):
        raise Failure(f"{name}: no response")
    code, count = response[3] & 15, int.from_bytes(response[6:8])
    if code == NXDOMAIN:
        return None
    expect(f"the response code for {name}", code, 0)
    addresses, offset = {}, len(query)
    for _ in range(count):
        # A record begins with the name of the question, in full or as a pointer of two bytes.
        offset += 2 if response[offset] >= 0xC0 else len(labels) + 1
        _, _, ttl, _, address = struct.unpack_from("!HHIH4s", response, offset)
        addresses[socket.inet_ntoa(address)] = ttl
        offset += 14
    return addresses
