"""The line protocol between the conformance runner and a driver."""

import json
import sys
import threading
from typing import Any

from quorate.errors import ConnectionLost, DeadlineExceeded, OptionsError, QuorateError, Refused, Unavailable

KINDS = {
    OptionsError: "options",
    Refused: "refused",
    Unavailable: "unavailable",
    DeadlineExceeded: "deadline",
    TimeoutError: "deadline",
    ConnectionLost: "lost",
}
_writing = threading.Lock()


def read(line: bytes) -> tuple[int, str, dict[str, Any]]:
    """Returns the number, the operation and the arguments of a step."""
    args = json.loads(line)
    return args.pop("id"), args.pop("op"), args


def answer(number: int, result: dict[str, Any]) -> None:
    """Reports that a step is done."""
    _write({"id": number, "ok": result})


def failed(number: int, error: Exception) -> None:
    """Reports that a step has failed."""
    kind = next((kind for known, kind in KINDS.items() if isinstance(error, known)), "other")
    reason = error.reason if isinstance(error, QuorateError) else None
    unknown = isinstance(error, QuorateError) and error.outcome_unknown
    text = f"{type(error).__name__}: {error}"
    _write({"id": number, "error": {"kind": kind, "reason": reason, "outcome_unknown": unknown, "text": text}})


def _write(message: dict[str, Any]) -> None:
    with _writing:
        sys.stdout.write(json.dumps(message) + "\n")
        sys.stdout.flush()
