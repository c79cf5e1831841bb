"""An agent for one test, with access rules or TLS. QUORATE_TEST_PROGRAMS names the folder with the programs."""

import os
import socket
import subprocess
import time
from pathlib import Path
from tempfile import TemporaryDirectory

CONFIG = """
cluster = "own"
node_name = "n1"
data_dir = "{folder}/data"
api.listen = "{endpoint}"
http.listen = "off"
quorum = {{ bootstrap_expect = 1, lease = "500ms" }}
timing = {{ busy_poll = "off", form_time = "100ms", redial_max = "200ms" }}
network = [{{ name = "default", listen = "127.0.0.1:{peer}" }}]
"""
TLS = 'tls.api = {{ certificate = "{ca}/n1.pem", key = "{ca}/n1.key", client_ca = "{ca}/ca.pem" }}'
OWN_CA = 'tls = { peer.authority = "cluster", api.authority = "cluster" }'


class OwnAgent:
    """A cluster of one node."""

    def __init__(self) -> None:
        self._temporary = TemporaryDirectory()
        self.folder = Path(self._temporary.name)
        self._programs = Path(os.environ["QUORATE_TEST_PROGRAMS"])
        self._process: subprocess.Popen[bytes] | None = None
        api, self._peer = _free_ports(2)
        self.endpoint = f"127.0.0.1:{api}"

    def start(self, ca: Path | None = None, *, own_ca: bool = False) -> None:
        """Starts or restarts the agent, with the certificates of an authority or its own, and waits for quorum."""
        self._stop()
        text = CONFIG.format(folder=self.folder, endpoint=self.endpoint, peer=self._peer)
        (self.folder / "config").write_text(text + (TLS.format(ca=ca) if ca else OWN_CA if own_ca else ""))
        self._process = subprocess.Popen([self._programs / "quorated", "--config", self.folder / "config"])
        self.command("quorum")

    def command(self, *arguments: str) -> str:
        """Repeats a command of the operator until it succeeds. Returns its output."""
        whole = [str(self._programs / "quorate"), "--endpoint", f"unix:{self.folder}/data/api.sock", *arguments]
        end = time.monotonic() + 30
        while (done := subprocess.run(whole, capture_output=True, text=True)).returncode:
            assert time.monotonic() < end, done.stderr
            time.sleep(0.05)
        return done.stdout

    def add_account(self) -> None:
        """Adds the account `app`."""
        self.command("access", "grant", "app", "see", "use")

    def new_key(self, file: Path) -> str:
        """Writes a new key of that account to a file. Returns its id."""
        key = self.command("access", "key", "create", "app")
        file.write_text(key)
        return key.split(".")[1]

    def authority(self, name: str) -> Path:
        """Makes a folder with a CA, and its certificates `n1` and `alice`."""
        folder = self.folder / name
        folder.mkdir()
        new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc"
        signed = "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1"
        for one, more in (("ca", ""), ("n1", signed), ("alice", signed)):
            line = f"{new} -subj /CN={name}-{one} -keyout {one}.key -out {one}.pem {more}"
            subprocess.run(line.split(), cwd=folder, check=True, capture_output=True)
        return folder

    def _stop(self) -> None:
        if self._process:
            self._process.kill()
            self._process.wait()

    def __enter__(self) -> OwnAgent:
        return self

    def __exit__(self, *_: object) -> None:
        self._stop()
        self._temporary.cleanup()


def _free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports
