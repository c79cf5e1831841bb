"""Whether a problem with the access key ends a call, a watch, a session or a participation."""

from dataclasses import replace

import grpc

from quorate._core.failure import Failure
from quorate._core.key import CurrentKey
from quorate._core.plaintext import KeyWithheld


class KeyRetry:
    """Follows the attempts of one call or stream."""

    def __init__(self, key: CurrentKey, endpoints: int) -> None:
        self._key = key
        self._endpoints = endpoints
        self._sent: str | None = None
        self._skipped = 0
        """The number of endpoints in a row that must not get the key."""
        self._skipped_before = 0
        """The same without the last attempt."""

    def begin(self) -> None:
        """Records the start of an attempt."""
        self._sent = self._key.get()
        self._skipped, self._skipped_before = 0, self._skipped

    def failure(self, endpoint: str, error: grpc.RpcError) -> Failure:
        """Returns the failure of the last attempt."""
        failure = Failure(endpoint, error)
        if failure.answer.reason == "BAD_KEY":
            failure.is_key_renewed = self._key.reload() != self._sent
        elif isinstance(error, KeyWithheld):
            self._skipped = self._skipped_before + 1
            if self._skipped >= self._endpoints:
                failure.answer = replace(failure.answer, code=grpc.StatusCode.UNAUTHENTICATED, reason="BAD_KEY")
        return failure
