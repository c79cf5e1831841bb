# Made from conformance/aio_driver.py by tools/make_sync.py. Do not edit.
"""The conformance driver for synchronous programs. `sync_driver.py` is made from it.

tests/conformance/README.md describes its operations.
"""

import sys
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).parent))

from sync_lines import Told, serve, within

from quorate import (
    Barrier,
    Cache,
    Client,
    ClientOptions,
    Election,
    Lock,
    Participant,
    ParticipantOptions,
    Participation,
    QuorumLease,
    Session,
    Watch,
    v1,
)
from quorate._core.messages import Token, seconds
from quorate.errors import OptionsError
from quorate.notices import Failed, Isolated, Notice

Args = dict[str, Any]
Result = dict[str, Any]


class Driver:
    """The objects of a scenario, by the names that the scenario gave them."""

    def __init__(self) -> None:
        self.clients: dict[str, Client] = {}
        self.sessions: dict[str, Session] = {}
        self.quorums: dict[str, QuorumLease] = {}
        self.locks: dict[tuple[str, str], Lock] = {}
        self.elections: dict[tuple[str, str], Election] = {}
        self.barriers: dict[tuple[str, str], tuple[Args, Barrier]] = {}
        self.watches: dict[str, Watch[Any]] = {}
        self.caches: dict[str, Cache[Any]] = {}
        self.programs: dict[str, tuple[Program, Participation | OptionsError]] = {}

    def do(self, op: str, args: Args) -> Result:
        """Carries out one step."""
        step: Callable[[Args], Result] = getattr(self, f"do_{op}")
        return step(args)

    def do_connect(self, args: Args) -> Result:
        names = ("call_timeout", "attempt_timeout", "rounds", "at", "key", "require_quorum")
        options = {name: args[name] for name in names if name in args}
        self.clients[args["client"]] = Client(ClientOptions(args["endpoints"], **options))
        return {}

    def do_close_client(self, args: Args) -> Result:
        self.clients.pop(args["client"]).close()
        return {}

    def do_agent(self, args: Args) -> Result:
        answer = self.client(args).agent()
        return {"node": answer.header.node_name}

    def do_caller(self, args: Args) -> Result:
        answer = self.client(args).caller()
        return {"account": answer.caller.account, "may": list(answer.may)}

    def do_view(self, args: Args) -> Result:
        answer = self.client(args).membership.view()
        return {
            "members": [member.node_name for member in answer.view.members],
            "state": enum_shown(v1.ViewState, answer.state),
        }

    def do_nodes(self, args: Args) -> Result:
        return {"nodes": sorted([node.node_name for node in self.client(args).membership.nodes()])}

    def do_sites(self, args: Args) -> Result:
        return {"sites": [site.site_name for site in self.client(args).sites.list()]}

    def do_quorum(self, args: Args) -> Result:
        answer = self.client(args).quorum.get()
        return {"has": answer.quorum.granted, "epoch": answer.quorum.epoch}

    def do_await_quorum(self, args: Args) -> Result:
        lease = self.quorums[args["quorum"]] = self.client(args).await_quorum(args.get("timeout"))
        return {"epoch": lease.epoch}

    def do_has_quorum(self, args: Args) -> Result:
        return {"valid": self.quorums[args["quorum"]].is_valid()}

    def do_quorum_lost(self, args: Args) -> Result:
        self.quorums[args["quorum"]].wait_lost()
        return {}

    def do_close_quorum(self, args: Args) -> Result:
        self.quorums[args["quorum"]].close()
        return {}

    def do_open_session(self, args: Args) -> Result:
        options = {key: args[key] for key in ("ttl", "label", "group") if key in args}
        session = self.client(args).open_session(**options)
        self.sessions[args["session"]] = session
        return {"id": session.id, "token": session.token}

    def do_resume_session(self, args: Args) -> Result:
        session = self.client(args).resume_session(args["token"])
        self.sessions[args["session"]] = session
        return {"id": session.id, "token": session.token}

    def do_close_session(self, args: Args) -> Result:
        self.session(args).close()
        return {}

    def do_detach_session(self, args: Args) -> Result:
        return {"token": self.session(args).detach()}

    def do_valid(self, args: Args) -> Result:
        session = self.session(args)
        return {"valid": session.is_valid(), "left": session.left}

    def do_wait_lost(self, args: Args) -> Result:
        loss = self.session(args).wait_lost(args.get("margin", 0.0))
        return {"reason": getattr(loss.error, "reason", None)}

    def do_acquire(self, args: Args) -> Result:
        lock = self.lock(args)
        if args.get("try"):
            return {"token": shown(lock.try_acquire())}
        return {"token": shown(lock.acquire(**patience(args)))}

    def do_release(self, args: Args) -> Result:
        self.lock(args).release()
        return {}

    def do_held(self, args: Args) -> Result:
        return {"valid": self.lock(args).is_valid()}

    def do_lock(self, args: Args) -> Result:
        answer = self.client(args).locks.get(args["path"])
        return {"holders": [holder.session_id for holder in answer.holders], "waiting": answer.waiting}

    def do_campaign(self, args: Args) -> Result:
        return {"token": shown(self.election(args).campaign(**patience(args)))}

    def do_proclaim(self, args: Args) -> Result:
        self.election(args).proclaim(args["value"].encode())
        return {}

    def do_resign(self, args: Args) -> Result:
        self.election(args).resign()
        return {}

    def do_leader(self, args: Args) -> Result:
        leader = self.client(args).elections.leader(args["path"])
        return {"value": leader.value.decode() if leader else None}

    def do_bind(self, args: Args) -> Result:
        value = b"x" * args["size"] if "size" in args else args.get("value", "").encode()
        options = {key: args[key] for key in ("shared", "expected_revision") if key in args}
        answer = self.session(args).bind(args["path"], value, **options)
        return {"token": shown(Token.of(answer.token)), "revision": answer.modified_revision}

    def do_unbind(self, args: Args) -> Result:
        self.session(args).unbind(args["path"])
        return {}

    def do_name(self, args: Args) -> Result:
        found = self.client(args).names.get(args["path"])
        return {"bindings": [item_shown(binding) for binding in found]}

    def do_names(self, args: Args) -> Result:
        paths = [binding.path for binding in self.client(args).names.list(args["prefix"], **freshness(args))]
        return {"count": len(paths), "first": paths[0] if paths else None, "last": paths[-1] if paths else None}

    def do_put(self, args: Args) -> Result:
        value = b"x" * args["size"] if "size" in args else args["value"].encode()
        conditions = [self.locks[args["session"], args["lock"]].condition()] if "lock" in args else []
        values, expiry = self.client(args).values, {name: args[name] for name in ("ttl", "lease") if name in args}
        revision = values.put(args["path"], value, expected_revision=args.get("revision"), conditions=conditions, **expiry)
        stored = values.get(args["path"], revision=revision) if expiry else None
        return {"revision": revision, "lease": stored.lease_id if stored else 0}

    def do_delete(self, args: Args) -> Result:
        return {"deleted": self.client(args).values.delete(args["path"])}

    def do_delete_prefix(self, args: Args) -> Result:
        answer = self.client(args).values.delete_prefix(**path_range(args), all=args.get("all", False))
        return {"revision": answer.revision, "deleted": answer.deleted}

    def do_value(self, args: Args) -> Result:
        found = self.client(args).values.get(args["path"], revision=args.get("at_revision", 0), **freshness(args))
        return {**item_shown(found), "lease": found.lease_id} if found else {"value": None, "revision": 0, "lease": 0}

    def do_values(self, args: Args) -> Result:
        listing = self.client(args).values.list(**path_range(args), revision=args.get("at_revision", 0))
        paths = [value.path for value in listing]
        return {"count": len(paths), "first": paths[0] if paths else None, "last": paths[-1] if paths else None}

    def do_count(self, args: Args) -> Result:
        return {"count": self.client(args).values.count(**path_range(args), revision=args.get("at_revision", 0))}

    def do_change(self, args: Args) -> Result:
        revisions = args.get("revisions", {}).items()
        answer = self.client(args).values.change(
            put={path: value.encode() for path, value in args.get("put", {}).items()},
            delete=args.get("delete", ()),
            conditions=[v1.ValueCondition(path=path, modified_revision=revision) for path, revision in revisions],
            lease=args.get("lease", 0),
        )
        return {"revision": answer.revision, "changed": answer.changed}

    def do_grant_lease(self, args: Args) -> Result:
        return lease_shown(self.client(args).values.grant_lease(args["ttl"]))

    def do_renew_lease(self, args: Args) -> Result:
        return lease_shown(self.client(args).values.renew_lease(args["lease"]))

    def do_lease(self, args: Args) -> Result:
        return lease_shown(self.client(args).values.get_lease(args["lease"]))

    def do_revoke_lease(self, args: Args) -> Result:
        answer = self.client(args).values.revoke_lease(args["lease"])
        return {"deleted": answer.deleted}

    def do_first(self, args: Args) -> Result:
        return {"first": self.client(args).values.first_in_period(args["path"], args["period"], args["who"])}

    def do_end_session(self, args: Args) -> Result:
        self.client(args).end_session(args["session_id"], args.get("release_now", False))
        return {}

    def do_end_reservation(self, args: Args) -> Result:
        self.client(args).end_reservation(args.get("path"))
        return {}

    def do_enter(self, args: Args) -> Result:
        return {"generation": self.barrier(args).enter(**patience(args), generation=args.get("generation", 0))}

    def do_meet(self, args: Args) -> Result:
        options = {name: args[name] for name in ("rank_only", "generation") if name in args}
        met = self.barrier(args).meet(args.get("value", "").encode(), **patience(args), **options)
        return {
            "generation": met.generation,
            "token": shown(met.token),
            "rank": met.rank,
            "size": met.size,
            "names": [one.name for one in met.participants],
            "values": [value.decode() for value in met.values],
            "absent": absent_shown(met.absent),
            "absent_total": met.absent_total,
        }

    def do_leave(self, args: Args) -> Result:
        return {"generation": self.barrier(args).leave(timeout=args.get("timeout"))}

    def do_leave_with_result(self, args: Args) -> Result:
        left = self.barrier(args).leave_with_result(timeout=args.get("timeout"))
        return {"generation": left.generation, "absent": absent_shown(left.absent)}

    def do_abort(self, args: Args) -> Result:
        return {"generation": self.barrier(args).abort(args["reason"])}

    def do_barrier(self, args: Args) -> Result:
        answer = self.client(args).barriers.get(args["path"], **freshness(args))
        return {"arrived": len(answer.arrived_session_ids), "missing": answer.missing}

    def do_watch(self, args: Args) -> Result:
        client, cursor = self.client(args), args.get("cursor", "")
        match args["kind"]:
            case "names":
                watch: Watch[Any] = client.names.watch(args.get("path", ""), cursor=cursor)
            case "values":
                options = {name: args[name] for name in ("exact", "with_previous", "after_revision") if name in args}
                watch = client.values.watch(args.get("path", ""), cursor=cursor, **options)
            case "events":
                watch = client.events.watch(path_prefix=args.get("path", ""), cursor=cursor)
            case "membership":
                watch = client.membership.watch(cursor=cursor)
            case "leader":
                watch = client.elections.observe(args["path"])
            case "barrier":
                watch = client.barriers.watch(args["path"])
            case kind:
                raise ValueError(f"no such watch: {kind}")
        self.watches[args["watch"]] = watch
        return {}

    def do_next(self, args: Args) -> Result:
        watch = self.watches[args["watch"]]
        while True:
            message = within(args.get("timeout", 10.0), watch.__next__)
            kind = message.WhichOneof("message")
            if kind != "bookmark":
                result = {"cursor": watch.cursor, **message_shown(kind, getattr(message, kind) if kind else None)}
                if kind in ("put", "deleted"):
                    result["previous"] = item_shown(message.previous)["value"] if message.HasField("previous") else None
                return result

    def do_stale(self, args: Args) -> Result:
        return {"stale": self.watches[args["watch"]].stale}

    def do_close_watch(self, args: Args) -> Result:
        self.watches.pop(args["watch"]).close()
        return {}

    def do_open_cache(self, args: Args) -> Result:
        client = self.client(args)
        service = client.names if args["kind"] == "names" else client.values
        self.caches[args["cache"]] = service.cache(args["prefix"])
        return {}

    def do_cached(self, args: Args) -> Result:
        cache = self.caches[args["cache"]]
        entry = cache.get(args.get("path", "")) or ()
        values = sorted(item.value.decode() for item in (entry if isinstance(entry, tuple) else [entry]))
        return {"paths": sorted(cache.entries()), "revision": cache.revision, "stale": cache.stale, "values": values}

    def do_close_cache(self, args: Args) -> Result:
        self.caches[args["cache"]].close()
        return {}

    def do_recovery(self, args: Args) -> Result:
        recovery = self.client(args).recovery.get()
        stage = enum_shown(v1.RecoveryStage, recovery.stage).removeprefix("RECOVERY_STAGE_")
        names = sorted(program.name for node in recovery.nodes for program in node.participants)
        return {"stage": stage, "epoch": recovery.epoch, "participants": names}

    def do_participate(self, args: Args) -> Result:
        options: Args = {key: args[key] for key in ("level", "requires", "deadline", "late") if key in args}
        if "idle" in args:
            options["idle_timeout"] = args["idle"]
        program = Program()
        try:
            taking_part = self.client(args).participate(ParticipantOptions(args["participant"], **options), program)
            self.programs[args["participant"]] = (program, taking_part)
        except OptionsError as error:
            self.programs[args["participant"]] = (program, error)
        return {}

    def do_phase(self, args: Args) -> Result:
        result: Result = self.program(args).phases.get(args.get("timeout", 30.0))
        return result

    def do_notice(self, args: Args) -> Result:
        result: Result = self.program(args).notices.get(args.get("timeout", 30.0))
        return result

    def do_finish(self, args: Args) -> Result:
        self.program(args).finish(args.get("error"))
        return {}

    def do_participation(self, args: Args) -> Result:
        _, taking_part = self.programs.pop(args["participant"])
        if isinstance(taking_part, OptionsError):
            raise taking_part
        taking_part.wait()
        raise ValueError("it ended without an error")

    def do_stop_participating(self, args: Args) -> Result:
        program, taking_part = self.programs.pop(args["participant"])
        program.finish("it is stopped")
        if isinstance(taking_part, Participation):
            taking_part.close()
        return {}

    def do_background(self, _: Args) -> Result:
        return {"left": sorted(thread.name for thread in threading.enumerate() if thread.name.startswith("quorate "))}

    def client(self, args: Args) -> Client:
        return self.clients[args["client"]]

    def program(self, args: Args) -> Program:
        return self.programs[args["participant"]][0]

    def session(self, args: Args) -> Session:
        return self.sessions[args["session"]]

    def lock(self, args: Args) -> Lock:
        key = (args["session"], args["path"])
        if key not in self.locks:
            options = {name: args[name] for name in ("mode", "limit", "delay") if name in args}
            self.locks[key] = self.session(args).lock(args["path"], **options)
        return self.locks[key]

    def election(self, args: Args) -> Election:
        key = (args["session"], args["path"])
        if key not in self.elections:
            self.elections[key] = self.session(args).election(args["path"], args.get("value", "").encode())
        return self.elections[key]

    def barrier(self, args: Args) -> Barrier:
        key = (args["session"], args["path"])
        parties = ("count", "members", "group", "least", "most", "last_call")
        names = (*parties, "double", "departure", "deadline", "stays_open", "participant")
        options = {name: args[name] for name in names if name in args}
        known = self.barriers.get(key)
        if known is None or options not in (known[0], {}):
            known = self.barriers[key] = (options, self.session(args).barrier(args["path"], **options))
        return known[1]


class Program(Participant):
    """A participant that completes each phase when the scenario says so."""

    def __init__(self) -> None:
        self.phases = Told()
        self.notices = Told()
        self._finish = Told()

    def finish(self, error: str | None) -> None:
        """Ends the current phase."""
        self._finish.put(error)

    def prepare(self, epoch: int | None) -> None:
        self._perform("PREPARE", epoch, None)

    def recover(self, epoch: int, changed: threading.Event) -> None:
        self._perform("RECOVER", epoch, changed)

    def resume(self, epoch: int, changed: threading.Event) -> None:
        self._perform("RESUME", epoch, changed)

    def _perform(self, phase: str, epoch: int | None, changed: threading.Event | None) -> None:
        self._finish = Told()
        self.phases.put({"phase": phase, "epoch": epoch})
        error = self._finish.get_until(changed)
        if error:
            raise RuntimeError(error)

    def notice(self, notice: Notice) -> None:
        shown: Result = {"kind": type(notice).__name__.lower()}
        if isinstance(notice, Failed | Isolated):
            shown["phase"] = notice.phase.upper()
        self.notices.put(shown)


def patience(args: Args) -> Args:
    """The arguments for a wait: the timeout, and whether to keep the place."""
    return {name: args[name] for name in ("timeout", "keep_place") if name in args}


def freshness(args: Args) -> Args:
    return {"latest": False} if args.get("local") else {}


def path_range(args: Args) -> Args:
    """The arguments for a range of values."""
    bounds = {name: args[key] for name, key in (("start", "start"), ("end", "end_before")) if key in args}
    return {"prefix": args.get("prefix", ""), **bounds}


def lease_shown(lease: v1.ValueLease) -> Result:
    """A lease with its times in seconds."""
    return {"lease": lease.id, "ttl": seconds(lease.ttl), "remaining": seconds(lease.remaining)}


def shown(token: Token | None) -> list[int] | None:
    """A token as a list. Lists of tokens compare like the tokens."""
    return [token.epoch, token.counter] if token else None


def enum_shown(enum: Any, value: int) -> str:
    """The name of an enum value; its number if a later version has added it."""
    return str(enum.Name(value)) if value in enum.values() else str(value)


def absent_shown(absent: Sequence[v1.AbsentParticipant]) -> list[str]:
    """Absent participants as ``NAME:REASON``."""
    return [f"{one.name}:{enum_shown(v1.AbsenceReason, one.reason)}" for one in absent]


def item_shown(item: v1.Binding | v1.Value) -> Result:
    """A binding or a durable value. A long value is shown by its length."""
    value = item.value
    text = value.decode() if len(value) <= 256 else None
    return {"path": item.path, "value": text, "size": len(value), "revision": item.modified_revision}


def message_shown(kind: str | None, message: Any) -> Result:
    """A message of a watch. Later versions may send kinds that this one does not know."""
    result: Result = {"kind": kind}
    if hasattr(message, "reason") and kind in ("snapshot", "coordination"):
        result["reason"] = enum_shown(v1.SnapshotReason, message.reason)
    if kind == "event":
        result["event"] = message.WhichOneof("kind")
    if kind in ("bound", "put"):
        result |= item_shown(message)
    if kind == "deleted":
        result |= {"path": message.path, "revision": message.revision}
    if kind == "unbound":
        result |= {"path": message.binding.path, "end": enum_shown(v1.EndReason, message.reason)}
    items = getattr(message, "bindings", getattr(message, "values", None))
    if kind == "snapshot" and items is not None:
        result |= {"paths": [item.path for item in items], "more": message.more, "first": message.first}
    return result


if __name__ == "__main__":
    serve(Driver())
