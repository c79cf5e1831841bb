/**
 * The client, without the parts that differ between Node and browsers.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "../v1.js";
import { object, text, whole } from "./checks.js";
import { type Moment, now } from "./clock.js";
import { renew } from "./keep-alive.js";
import { duration, requestId } from "./messages.js";
import type { Pool } from "./pool.js";
import { QuorumLease, type QuorumWaitOptions } from "./quorum-lease.js";
import {
  Barriers,
  Elections,
  Events,
  Locks,
  Membership,
  Names,
  Quorum,
  Recovery,
  Sessions,
  Sites,
} from "./services.js";
import { Session, type SessionOptions } from "./session.js";
import type { Invoke } from "./stubs.js";
import { Values } from "./values.js";

/** Options of {@link ClientBase.call}. */
export interface CallOptions {
  /** Maximum time for all attempts, in milliseconds. Default: the client's `callTimeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Whether the call is safe to repeat after a lost connection. Default: yes. */
  readonly repeat?: boolean | undefined;
  /** Cancels the call when it is aborted. The call then fails with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A client of one cluster, through any of its agents. Close it, or use it with `await using`.
 *
 * A call first goes to the endpoint that answered last. If that endpoint cannot be reached, does not answer in its
 * share of the time, or cannot serve the call, the client tries the next one. It tries all endpoints again until the
 * deadline or the last round. A call is repeated only if the schema says that this is safe.
 *
 * All calls can fail with {@link Unavailable}, {@link DeadlineExceeded} and {@link ClientClosed}. The documentation of
 * each call lists its other errors.
 */
export abstract class ClientBase implements AsyncDisposable {
  /** The members of the cluster. */
  readonly membership: Membership;
  /** Whether this part of the cluster has quorum. */
  readonly quorum: Quorum;
  /** The bindings of paths. */
  readonly names: Names;
  /** Durable values. */
  readonly values: Values;
  /** The holders of locks. {@link Session.lock} makes a lock to acquire. */
  readonly locks: Locks;
  /** The leaders of elections. {@link Session.election} joins an election. */
  readonly elections: Elections;
  /** The state of barriers. {@link Session.barrier} makes a barrier to enter. */
  readonly barriers: Barriers;
  /** The sessions of the cluster. */
  readonly sessions: Sessions;
  /** Events of the cluster, in one order. */
  readonly events: Events;
  /** The progress of recovery. */
  readonly recovery: Recovery;
  /** The sites of a cluster of clusters. */
  readonly sites: Sites;
  readonly #pool: Pool;

  /** @internal */
  protected constructor(pool: Pool) {
    this.#pool = pool;
    this.membership = new Membership(pool);
    this.quorum = new Quorum(pool);
    this.names = new Names(pool);
    this.values = new Values(pool);
    this.locks = new Locks(pool);
    this.elections = new Elections(pool);
    this.barriers = new Barriers(pool);
    this.sessions = new Sessions(pool);
    this.events = new Events(pool);
    this.recovery = new Recovery(pool);
    this.sites = new Sites(pool);
  }

  /** The endpoints, in the order in which calls try them. */
  get endpoints(): readonly string[] {
    return this.#pool.settings.endpoints;
  }

  /** Returns the version, identity, addresses, uptime and configuration of the answering agent. */
  agent(): Promise<v1.GetAgentResponse> {
    return this.#pool.ask((stubs, how) => stubs.admin.getAgent({}, how));
  }

  /** Returns the account, groups and rights of this client, and the access mode. Needs no right. */
  caller(): Promise<v1.GetCallerResponse> {
    return this.#pool.ask((stubs, how) => stubs.access.getCaller({}, how));
  }

  /** Returns whether access rules hide paths with this prefix, so that listings may be incomplete. */
  async isFiltered(prefix = ""): Promise<boolean> {
    const request = { prefix: text("prefix", prefix), consistency: v1.Consistency.LOCAL, pageSize: 1 };
    const { header } = await this.#pool.ask((stubs, how) => stubs.names.listNames(request, how));
    return header?.filtered ?? false;
  }

  /**
   * Waits until the node of the first endpoint has quorum, also while its agent is down. Returns a lease that lasts as
   * long as that is certain. Never asks another endpoint: the quorum of another node says nothing about this one.
   *
   * @throws DeadlineExceeded - The node had no quorum within `timeoutMs`.
   */
  awaitQuorum(options: QuorumWaitOptions = {}): Promise<QuorumLease> {
    return QuorumLease.open(this.#pool, options);
  }

  /**
   * Opens a session, and keeps it alive. If an attempt is repeated, the session is still opened once.
   *
   * @throws BadRequest - A value is out of range.
   * @throws LimitReached - There are too many sessions.
   * @throws NotServed - Coordination is unavailable.
   */
  async openSession(options: SessionOptions = {}): Promise<Session> {
    object("options", options);
    const { ttlMs = 10_000, label = "", group = "", processId = 0 } = options;
    const request = create(v1.OpenSessionRequestSchema, {
      ttl: duration(ttlMs, "ttlMs"),
      label: text("label", label),
      group: text("group", group),
      requestId: requestId(),
      processId: whole("processId", processId),
    });
    const sent = now();
    const opened = await this.#pool.ask((stubs, how) => stubs.sessions.openSession(request, how));
    return this.#keep(opened.session, opened, sent);
  }

  /**
   * Resumes a session that another program opened, or this program before a restart. Keeps the session alive.
   *
   * @param token - The {@link Session.token} of the session.
   * @throws SessionEnded - The session was closed or has expired.
   * @throws SessionUnknown - This cluster never had such a session.
   * @throws SessionTokenWrong - The token is not that of the session.
   */
  async resumeSession(token: string): Promise<Session> {
    text("token", token);
    const sent = now();
    const kept = await this.#pool.ask((stubs, how) => renew(stubs, token, how));
    return this.#keep(token, kept, sent);
  }

  /**
   * Ends the session of another program. This is for operators, when a program hangs. It is safe to repeat.
   *
   * The program learns this from its next keepalive, and may act on its locks until then. So its names, locks and
   * elections stay reserved for the `ttlMs` of the session, or for the delay of a lock if that is longer.
   *
   * @param releaseNow - Releases everything immediately. Set it only if the program has certainly ended; otherwise two
   * programs may use one lock at the same time.
   * @throws SessionUnknown - This cluster never had such a session.
   * @throws SessionLost - The session was lost before.
   * @throws ClusterState - The session belongs to an agent.
   */
  async endSession(sessionId: string, releaseNow = false): Promise<void> {
    const request = { sessionId: text("sessionId", sessionId), releaseNow };
    await this.#pool.ask((stubs, how) => stubs.sessions.endSession(request, how));
  }

  /**
   * Frees a name, lock or election that is reserved because its former holder may still rely on it.
   *
   * This is for operators who know that the former holder has ended; otherwise two programs may use one lock at the
   * same time. The call is safe to repeat.
   *
   * @param path - The path. Default: all reserved paths.
   * @throws NameDelayed - All names are reserved, after a loss of state. Repeat the call without a path.
   */
  async endReservation(path = ""): Promise<void> {
    const request = { path: text("path", path) };
    await this.#pool.ask((stubs, how) => stubs.names.endReservation(request, how));
  }

  /**
   * Makes any call with the failover and deadline of this client, for methods that have no wrapper here, as in
   * `client.call((stubs, how) => stubs.admin.listSettings({}, how))`.
   *
   * @param invoke - Makes the call, given the generated clients of an endpoint. It must pass `how` to the generated
   * client.
   */
  call<T>(invoke: Invoke<T>, options: CallOptions = {}): Promise<T> {
    const { timeoutMs = this.#pool.settings.callTimeoutMs, repeat = true, signal } = options;
    return this.#pool.call(invoke, { limitMs: timeoutMs, repeat }, signal);
  }

  /** Closes all connections, and ends all calls and watches. Close sessions first. */
  close(): Promise<void> {
    this.#pool.close();
    return Promise.resolve();
  }

  /** Closes the client. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #keep(token: string, kept: v1.OpenSessionResponse | v1.KeepAliveResponse, sent: Moment): Session {
    return new Session(this.#pool, token, kept.sessionId, kept.ttl ? durationMs(kept.ttl) : 0, sent);
  }
}
