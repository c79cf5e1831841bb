"""Suspends an agent of the test cluster for a while, as if it hung."""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from quorate import Client, ClientOptions, errors


@dataclass
class Follower:
    """An agent without which the other agents continue at once."""

    endpoint: str
    process: int
    others: list[str]

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Suspends the agent for the duration of the block."""
        os.kill(self.process, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self.process, signal.SIGCONT)


def a_follower(endpoints: list[str]) -> Follower:
    """Returns an agent that does not lead, is current and serves sessions. An agent that was frozen needs time for that."""
    with Client(endpoints) as client:
        leaders = {voter.node_name for voter in client.quorum.voters().voters if voter.leader}
    while True:
        for endpoint in endpoints:
            with Client(ClientOptions([endpoint], call_timeout=1)) as client:
                response = client.agent()
                agent = response.agent
                if agent.node_name in leaders or response.header.stale:
                    continue
                program = Path(f"/proc/{agent.pid}/cmdline")
                if not (program.exists() and agent.api_address.encode() in program.read_bytes()):
                    pytest.skip("the agents are not processes of this machine")
                try:
                    client.open_session().close()
                except errors.DeadlineExceeded, errors.Unavailable:
                    continue
                return Follower(endpoint, agent.pid, [other for other in endpoints if other != endpoint])
