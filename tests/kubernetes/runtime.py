"""A stand-in for a container engine: turns the object of a pod into a process in namespaces."""

from __future__ import annotations

import base64
import json
import os
import re
import shlex
import sys
from contextlib import suppress
from dataclasses import asdict
from functools import reduce
from pathlib import Path
from typing import Literal

from container import Container
from control_plane import CORE, NAMESPACE, Object, call
from lab import CHECKOUT, FOLDER, GATEWAY, HERE, expect, ip, run, spawn

RECIPE = (CHECKOUT / "server/packaging/Containerfile").read_text()
ENTRYPOINT: list[str] = json.loads(re.findall(r"^ENTRYPOINT (.*)", RECIPE, re.MULTILINE)[0])
IMAGE_ENVIRONMENT = dict(re.findall(r"^ENV (\w+)=(.*)", RECIPE, re.MULTILINE))
LAUNCHER = [sys.executable, "-BS", str(HERE / "container.py")]


class Sandbox:
    """The network, files and process of a pod with one container."""

    def __init__(self, programs: Path, pod: Object, number: int, unreachable: list[str]) -> None:
        self.name: str = pod["metadata"]["name"]
        self.address = f"10.244.1.{number}"
        self._pod: Object = {**pod, "status": {"podIP": self.address}}
        (self.container,) = pod["spec"]["containers"]
        self.memory_limit = int(self.container["resources"]["limits"]["memory"].removesuffix("Mi")) << 20
        self._link = f"pod{number}"
        self._folder = FOLDER / self._link
        (self._folder / "root").mkdir(parents=True)
        self._connect()
        self.route("add", unreachable)
        settings = self._settings(programs)
        file = self._folder / "container.json"
        file.write_text(json.dumps(asdict(settings)))
        args = [expand(argument, settings.environment) for argument in self.container["args"]]
        namespaces = [
            "nsenter",
            f"--net=/run/netns/{self._link}",
            "unshare",
            "--pid",
            "--fork",
            "--mount",
            "--uts",
            "--ipc",
        ]
        command = self.container.get("command", ENTRYPOINT) + args
        self.process = spawn(self.name, *namespaces, *LAUNCHER, "start", file, *command)
        # `kubectl exec` runs this script: see guide.py.
        children = f"/proc/{self.process.pid}/task/{self.process.pid}/children"
        self._children = Path(children)
        launcher = shlex.join([*LAUNCHER, "exec", str(file)])
        script = f'read -r pid <{children}; exec nsenter -t "$pid" -p -m -n -u -i {launcher} "$@"\n'
        (FOLDER / f"exec-{self.name}").write_text(script)

    def signal(self, number: int) -> None:
        """Signals the first process of the container, if it runs."""
        with suppress(FileNotFoundError, ProcessLookupError):
            for pid in self._children.read_text().split():
                os.kill(int(pid), number)

    def peak_memory(self) -> int:
        """Returns the most bytes that the first process has had in memory, or 0 if it has ended."""
        with suppress(OSError, IndexError):
            status = Path("/proc", self._children.read_text().split()[0], "status").read_text()
            return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) << 10
        return 0

    def route(self, action: Literal["add", "delete"], addresses: list[str]) -> None:
        """Adds or deletes routes that drop all packets to these addresses."""
        ip(*(f"route {action} blackhole {address}" for address in addresses), namespace=self._link)

    def disconnect(self) -> None:
        """Removes the network. The address is silent from now on."""
        ip(f"link delete {self._link}", f"netns delete {self._link}")

    def _connect(self) -> None:
        ip(f"netns add {self._link}", f"link add {self._link} master pods up type veth peer name eth0 netns {self._link}")
        own = ["link set lo up", f"addr add {self.address}/16 dev eth0", "link set eth0 up"]
        ip(*own, f"route add default via {GATEWAY}", namespace=self._link)

    def _settings(self, programs: Path) -> Container:
        spec = self._pod["spec"]
        security = spec["securityContext"] | self.container["securityContext"]
        expect(security["readOnlyRootFilesystem"], "the root file system of the container must be read-only")
        environment = IMAGE_ENVIRONMENT | {"HOSTNAME": self.name, "HOME": "/"}
        for variable in self.container["env"]:
            environment[variable["name"]] = self._value(variable, environment)
        mounts = [*image(programs), *self._system_files(), *map(self._volume, self.container["volumeMounts"])]
        groups = [security["runAsGroup"], security["fsGroup"]]
        return Container(self.name, str(self._folder / "root"), mounts, environment, security["runAsUser"], groups)

    def _value(self, variable: Object, environment: dict[str, str]) -> str:
        if "value" in variable:
            return expand(variable["value"], environment)
        return str(reduce(dict.__getitem__, variable["valueFrom"]["fieldRef"]["fieldPath"].split("."), self._pod))

    def _system_files(self) -> list[tuple[str, str, bool]]:
        domain, subdomain = f"{NAMESPACE}.svc.cluster.local", self._pod["spec"].get("subdomain")
        names = f"{self.name}.{subdomain}.{domain} {self.name}" if subdomain else self.name
        files = {
            "/etc/hosts": f"127.0.0.1 localhost\n{self.address} {names}\n",
            "/etc/resolv.conf": f"search {domain} svc.cluster.local cluster.local\nnameserver {GATEWAY}\noptions ndots:5\n",
            # The agent reads its limit here. No control group enforces it.
            "/sys/fs/cgroup/memory.max": f"{self.memory_limit}\n",
        }
        for path, text in files.items():
            (self._folder / Path(path).name).write_text(text)
        devices = [(path, path, False) for path in ("/dev/null", "/dev/urandom")]
        return devices + [(str(self._folder / Path(path).name), path, True) for path in files]

    def _volume(self, mount: Object) -> tuple[str, str, bool]:
        (volume,) = (volume for volume in self._pod["spec"]["volumes"] if volume["name"] == mount["name"])
        folder = self._folder / volume["name"]
        if "emptyDir" in volume:
            folder.mkdir()
            folder.chmod(0o777)
            return str(folder), mount["mountPath"], False
        if "configMap" in volume:
            folder.mkdir()
            for name, text in call("GET", f"{CORE}/configmaps/{volume['configMap']['name']}")["data"].items():
                (folder / name).write_text(text)
            return str(folder), mount["mountPath"], True
        if "secret" in volume:
            folder.mkdir()
            for name, data in call("GET", f"{CORE}/secrets/{volume['secret']['secretName']}")["data"].items():
                (folder / name).write_bytes(base64.b64decode(data))
                os.chown(folder / name, 0, self._pod["spec"]["securityContext"]["fsGroup"])
                (folder / name).chmod(volume["secret"]["defaultMode"])
            return str(folder), mount["mountPath"], True
        claim = call("GET", f"{CORE}/persistentvolumeclaims/{volume['persistentVolumeClaim']['claimName']}")
        folder = FOLDER / "volumes" / claim["metadata"]["uid"]
        if not folder.exists():
            # A new file system after the kubelet has applied fsGroup: it still belongs to root.
            (folder / "lost+found").mkdir(parents=True)
            for path, mode in ((folder, 0o2775), (folder / "lost+found", 0o2770)):
                os.chown(path, 0, self._pod["spec"]["securityContext"]["fsGroup"])
                path.chmod(mode)
        return str(folder), mount["mountPath"], mount.get("readOnly", False)


def image(programs: Path) -> list[tuple[str, str, bool]]:
    """Returns the mounts that make the image: the programs, and their libraries unless they are static."""
    files = {f"/usr/bin/{name}": str(programs / name) for name in ("quorated", "quorate")}
    libraries = re.findall(r"(/\S+) \(0x", run("sh", "-c", 'ldd "$@" || true', "sh", *files.values()))
    # The loader needs its cache for a library outside its default folders.
    libraries += ["/etc/ld.so.cache"] if libraries else []
    return [(source, target, True) for target, source in (files | {path: path for path in libraries}).items()]


def expand(text: str, environment: dict[str, str]) -> str:
    """Replaces each $(NAME). Kubernetes leaves an unknown one as it is."""
    return re.sub(r"\$\((\w+)\)", lambda match: environment.get(match[1], match[0]), text)
