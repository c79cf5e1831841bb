"""An agent for tests, which sends participants the messages of a script."""

import queue
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, NoReturn, Self
from urllib.parse import quote

import grpc
from google.protobuf import any_pb2
from google.protobuf.message import Message
from google.rpc import error_details_pb2, status_pb2

from quorate import v1

HEAR = "hear"
"""Waits for a message of the program."""
HANG = "hang"
"""Sends nothing any more."""

type Step = v1.ParticipateResponse | threading.Event | grpc.StatusCode | str


def order(epoch: int, phase: v1.Phase.ValueType) -> v1.ParticipateResponse:
    """An order to run a phase."""
    return v1.ParticipateResponse(order=v1.PhaseOrder(epoch=epoch, phase=phase))


def isolated(phase: v1.Phase.ValueType) -> v1.ParticipateResponse:
    """The message that the program was late."""
    return v1.ParticipateResponse(isolated=v1.Isolated(phase=phase))


class Agent:
    """An agent that plays the script on each stream, and then ends the stream."""

    def __init__(self, *script: Step) -> None:
        self.heard: list[str] = []
        """The messages of the programs."""
        self.script = list(script)
        self.over = threading.Event()
        """Set when a stream has ended."""
        self._server = grpc.server(ThreadPoolExecutor())
        method = grpc.stream_stream_rpc_method_handler(
            self._participate, v1.ParticipateRequest.FromString, v1.ParticipateResponse.SerializeToString
        )
        service = grpc.method_handlers_generic_handler("quorate.v1.RecoveryService", {"Participate": method})
        self._server.add_generic_rpc_handlers((service,))
        self.endpoint = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"

    def _participate(self, said: Any, context: Any) -> Iterator[v1.ParticipateResponse]:
        context.add_callback(self.over.set)
        self._hear(next(said))
        for step in self.script:
            match step:
                case v1.ParticipateResponse():
                    yield step
                case threading.Event():
                    step.wait(60)
                case grpc.StatusCode():
                    context.abort(step, "as the script says")
                case "hear":
                    self._hear(next(said))
                case _:
                    self.over.wait(60)

    def _hear(self, said: v1.ParticipateRequest) -> None:
        if said.HasField("participant"):
            self.heard.append(f"is {said.participant.name}")
        else:
            self.heard.append(f"done {said.done.epoch} {v1.Phase.Name(said.done.phase)}")

    def __enter__(self) -> Agent:
        self._server.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.over.set()
        self._server.stop(0).wait()


type Answer = Callable[[bytes, grpc.ServicerContext], Message]


class Mute(grpc.GenericRpcHandler):
    """An agent that accepts every call, and answers only those for which it has a function."""

    def __init__(self, **answers: Answer) -> None:
        self._answers = answers
        self._server = grpc.server(ThreadPoolExecutor(16), handlers=[self])
        self.endpoint = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[Any, Any]:
        answer = self._answers.get(str(handler_call_details.method).rpartition("/")[2])
        if answer:
            return grpc.unary_unary_rpc_method_handler(
                lambda request, context: answer(request, context).SerializeToString()
            )
        return grpc.stream_stream_rpc_method_handler(lambda _, context: hang(context))

    def __enter__(self) -> Self:
        self._server.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.stop(0).wait()


class Refusing(Mute):
    """An agent that refuses every call by its headers. It also listens at a Unix socket, if it gets a path."""

    def __init__(self, code: grpc.StatusCode, reason: str, socket: str = "") -> None:
        super().__init__()
        self.shown: list[str | bytes | None] = []
        """The metadata `authorization` of each call."""
        self._refusal = (code, reason)
        if socket:
            self._server.add_insecure_port(f"unix:{quote(socket)}")

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[Any, Any]:
        self.shown.append(dict(handler_call_details.invocation_metadata).get("authorization"))
        return grpc.stream_stream_rpc_method_handler(lambda _, context: refuse(context, *self._refusal))


class Voter(Mute):
    """An agent that can be cut off, with a lock that is held until it is freed. Its watches send many bookmarks."""

    def __init__(self, *, stale: bool = False) -> None:
        super().__init__()
        self.stale = stale
        self.is_frozen = False
        """Whether calls get no answer and watches no message."""
        self.is_free = False
        """Whether the lock can be granted."""
        self.cuts: list[grpc.StatusCode] = []
        """The errors with which a proxy ends the next calls, except for GetQuorum."""
        self.calls: list[tuple[str, bool, bytes]] = []
        """The method of each call, whether it required quorum, and its request."""

    def required(self, method: str) -> list[bool]:
        """Returns for each call of a method whether it required quorum."""
        return [required for name, required, _ in self.calls if name == method]

    def requests(self, method: str) -> list[bytes]:
        """Returns the requests of a method."""
        return [request for name, _, request in self.calls if name == method]

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[Any, Any]:
        method = str(handler_call_details.method).rpartition("/")[2]
        required = dict(handler_call_details.invocation_metadata).get("quorate-require-quorum") == "true"
        return grpc.stream_stream_rpc_method_handler(
            partial(self._serve, method, required), response_serializer=lambda message: message.SerializeToString()
        )

    def _serve(self, method: str, required: bool, requests: Iterator[bytes], context: Any) -> Iterator[Message]:
        self.calls.append((method, required, next(requests)))
        if method != "GetQuorum" and self.cuts:
            context.abort(self.cuts.pop(0), "cut by a proxy")
        while context.is_active():
            header = v1.ResponseHeader(stale=self.stale)
            if header.stale and required and method not in ("GetQuorum", "WatchQuorum", "KeepAlive"):
                refuse(context, grpc.StatusCode.UNAVAILABLE, "STALE")
            match method:
                case _ if self.is_frozen:
                    pass
                case "WatchValues" | "WatchQuorum":
                    yield v1.WatchValuesResponse(header=header, cursor="c1" if method == "WatchValues" else "")
                case "GetQuorum":
                    # An agent that lacks a current copy may still have quorum.
                    yield v1.GetQuorumResponse(header=header, quorum=v1.Quorum(granted=True))
                    return
                case "PutValue" if header.stale:
                    refuse(context, grpc.StatusCode.UNAVAILABLE, "QUORUM_LOST")
                case "AcquireLock" if not self.is_free:
                    pass
                case _:
                    # The header has the same field number in all responses.
                    yield v1.GetValueResponse(header=header)
                    return
            time.sleep(0.02)


type Refusal = tuple[grpc.StatusCode, str]
"""A code and a reason. Without a reason, it is the error of a proxy."""
CUT: Refusal = (grpc.StatusCode.UNAVAILABLE, "")


class Scripted(Mute):
    """An agent whose calls take their responses from a queue, and wait while it is empty. Probes are always answered."""

    def __init__(self, *steps: Message | Refusal) -> None:
        super().__init__(GetQuorum=lambda *_: v1.GetQuorumResponse())
        self.requests: list[bytes] = []
        self._steps: queue.SimpleQueue[Message | Refusal] = queue.SimpleQueue()
        self.send(*steps)

    def send(self, *steps: Message | Refusal) -> None:
        """Adds responses."""
        for step in steps:
            self._steps.put(step)

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[Any, Any]:
        method = str(handler_call_details.method).rpartition("/")[2]
        if method in self._answers:
            return super().service(handler_call_details)
        return grpc.unary_stream_rpc_method_handler(partial(self._serve, method))

    def _serve(self, method: str, request: bytes, context: grpc.ServicerContext) -> Iterator[bytes]:
        self.requests.append(request)
        while context.is_active():
            try:
                step = self._steps.get(timeout=0.02)
            except queue.Empty:
                continue
            if isinstance(step, tuple):
                if not step[1]:
                    context.abort(step[0], "the proxy failed to connect again")
                refuse(context, *step, "refused; nothing was changed")
            yield step.SerializeToString()
            if not method.startswith("Watch"):
                return


def hang(context: grpc.ServicerContext) -> Iterator[bytes]:
    """Sends nothing until the caller gives up."""
    over = threading.Event()
    context.add_callback(over.set)
    over.wait(60)
    yield from ()


def refuse(context: grpc.ServicerContext, code: grpc.StatusCode, reason: str, text: str = "", **metadata: str) -> NoReturn:
    """Refuses a call as an agent does."""
    detail = any_pb2.Any()
    detail.Pack(error_details_pb2.ErrorInfo(reason=reason, domain="quorate.v1", metadata=metadata))
    status = status_pb2.Status(code=code.value[0], details=[detail])
    context.set_trailing_metadata((("grpc-status-details-bin", status.SerializeToString()),))
    context.abort(code, text or reason)
