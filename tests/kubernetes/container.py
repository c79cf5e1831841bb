"""container.py start|exec FILE [COMMAND...]: runs a command in a container, in namespaces that the caller provides.

`start` first makes the root file system. FILE is a `Container` as JSON.
"""

from __future__ import annotations

import ctypes
import json
import os
import signal
import socket
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

PR_CAPBSET_DROP = 24
PR_SET_NO_NEW_PRIVS = 38


@dataclass
class Container:
    """The settings of a container."""

    hostname: str
    root: str
    mounts: list[tuple[str, str, bool]]
    """Source, target, and whether it is read-only."""
    environment: dict[str, str]
    user: int
    groups: list[int]
    """The primary group comes first."""


def make_root(container: Container) -> None:
    """Mounts a read-only root file system."""
    root = Path(container.root)
    table = [f"{root} {root} none bind"]
    for source, target, is_read_only in container.mounts:
        point = root / target.lstrip("/")
        point.parent.mkdir(parents=True, exist_ok=True)
        point.mkdir() if Path(source).is_dir() else point.touch()
        table.append(f"{source} {point} none bind,{'ro' if is_read_only else 'rw'}")
    (root / "proc").mkdir()
    table.append(f"proc {root}/proc proc defaults")
    root.with_name("fstab").write_text("\n".join(table) + "\n")
    subprocess.run(["mount", "--all", "--fstab", root.with_name("fstab")], check=True)
    subprocess.run(["mount", "-o", "remount,bind,ro", root], check=True)
    socket.sethostname(container.hostname)


def enter(container: Container, command: list[str]) -> None:
    """Replaces this process with the command, which has no capabilities and can gain none."""
    prctl = ctypes.CDLL(None).prctl
    for capability in range(int(Path("/proc/sys/kernel/cap_last_cap").read_text()) + 1):
        prctl(PR_CAPBSET_DROP, capability, 0, 0, 0)
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    # Python ignores these signals, and the command would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    os.chroot(container.root)
    os.chdir("/")
    os.setgroups(container.groups)
    os.setgid(container.groups[0])
    os.setuid(container.user)
    os.execve(Path(container.environment["PATH"], command[0]), command, container.environment)


if __name__ == "__main__":
    action, file, *words = sys.argv[1:]
    settings = Container(**json.loads(Path(file).read_text()))
    if action == "start":
        make_root(settings)
    enter(settings, words)
