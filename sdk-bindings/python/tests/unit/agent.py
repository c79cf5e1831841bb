"""An agent for tests, which sends participants the messages of a script."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NoReturn, Self, TypeAlias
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

Step: TypeAlias = v1.ParticipateResponse | threading.Event | grpc.StatusCode | str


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


Answer: TypeAlias = Callable[[bytes, grpc.ServicerContext], Message]


class Mute(grpc.GenericRpcHandler):
    """An agent that accepts every call, and answers only those for which it has a function."""

    def __init__(self, **answers: Answer) -> None:
        self._answers = answers
        self._server = grpc.server(ThreadPoolExecutor(), handlers=[self])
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


def hang(context: grpc.ServicerContext) -> Iterator[bytes]:
    """Sends nothing until the caller gives up."""
    over = threading.Event()
    context.add_callback(over.set)
    over.wait(60)
    yield from ()


def refuse(context: grpc.ServicerContext, code: grpc.StatusCode, reason: str) -> NoReturn:
    """Refuses a call as an agent does."""
    detail = any_pb2.Any()
    detail.Pack(error_details_pb2.ErrorInfo(reason=reason, domain="quorate.v1"))
    status = status_pb2.Status(code=code.value[0], details=[detail])
    context.set_trailing_metadata((("grpc-status-details-bin", status.SerializeToString()),))
    context.abort(code, reason)
