"""kube-apiserver: objects, paged lists and watches.

It serves ConfigMaps from its watch cache. Events have no cache, so their pages and watches go straight to the agents.
"""

from __future__ import annotations

import contextlib
import http.client
import json
import re
import ssl
import statistics
import threading
import time
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from agents import Cluster, certificate
from lab import Failure, Lab, expect, fetch, free_port

RESOURCES = ("configmaps", "events")
PAGE = 4
LISTED = [f"listed-{number:02}" for number in range(4 * PAGE)]


def test(lab: Lab) -> None:
    """Writes go on while each agent is killed, watches lose no event, and the pages of a list show one revision."""
    cluster = Cluster(lab, "cluster")
    api = Api(cluster)
    for resource in RESOURCES:
        for name in LISTED:
            api.create(resource, name)
    expect_fast_lists(api, api.lists_from_cache())
    lists = [PagedList(api, resource) for resource in RESOURCES]
    watches = [Watch(api, paged.resource, paged.revision) for paged in lists]
    # The later pages must still show these objects as they were.
    for resource in RESOURCES:
        api.call("PUT", f"{resource}/{LISTED[-2]}", body(resource, LISTED[-2], changed="yes"))
        api.call("DELETE", f"{resource}/{LISTED[-1]}")

    from_cache = api.lists_from_cache()
    writer = Writer(api)
    for _ in cluster.kill_each():
        writer.wait_for_writes()
        for paged in lists:
            paged.read_page()
    created = writer.finish()
    api.wait_until_ready()
    expect_fast_lists(api, from_cache)

    for paged in lists:
        expect(f"the pages of {paged.resource}", (paged.names, paged.token), (LISTED, ""))
    for watch in watches:
        watch.expect([("MODIFIED", LISTED[-2]), ("DELETED", LISTED[-1]), *(("ADDED", name) for name in created)])
        expect(f"all {watch.resource}", names(api.call("GET", watch.resource)), sorted(LISTED[:-1] + created))


def expect_fast_lists(api: Api, before: int) -> None:
    """A consistent list comes from the cache, which takes an answer to a progress request. Without one it takes 3 s."""
    seconds = []
    for _ in range(5):
        # The revision of the store moves on, and the cache gets no event.
        api.cluster.put("/elsewhere", "changed")
        start = time.monotonic()
        api.call("GET", "configmaps")
        seconds.append(time.monotonic() - start)
    api.lab.note(f"consistent lists took {seconds} s")
    from_cache = api.lists_from_cache() - before
    if statistics.median(seconds) > 2 or from_cache < 3:
        raise Failure(f"{from_cache} of 5 consistent lists came from the cache, in {seconds} s")


def body(resource: str, name: str, **labels: str) -> dict[str, Any]:
    """Returns the smallest valid object."""
    subject = {"involvedObject": {"namespace": "test"}} if resource == "events" else {}
    return {"metadata": {"name": name, "labels": labels}, **subject}


def names(listing: Any) -> list[str]:
    """Returns the names of the objects in a list."""
    return [item["metadata"]["name"] for item in listing["items"]]


class Api:
    """A running kube-apiserver with the namespace `test`."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.lab = lab = cluster.lab
        port = free_port()
        self.url = f"https://127.0.0.1:{port}"
        self.namespace = f"{self.url}/api/v1/namespaces/test"
        public, private = certificate(lab, "server", "serverAuth")
        client = certificate(lab, "client", "clientAuth")
        lab.run("openssl", "genrsa", "-out", "tokens.key")
        self.tls = ssl.create_default_context(cafile=cluster.ca)
        self.tls.load_cert_chain(*client)
        flags = [f"--etcd-servers={','.join(cluster.urls)}", f"--secure-port={port}", "--bind-address=127.0.0.1"]
        file = cluster.admit("kubernetes", "see,use")
        cluster.protect("etcd/registry", "kubernetes", "nothing")
        flags += [f"--etcd-cafile={cluster.own_ca}", f"--etcd-certfile={file}", f"--etcd-keyfile={file}"]
        flags += ["--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none"]
        flags += [f"--tls-cert-file={public}", f"--tls-private-key-file={private}", f"--client-ca-file={cluster.ca}"]
        flags += ["--service-account-key-file=tokens.key", "--service-account-signing-key-file=tokens.key"]
        flags += [f"--service-account-issuer={self.url}", "--service-cluster-ip-range=192.0.2.0/24"]
        lab.start("kube-apiserver", "kube-apiserver", *flags)
        self.wait_until_ready()
        status, text = fetch(f"{self.url}/api/v1/namespaces", "POST", {"metadata": {"name": "test"}}, self.tls)
        expect(f"the creation of a namespace: {text}", status, 201)

    def wait_until_ready(self) -> None:
        """Waits until its own checks pass, which include those of etcd."""
        self.lab.until_equal("readiness", lambda: fetch(f"{self.url}/readyz", tls=self.tls), (200, "ok"))

    def call(self, method: str, path: str, content: object = None) -> Any:
        """Makes a request in the namespace, which must succeed."""
        status, text = fetch(f"{self.namespace}/{path}", method, content, self.tls)
        if status not in (200, 201):
            raise Failure(f"{method} {path}: {status} {text}")
        return json.loads(text)

    def create(self, resource: str, name: str) -> None:
        """Creates an object. After an attempt with an unknown outcome, it may exist already."""

        def exists() -> bool:
            status, text = fetch(f"{self.namespace}/{resource}", "POST", body(resource, name), self.tls)
            if status not in (201, 409):
                self.lab.note(f"{resource}/{name}: {status} {text}")
                raise Failure(f"{status} {text}")
            return True

        self.lab.until(f"the creation of {resource}/{name}", exists)

    def lists_from_cache(self) -> int:
        """Returns the number of consistent lists of ConfigMaps that the cache has served."""
        # Its metrics wait 20 s for an endpoint that is dead.
        self.cluster.start()
        labels = 'fallback="false",group="",resource="configmaps",success="true"'
        _, metrics = fetch(f"{self.url}/metrics", tls=self.tls)
        return sum(map(int, re.findall(rf"apiserver_watch_cache_consistent_read_total\{{{labels}\}} (\d+)", metrics)))


class PagedList:
    """A list that is read page by page. It begins with its first page."""

    def __init__(self, api: Api, resource: str) -> None:
        self.api = api
        self.resource = resource
        page = api.call("GET", f"{resource}?limit={PAGE}")
        self.names = names(page)
        self.revision: str = page["metadata"]["resourceVersion"]
        self.token: str = page["metadata"]["continue"]

    def read_page(self) -> None:
        """Reads the next page."""
        path = f"{self.resource}?limit={PAGE}&continue={urllib.parse.quote(self.token)}"
        page = self.api.lab.until(f"a page of {self.resource}", lambda: self.api.call("GET", path))
        expect("the revision of a page", page["metadata"]["resourceVersion"], self.revision)
        expect("later changes in a page", [item for item in page["items"] if item["metadata"].get("labels")], [])
        self.names += names(page)
        self.token = page["metadata"].get("continue", "")


class Watch:
    """One watch request, which is never repeated."""

    def __init__(self, api: Api, resource: str, revision: str) -> None:
        self.lab = api.lab
        self.resource = resource
        self.events: list[tuple[str, str]] = []
        response = urllib.request.urlopen(f"{api.namespace}/{resource}?watch=1&resourceVersion={revision}", context=api.tls)
        threading.Thread(target=self.read, args=(response,), daemon=True).start()

    def read(self, response: http.client.HTTPResponse) -> None:
        """Collects the events until the server ends."""
        with contextlib.suppress(OSError, http.client.HTTPException), response:
            for line in response:
                event = json.loads(line)
                self.events.append((event["type"], event["object"]["metadata"].get("name") or str(event["object"])))
        self.events.append(("END", "the server has closed the watch"))

    def expect(self, events: list[tuple[str, str]]) -> None:
        """Waits for exactly these events."""
        self.lab.until_equal(f"the watch of {self.resource}", lambda: self.events, events)


class Writer:
    """Creates objects all the time, so that the kills hit requests and events on their way."""

    def __init__(self, api: Api) -> None:
        self.api = api
        self.created: list[str] = []
        self.finished = threading.Event()
        pool = ThreadPoolExecutor(1)
        self.result = pool.submit(self.write)
        api.lab.callback(pool.shutdown)
        api.lab.callback(self.finished.set)

    def write(self) -> None:
        """Creates an object of each resource, at most 20 times a second."""
        while not self.finished.wait(0.05):
            name = f"written-{len(self.created):05}"
            for resource in RESOURCES:
                self.api.create(resource, name)
            self.created.append(name)

    def wait_for_writes(self) -> None:
        """Waits until it has created some more objects."""
        goal = len(self.created) + 5
        self.api.lab.until("more objects", lambda: len(self.created) >= goal or self.result.done())

    def finish(self) -> list[str]:
        """Stops it, and returns the names of its objects."""
        self.finished.set()
        self.result.result()
        return self.created
