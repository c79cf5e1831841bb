/**
 * The conformance driver. tests/conformance/README.md describes its operations.
 *
 * @module
 */

import type { DescEnum } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import {
  type Barrier,
  type BarrierOptions,
  type Cache,
  Client,
  DeadlineExceeded,
  type Election,
  type EnterOptions,
  type Lock,
  type PathRange,
  type QuorumLease,
  type Session,
  type Token,
  type Value,
  type ValueCondition,
  v1,
  type WaitOptions,
  type Watch,
} from "quorate";
import { type Args, type Result, serve } from "./lines.js";
import { Program } from "./program.js";

/** A message of any watch. */
type Message =
  | v1.WatchNamesResponse
  | v1.WatchValuesResponse
  | v1.WatchEventsResponse
  | v1.WatchMembershipResponse
  | v1.ObserveLeaderResponse
  | v1.WatchBarrierResponse;

/** Objects of a scenario, by the names that the scenario gave them. Each is made when it is first used. */
class Known<T> {
  readonly #things = new Map<string, T>();

  put(thing: T, ...name: string[]): T {
    this.#things.set(name.join(" "), thing);
    return thing;
  }

  find(...name: string[]): T | undefined {
    return this.#things.get(name.join(" "));
  }

  get(...name: string[]): T {
    const thing = this.find(...name);
    if (thing === undefined) throw new Error(`nothing is called ${name.join(" ")}`);
    return thing;
  }
}

const clients = new Known<Client>();
const quorums = new Known<QuorumLease>();
const sessions = new Known<Session>();
const locks = new Known<Lock>();
const elections = new Known<Election>();
const barriers = new Known<{ options: BarrierOptions; barrier: Barrier }>();
/** The participants, with the signal that ends each one, and the error with which it ended. */
const programs = new Known<{ program: Program; stop: AbortController; ended: Promise<unknown> }>();
const caches = new Known<Cache<v1.Value | readonly v1.Binding[]>>();
const watches = new Known<{ watch: Watch<Message>; pending?: Promise<IteratorResult<Message>> | undefined }>();

/** Resources of the driver itself: its standard input and output. */
const OWN = new Set(["PipeWrap"]);

const steps: Record<string, (args: Args) => Promise<Result> | Result> = {
  connect(args) {
    const { endpoints, rounds, at, key } = args;
    const callTimeoutMs = ms(args.call_timeout);
    const attemptTimeoutMs = ms(args.attempt_timeout);
    const options = { endpoints, callTimeoutMs, attemptTimeoutMs, rounds, at, key, requireQuorum: args.require_quorum };
    clients.put(new Client(options), args.client);
    return {};
  },
  async close_client(args) {
    await clients.get(args.client).close();
    return {};
  },
  async agent(args) {
    const answer = await clients.get(args.client).agent();
    return { node: answer.header?.nodeName };
  },
  async caller(args) {
    const { caller, may } = await clients.get(args.client).caller();
    return { account: caller?.account, may };
  },
  async view(args) {
    const answer = await clients.get(args.client).membership.view();
    return {
      members: answer.view?.members.map((member) => member.nodeName),
      state: enumShown(v1.ViewStateSchema, answer.state),
    };
  },
  async nodes(args) {
    const nodes = await all(clients.get(args.client).membership.nodes());
    return { nodes: nodes.map((node) => node.nodeName).sort() };
  },
  async sites(args) {
    const sites = await clients.get(args.client).sites.list();
    return { sites: sites.map((site) => site.siteName) };
  },
  async quorum(args) {
    const { quorum } = await clients.get(args.client).quorum.get();
    return { has: quorum?.granted, epoch: quorum?.epoch };
  },
  async await_quorum(args) {
    const lease = await clients.get(args.client).awaitQuorum({ timeoutMs: ms(args.timeout) });
    return { epoch: quorums.put(lease, args.quorum).epoch };
  },
  has_quorum(args) {
    return { valid: quorums.get(args.quorum).isValid() };
  },
  async quorum_lost(args) {
    await quorums.get(args.quorum).waitLost();
    return {};
  },
  async close_quorum(args) {
    await quorums.get(args.quorum).close();
    return {};
  },
  async open_session(args) {
    const { label, group } = args;
    const session = await clients.get(args.client).openSession({ ttlMs: ms(args.ttl), label, group });
    sessions.put(session, args.session);
    return { id: session.id, token: session.token };
  },
  async resume_session(args) {
    const session = await clients.get(args.client).resumeSession(args.token);
    sessions.put(session, args.session);
    return { id: session.id, token: session.token };
  },
  async close_session(args) {
    await sessions.get(args.session).close();
    return {};
  },
  async detach_session(args) {
    return { token: await sessions.get(args.session).detach() };
  },
  valid(args) {
    const session = sessions.get(args.session);
    return { valid: session.isValid(), left: session.leftMs / 1000 };
  },
  async wait_lost(args) {
    const loss = await sessions.get(args.session).waitLost({ marginMs: ms(args.margin) });
    return { reason: loss.error?.reason ?? null };
  },
  async acquire(args) {
    const lock = lockOf(args);
    return { token: shown(await (args.try ? lock.tryAcquire() : lock.acquire(waiting(args)))) };
  },
  async release(args) {
    await lockOf(args).release();
    return {};
  },
  held(args) {
    return { valid: lockOf(args).isValid() };
  },
  async lock(args) {
    const answer = await clients.get(args.client).locks.get(args.path);
    return { holders: answer.holders.map((holder) => holder.sessionId), waiting: answer.waiting };
  },
  async campaign(args) {
    return { token: shown(await electionOf(args).campaign(waiting(args))) };
  },
  async proclaim(args) {
    await electionOf(args).proclaim(args.value);
    return {};
  },
  async resign(args) {
    await electionOf(args).resign();
    return {};
  },
  async leader(args) {
    const leader = await clients.get(args.client).elections.leader(args.path);
    return { value: leader ? text(leader.value) : null };
  },
  async bind(args) {
    const options = { shared: args.shared, expectedRevision: big(args.expected_revision) };
    const answer = await sessions.get(args.session).bind(args.path, given(args), options);
    return { token: shown(answer.token), revision: answer.modifiedRevision };
  },
  async unbind(args) {
    await sessions.get(args.session).unbind(args.path);
    return {};
  },
  async name(args) {
    const found = await clients.get(args.client).names.get(args.path);
    return { bindings: found.map(entryShown) };
  },
  async names(args) {
    return listed(await all(clients.get(args.client).names.list(args.prefix, freshness(args))));
  },
  async put(args) {
    const expectedRevision = big(args.revision);
    const conditions = args.lock ? [lockOf({ session: args.session, path: args.lock }).condition()] : [];
    const { values } = clients.get(args.client);
    const expiry = { ttlMs: ms(args.ttl), lease: big(args.lease) };
    const answer = await values.put(args.path, given(args), { expectedRevision, conditions, ...expiry });
    return { revision: answer.modifiedRevision, lease: answer.leaseId };
  },
  async delete(args) {
    return { deleted: await clients.get(args.client).values.delete(args.path) };
  },
  async delete_prefix(args) {
    const options = { ...rangeOf(args), all: args.all };
    const { revision, deleted } = await clients.get(args.client).values.deletePrefix(args.prefix, options);
    return { revision, deleted };
  },
  async value(args) {
    const found = await clients
      .get(args.client)
      .values.get(args.path, { revision: big(args.at_revision), ...freshness(args) });
    return found ? { ...entryShown(found), lease: found.leaseId } : { value: null, revision: 0, lease: 0 };
  },
  async values(args) {
    const options = { ...rangeOf(args), revision: big(args.at_revision) };
    return listed(await all(clients.get(args.client).values.list(args.prefix, options)));
  },
  async count(args) {
    const options = { ...rangeOf(args), revision: big(args.at_revision) };
    return { count: await clients.get(args.client).values.count(args.prefix, options) };
  },
  async change(args) {
    const conditions = Object.entries(args.revisions ?? {}).map(
      ([path, revision]): ValueCondition => ({ path, expectedRevision: big(revision as number) }),
    );
    const changes = { put: args.put, delete: args.delete, conditions, lease: big(args.lease) };
    const { revision, changed } = await clients.get(args.client).values.change(changes);
    return { revision, changed };
  },
  async grant_lease(args) {
    return leaseShown(await clients.get(args.client).values.grantLease(args.ttl * 1000));
  },
  async renew_lease(args) {
    return leaseShown(await clients.get(args.client).values.renewLease(BigInt(args.lease)));
  },
  async lease(args) {
    return leaseShown(await clients.get(args.client).values.getLease(BigInt(args.lease)));
  },
  async revoke_lease(args) {
    const { deleted } = await clients.get(args.client).values.revokeLease(BigInt(args.lease));
    return { deleted };
  },
  async first(args) {
    const { path, period, who } = args;
    return { first: await clients.get(args.client).values.firstInPeriod(path, period * 1000, who) };
  },
  async end_session(args) {
    await clients.get(args.client).endSession(args.session_id, args.release_now);
    return {};
  },
  async end_reservation(args) {
    await clients.get(args.client).endReservation(args.path);
    return {};
  },
  async enter(args) {
    return { generation: await barrierOf(args).enter(entering(args)) };
  },
  async meet(args) {
    const met = await barrierOf(args).meet({ ...entering(args), value: args.value, rankOnly: args.rank_only });
    return {
      generation: met.generation,
      token: shown(met.token),
      rank: met.rank ?? null,
      size: met.size,
      names: met.participants.map((one) => one.name),
      values: met.values.map(text),
      absent: met.absent.map(absentShown),
      absent_total: met.absentTotal,
    };
  },
  async leave(args) {
    return { generation: await barrierOf(args).leave({ timeoutMs: ms(args.timeout) }) };
  },
  async leave_with_result(args) {
    const { generation, absent } = await barrierOf(args).leaveWithResult({ timeoutMs: ms(args.timeout) });
    return { generation, absent: absent.map(absentShown) };
  },
  async abort(args) {
    return { generation: await barrierOf(args).abort(args.reason) };
  },
  async barrier(args) {
    const answer = await clients.get(args.client).barriers.get(args.path, freshness(args));
    return { arrived: answer.arrivedSessionIds.length, missing: answer.missing };
  },
  watch(args) {
    watches.put({ watch: watchOf(args) }, args.watch);
    return {};
  },
  async next(args) {
    const watched = watches.get(args.watch);
    for (;;) {
      // A call that times out leaves the pending message to the next call.
      watched.pending ??= watched.watch.next().finally(() => {
        watched.pending = undefined;
      });
      const { value } = await inTime(watched.pending, ms(args.timeout) ?? 10_000);
      if (value?.message.case !== "bookmark") return { cursor: watched.watch.cursor, ...messageShown(value) };
    }
  },
  stale(args) {
    return { stale: watches.get(args.watch).watch.stale };
  },
  async close_watch(args) {
    await watches.get(args.watch).watch.close();
    return {};
  },
  async open_cache(args) {
    const { names, values } = clients.get(args.client);
    caches.put(await (args.kind === "names" ? names : values).cache(args.prefix), args.cache);
    return {};
  },
  cached(args) {
    const cache = caches.get(args.cache);
    const values = [cache.get(args.path ?? "") ?? []].flat().map(({ value }) => text(value));
    const paths = [...cache.entries().keys()];
    return { paths: paths.sort(), revision: cache.revision, stale: cache.stale, values: values.sort() };
  },
  async close_cache(args) {
    await caches.get(args.cache).close();
    return {};
  },
  async recovery(args) {
    const { stage, epoch, nodes } = await clients.get(args.client).recovery.get();
    const names = nodes.flatMap((node) => node.participants).map((program) => program.name);
    const shown = enumShown(v1.RecoveryStageSchema, stage).replace("RECOVERY_STAGE_", "");
    return { stage: shown, epoch, participants: names.sort() };
  },
  participate(args) {
    const { participant, level, requires, late } = args;
    const [program, stop] = [new Program(), new AbortController()];
    const times = { deadlineMs: ms(args.deadline), idleTimeoutMs: ms(args.idle) };
    const options = { name: participant, level, requires, late, ...times, signal: stop.signal };
    const ended = clients
      .get(args.client)
      .participate(options, program)
      .catch((error) => error);
    programs.put({ program, stop, ended }, participant);
    return {};
  },
  phase(args) {
    return programs.get(args.participant).program.phases.next(ms(args.timeout) ?? 30_000);
  },
  notice(args) {
    return programs.get(args.participant).program.notices.next(ms(args.timeout) ?? 30_000);
  },
  finish(args) {
    programs.get(args.participant).program.finish(args.error);
    return {};
  },
  async participation(args) {
    throw await programs.get(args.participant).ended;
  },
  async stop_participating(args) {
    const { program, stop, ended } = programs.get(args.participant);
    stop.abort();
    // The `prepare` phase is never cancelled.
    program.finish();
    await ended;
    return {};
  },
  background() {
    const left = process.getActiveResourcesInfo();
    return { left: left.filter((kind) => !OWN.has(kind)) };
  },
};

/** The arguments for a wait: the timeout, and whether to keep the place. */
function waiting(args: Args): WaitOptions {
  return { timeoutMs: ms(args.timeout), keepPlace: args.keep_place };
}

function entering(args: Args): EnterOptions {
  return { ...waiting(args), participant: args.participant, generation: big(args.generation) };
}

function freshness(args: Args) {
  return args.local ? { latest: false } : {};
}

function rangeOf(args: Args): PathRange {
  return { start: args.start, end: args.end_before };
}

function lockOf(args: Args): Lock {
  const { session, path, mode, limit } = args;
  const known = locks.find(session, path);
  return known ?? locks.put(sessions.get(session).lock(path, { mode, limit, delayMs: ms(args.delay) }), session, path);
}

function electionOf({ session, path, value }: Args): Election {
  return elections.find(session, path) ?? elections.put(sessions.get(session).election(path, value), session, path);
}

function barrierOf(args: Args): Barrier {
  const { session, path, count, members, group, least, most, double, departure } = args;
  const times = { deadlineMs: ms(args.deadline), lastCallMs: ms(args.last_call), staysOpen: args.stays_open };
  const options = { count, members, group, least, most, double, departure, ...times };
  const known = barriers.find(session, path);
  const plan = JSON.stringify(options);
  if (known && (plan === "{}" || plan === JSON.stringify(known.options))) return known.barrier;
  return barriers.put({ options, barrier: sessions.get(session).barrier(path, options) }, session, path).barrier;
}

function watchOf(args: Args): Watch<Message> {
  const client = clients.get(args.client);
  const { kind, path, cursor } = args;
  switch (kind) {
    case "names":
      return client.names.watch(path, { cursor });
    case "values":
      return client.values.watch(path, {
        cursor,
        exact: args.exact,
        withPrevious: args.with_previous,
        afterRevision: big(args.after_revision),
      });
    case "events":
      return client.events.watch({ pathPrefix: path, cursor });
    case "membership":
      return client.membership.watch({ cursor });
    case "leader":
      return client.elections.observe(path);
    case "barrier":
      return client.barriers.watch(path);
    default:
      throw new Error(`no such watch: ${kind}`);
  }
}

/** The name of an enum value; its number if a later version has added it. */
function enumShown(schema: DescEnum, value: number): string {
  return schema.value[value]?.name ?? String(value);
}

/** A token as a list. Lists of tokens compare like the tokens. */
function shown(token: Token | undefined): bigint[] | null {
  return token ? [token.epoch, token.counter] : null;
}

function absentShown({ name, reason }: v1.AbsentParticipant): string {
  return `${name}:${enumShown(v1.AbsenceReasonSchema, reason)}`;
}

/** The first and the last entry of a listing. */
function listed(found: { path: string }[]): Result {
  return { count: found.length, first: found[0]?.path ?? null, last: found.at(-1)?.path ?? null };
}

/** A binding or a durable value. A long value is shown by its length. */
function entryShown({ path, value, modifiedRevision }: v1.Binding | v1.Value): Result {
  return { path, value: value.length <= 256 ? text(value) : null, size: value.length, revision: modifiedRevision };
}

/** A lease with its times in seconds. */
function leaseShown({ id, ttl, remaining }: v1.ValueLease): Result {
  return { lease: id, ttl: ttl && durationMs(ttl) / 1000, remaining: remaining && durationMs(remaining) / 1000 };
}

/** A message of a watch. */
function messageShown(response: Message | undefined): Result {
  const message = response?.message;
  const kind = message?.case?.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`) ?? null;
  const previous = response && "previous" in response && response.previous ? entryShown(response.previous).value : null;
  switch (message?.case) {
    case "snapshot": {
      const reason = enumShown(v1.SnapshotReasonSchema, message.value.reason);
      if (!("more" in message.value)) return { kind, reason };
      const found = "values" in message.value ? message.value.values : message.value.bindings;
      return {
        kind,
        reason,
        paths: found.map((one) => one.path),
        more: message.value.more,
        first: message.value.first,
      };
    }
    case "coordination":
      return { kind, reason: enumShown(v1.SnapshotReasonSchema, message.value.reason) };
    case "event":
      return { kind, event: message.value.kind.case };
    case "bound":
    case "put":
      return { kind, ...entryShown(message.value), previous };
    case "deleted":
      return { kind, path: message.value.path, revision: message.value.revision, previous };
    case "unbound":
      return { kind, path: message.value.binding?.path, end: enumShown(v1.EndReasonSchema, message.value.reason) };
    default:
      return { kind };
  }
}

async function all<T>(listing: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const one of listing) found.push(one);
  return found;
}

/** Waits up to `limitMs` for a promise. */
function inTime<T>(promise: Promise<T>, limitMs: number): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new DeadlineExceeded(limitMs, [])), limitMs);
    void promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** The value of a step, or a value of the given size. */
function given({ value = "", size }: Args): Value {
  return size === undefined ? value : "x".repeat(size);
}

function big(whole: number | undefined): bigint | undefined {
  return whole === undefined ? undefined : BigInt(whole);
}

function ms(seconds: number | undefined): number | undefined {
  return seconds === undefined ? undefined : seconds * 1000;
}

function text(value: Uint8Array): string {
  return new TextDecoder().decode(value);
}

await serve(async (op, args) => {
  const step = steps[op];
  if (!step) throw new Error(`no such step: ${op}`);
  return step(args);
});
