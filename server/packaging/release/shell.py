"""Runs other programs, and turns their failures into messages."""

from __future__ import annotations

import os
import shlex
import subprocess
from collections.abc import Container, Mapping
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
"""The checkout that contains this file."""
TOOLS = ROOT / ".tools/bin"
"""The programs that .ci/need installs."""


class ReleaseError(Exception):
    """A failure whose message is complete without a stack trace."""


def say(step: str) -> None:
    """Announces a step."""
    print(f"\n== {step}", flush=True)


def _run(command: list[str], cwd: Path, env: Mapping[str, str] | None, codes: Container[int], pipe: int | None) -> str:
    # A nested make must not inherit the variables of `make release`.
    inherited = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL")}
    inherited["PATH"] = f"{TOOLS}:{inherited.get('PATH', os.defpath)}"
    try:
        done = subprocess.run(
            command,
            cwd=cwd,
            env={**inherited, **(env or {})},
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=pipe,
            stderr=pipe,
        )
    except OSError as error:
        raise ReleaseError(f"cannot run {command[0]}: {error.strerror}") from error
    if done.returncode not in codes:
        detail = (done.stderr or done.stdout or "").strip()[-2000:]
        raise ReleaseError(f"`{shlex.join(command)}` ended with code {done.returncode}\n{detail}".strip())
    return (done.stdout or "").strip()


def output(
    *command: str | Path, cwd: Path = ROOT, env: Mapping[str, str] | None = None, codes: Container[int] = (0,)
) -> str:
    """Returns what a command prints. Its exit code must be among `codes`."""
    return _run(list(map(str, command)), cwd, env, codes, subprocess.PIPE)


def run(*command: str | Path, cwd: Path = ROOT, env: Mapping[str, str] | None = None) -> None:
    """Runs a command that must succeed, and lets it print."""
    _run(list(map(str, command)), cwd, env, (0,), None)
