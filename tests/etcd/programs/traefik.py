"""Traefik: routes from keys below traefik/."""

from __future__ import annotations

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from agents import Cluster
from lab import Lab, expect, fetch, free_port


class Backend(BaseHTTPRequestHandler):
    """The server behind Traefik."""

    def do_GET(self) -> None:
        """Answers with the path."""
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.path.encode())

    def log_message(self, *_: object) -> None:
        """Logs nothing."""


def test(lab: Lab) -> None:
    """Routes appear and disappear while each agent is killed, and the others keep answering."""
    cluster = Cluster(lab, "cluster")
    file = cluster.admit("traefik", "see")
    cluster.protect("etcd/traefik", "client", "see")
    backend = lab.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Backend))
    threading.Thread(target=backend.serve_forever).start()
    lab.callback(backend.shutdown)
    cluster.put("traefik/http/services/web/loadbalancer/servers/0/url", f"http://127.0.0.1:{backend.server_port}")
    address = f"127.0.0.1:{free_port()}"
    flags = [f"--providers.etcd.endpoints={','.join(agent.etcd for agent in cluster.agents)}"]
    flags += [f"--providers.etcd.tls.{flag}={file}" for flag in ("ca", "cert", "key")]
    flags += [f"--entrypoints.web.address={address}", "--providers.providersThrottleDuration=100ms", "--log.level=INFO"]
    lab.start("traefik", "traefik", *flags, "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false")
    routes: list[str] = []

    def route(name: str) -> None:
        cluster.put(f"traefik/http/routers/{name}/service", "web")
        cluster.put(f"traefik/http/routers/{name}/rule", f"Path(`/{name}`)")
        lab.until_equal(f"the route {name}", lambda: fetch(f"http://{address}/{name}"), (200, f"/{name}"))
        routes.append(name)

    route("first")
    for victim in cluster.kill_each():
        route(victim.name)
        for name in routes:
            expect(f"the route {name}", fetch(f"http://{address}/{name}"), (200, f"/{name}"))
    cluster.etcdctl("del", "--prefix", "traefik/http/routers/first/")
    lab.until_equal("the status of a deleted route", lambda: fetch(f"http://{address}/first")[0], 404)
