"""A stand-in for the scheduler and the kubelet: runs each pod that the controllers create, and reports its status."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Iterator
from http.client import HTTPConnection, HTTPException
from itertools import count
from pathlib import Path

from control_plane import CORE, NODE, Object, call, items
from lab import Failure, background, expect
from runtime import Sandbox


class Kubelet:
    """Runs all pods. Each one gets an address that no pod had before."""

    def __init__(self, images: dict[str, Path]) -> None:
        self.pods: dict[str, Pod] = {}
        """All pods of agents so far, by their uid."""
        self.pending: set[str] = set()
        """The names of the pods that must not start yet."""
        self.unreachable: list[str] = []
        """The addresses that new pods cannot reach."""
        self._images = images
        """The folder of programs for each tag."""
        self._numbers = count(1)
        background(self._follow)

    def _follow(self) -> None:
        while True:
            for pod in items(f"{CORE}/pods"):
                uid, name = pod["metadata"]["uid"], pod["metadata"]["name"]
                is_deleted = "deletionTimestamp" in pod["metadata"]
                if "nodeName" not in pod["spec"] and name not in self.pending and not is_deleted and has_claims(pod):
                    self._start(pod)
                if uid in self.pods and is_deleted:
                    self.pods[uid].delete(pod["metadata"]["deletionGracePeriodSeconds"])
            time.sleep(0.2)

    def _start(self, pod: Object) -> None:
        uid, name = pod["metadata"]["uid"], pod["metadata"]["name"]
        call("POST", f"{CORE}/bindings", {"metadata": {"name": name}, "target": {"name": NODE}})
        programs = self._images[pod["spec"]["containers"][0]["image"].rpartition(":")[2]]
        sandbox = Sandbox(programs, pod, next(self._numbers), self.unreachable)
        if pod["spec"]["restartPolicy"] == "Never":
            background(lambda: report_end(sandbox))
        else:
            self.pods[uid] = Pod(uid, sandbox)


def report_end(sandbox: Sandbox) -> None:
    """Waits for a pod that runs once, and reports how it ended."""
    code = sandbox.process.wait()
    sandbox.disconnect()
    status = {"phase": "Failed" if code else "Succeeded", "message": f"exit code {code}"}
    call("PATCH", f"{CORE}/pods/{sandbox.name}/status", {"status": status})


def has_claims(pod: Object) -> bool:
    """Whether all claims of a pod exist, and none is being deleted."""
    claims = (claim["metadata"] for claim in items(f"{CORE}/persistentvolumeclaims"))
    usable = {claim["name"] for claim in claims if "deletionTimestamp" not in claim}
    volumes = (volume.get("persistentVolumeClaim") for volume in pod["spec"]["volumes"])
    return all(volume["claimName"] in usable for volume in volumes if volume)


class Pod:
    """The life of a pod. Any event that makes a kubelet restart or kill the container fails the check."""

    def __init__(self, uid: str, sandbox: Sandbox) -> None:
        self.sandbox = sandbox
        self.is_ready: bool | None = None
        """The verdict of the readiness probe, once it has one."""
        self.stop_signal = signal.SIGTERM
        """SIGKILL plays a pod that gets no time to leave."""
        self.last_metrics = ""
        """The metrics just before the signal."""
        self.peak_memory = 0
        self.stop_seconds = 0.0
        self._uid = uid
        self._path = f"{CORE}/pods/{sandbox.name}"
        self._deleted = threading.Event()
        self._report()
        self._probing = background(self._run_probes)

    def delete(self, grace_seconds: int) -> None:
        """Begins to stop the pod, unless that is under way."""
        if not self._deleted.is_set():
            self._deleted.set()
            background(lambda: self._stop(grace_seconds))

    def get(self, port: str | int, path: str, timeout: float = 10) -> str:
        """Returns a page of the container."""
        ports = {port["name"]: port["containerPort"] for port in self.sandbox.container["ports"]}
        connection = HTTPConnection(self.sandbox.address, ports.get(port, port), timeout=timeout)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            text = response.read().decode()
        finally:
            connection.close()
        expect(200 <= response.status < 400, f"{self.sandbox.name}{path}: {response.status} {text}")
        return text

    def _run_probes(self) -> None:
        for has_started in self._results("startupProbe"):
            if has_started:
                break
            expect(has_started is None, f"{self.sandbox.name} failed its startup probe")
        background(self._probe_liveness)
        for is_ready in self._results("readinessProbe"):
            if is_ready not in (None, self.is_ready):
                self.is_ready = is_ready
                self._report()

    def _probe_liveness(self) -> None:
        expect(False not in self._results("livenessProbe"), f"{self.sandbox.name} failed its liveness probe")

    def _results(self, kind: str) -> Iterator[bool | None]:
        """Repeats a probe until the pod is deleted. A failure below the threshold is None."""
        probe, failures = self.sandbox.container[kind], 0
        while not self._deleted.is_set():
            code = self.sandbox.process.poll()
            expect(code is None or self._deleted.is_set(), f"{self.sandbox.name} exited with {code}")
            try:
                self.get(probe["httpGet"]["port"], probe["httpGet"]["path"], probe["timeoutSeconds"])
                failures = 0
            except (Failure, OSError, HTTPException):
                failures += 1
            yield None if 0 < failures < probe["failureThreshold"] else failures == 0
            self._deleted.wait(probe["periodSeconds"])

    def _report(self) -> None:
        now = time.strftime("%FT%TZ", time.gmtime())
        ready = {"type": "Ready", "status": str(bool(self.is_ready)), "lastTransitionTime": now}
        status = {"phase": "Running", "podIP": self.sandbox.address, "conditions": [ready]}
        call("PATCH", f"{self._path}/status", {"metadata": {"uid": self._uid}, "status": status})

    def _stop(self, grace_seconds: int) -> None:
        pause = self.sandbox.container["lifecycle"]["preStop"]["sleep"]["seconds"]
        time.sleep(pause)
        self.last_metrics, self.peak_memory = self.get("http", "/metrics"), self.sandbox.peak_memory()
        expect(self.peak_memory < self.sandbox.memory_limit, f"{self.sandbox.name} used {self.peak_memory} bytes")
        start = time.monotonic()
        self.sandbox.signal(self.stop_signal)
        code = self.sandbox.process.wait(grace_seconds - pause)
        self.stop_seconds = time.monotonic() - start
        expect(code == 0 or self.stop_signal == signal.SIGKILL, f"{self.sandbox.name} exited with {code} after SIGTERM")
        self.sandbox.disconnect()
        self._probing.join()
        call("DELETE", self._path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self._uid}})
