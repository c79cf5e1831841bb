"""Child processes that inherit a client, and what it holds."""

import os
import subprocess
import sys
from pathlib import Path

import pytest


def run(program: str, endpoints: list[str], **variables: str) -> None:
    command = [sys.executable, str(Path(__file__).with_name("forking.py")), program, *endpoints]
    subprocess.run(command, env=os.environ | variables, check=True, timeout=90)


@pytest.mark.parametrize("program", ["threads", "tasks"])
def test_child_neither_uses_nor_releases_what_parent_holds(program: str, endpoints: list[str]) -> None:
    # With open streams, the fork handlers of gRPC sometimes abort the child, whatever it does.
    run(program, endpoints, GRPC_ENABLE_FORK_SUPPORT="0")


def test_child_uses_idle_client_and_is_warned_of_busy_one(endpoints: list[str]) -> None:
    run("preloaded", endpoints)
