/**
 * Errors of this package.
 *
 * Each error is a {@link QuorateError}. When an agent refuses a call, the error is a {@link Refused}, with one class
 * for each documented reason. Check the class, as in `error instanceof NameHeld`, and do not compare texts.
 *
 * @module
 */

import { Code } from "@connectrpc/connect";

const UNKNOWN = "the change may have been made";
const NO_CHANGE = /[;:,.]? *nothing was changed/gi;

/** Base class of all errors of this package. */
export class QuorateError extends Error {
  #isUnknown = false;

  /** The name of the class. */
  override get name(): string {
    return this.constructor.name;
  }

  /** The documented reason that an agent gave, such as `"NAME_HELD"`; `undefined` if no agent gave one. */
  get reason(): string | undefined {
    return undefined;
  }

  /**
   * Whether the call may have made its change, or may still make it. A read does not settle it: a delayed attempt may
   * arrive afterwards. Give a change an `expectedRevision`, and repeat it with the same one, so that only one attempt
   * can succeed.
   */
  get outcomeUnknown(): boolean {
    return this.#isUnknown;
  }

  /**
   * Sets `outcomeUnknown`, and removes from the text what agents have promised about single attempts.
   *
   * @internal
   */
  markUnknown(): this {
    const kept = this.message.replace(NO_CHANGE, "");
    const text = kept.includes(UNKNOWN) ? kept : `${kept}; ${UNKNOWN}`;
    if (this.stack) this.stack = this.stack.replace(this.message, () => text);
    this.message = text;
    this.#isUnknown = true;
    return this;
  }
}

/** An option has a value that is not allowed. Nothing was sent. Do not retry: correct the option. */
export class OptionsError extends QuorateError {}

/**
 * Browsers do not support this call, and nothing was sent. From {@link Barrier.meet}: the barrier was passed, but the
 * agents have no result of it.
 */
export class NotSupported extends QuorateError {}

/** The cache was closed before or during the wait. */
export class CacheClosed extends QuorateError {}

/** The client was closed before or during the call. */
export class ClientClosed extends QuorateError {
  constructor() {
    super("the client is closed");
  }
}

/** An endpoint that was tried, and what went wrong there. */
export interface Tried {
  /** The endpoint, as in the options of the client. */
  readonly endpoint: string;
  /** Human-readable text of what went wrong. */
  readonly what: string;
  /** The documented reason; `undefined` if the agent gave none. */
  readonly reason?: string | undefined;
  /** Whether the agent got the request and did not answer in time. */
  readonly silent: boolean;
}

/** Base class of the errors of calls that failed at every endpoint. */
export class NoAnswer extends QuorateError {
  /** Every endpoint that was tried, with its last error. */
  readonly tried: readonly Tried[];

  constructor(text: string, tried: readonly Tried[], why = listed(tried)) {
    super(`${text}: ${why}`);
    this.tried = tried;
  }

  /**
   * The first documented reason that an agent gave; `undefined` if no agent gave one. With `outcomeUnknown`,
   * `OUTCOME_UNKNOWN` takes the place of that reason.
   */
  override get reason(): string | undefined {
    const first = this.tried.find((one) => one.reason)?.reason;
    return first && this.outcomeUnknown ? "OUTCOME_UNKNOWN" : first;
  }
}

function listed(tried: readonly Tried[]): string {
  return tried.map((one) => `${one.endpoint}: ${one.what}`).join("; ") || "none was tried";
}

/**
 * No agent answered, or no agent can serve the call now. Retry later.
 *
 * `outcomeUnknown` tells whether the change may have been made.
 */
export class Unavailable extends NoAnswer {
  constructor(tried: readonly Tried[]) {
    super("no endpoint could serve the call", tried);
  }
}

/** The deadline passed. `outcomeUnknown` tells whether the change may have been made. */
export class DeadlineExceeded extends NoAnswer {
  /** The deadline of the call, in milliseconds. */
  readonly limitMs: number;

  constructor(limitMs: number, tried: readonly Tried[], text = `no answer within ${limitMs} ms`, why?: string) {
    super(text, tried, why);
    this.limitMs = limitMs;
  }

  /**
   * Returns the same error for a longer wait, of which the call was a part.
   *
   * @internal
   */
  withLimit(limitMs: number): DeadlineExceeded {
    const error = new DeadlineExceeded(limitMs, this.tried);
    return this.outcomeUnknown ? error.markUnknown() : error;
  }
}

/**
 * The wait timed out: another session held the lock or led, or participants were missing at the barrier.
 *
 * The session has left the queue, unless the call was to keep its place.
 */
export class NotGranted extends DeadlineExceeded {
  /** The path of the lock, election or barrier. */
  readonly path: string;

  /**
   * @param what - `lock`, `election` or `barrier`.
   * @param limitMs - How long the call waited, in milliseconds.
   */
  constructor(what: string, path: string, limitMs: number, why: string) {
    super(limitMs, [], `${what} "${path}" was not granted within ${limitMs} ms`, why);
    this.path = path;
  }
}

/** The connection was lost during a call that is not safe to repeat. The change may have been made. */
export class ConnectionLost extends NoAnswer {
  constructor(tried: Tried) {
    super("the call may have been carried out", [tried]);
  }
}

/** The response of an agent that refused a call. */
export interface Answer {
  /** The endpoint that answered. */
  readonly endpoint: string;
  /** The canonical gRPC code. */
  readonly code: Code;
  /** Human-readable text of the response. */
  readonly message: string;
  /** The documented reason; `undefined` if the response did not come from an agent, but from a proxy, for example. */
  readonly reason?: string | undefined;
  /** Details of the reason, such as `session_id` for `NAME_HELD`. */
  readonly metadata: Readonly<Record<string, string>>;
}

/**
 * An agent refused the call. Nothing was changed, unless `outcomeUnknown` or the method says otherwise.
 *
 * The subclasses are the documented reasons. This class itself is thrown for reasons that this version does not know.
 */
export class Refused extends QuorateError {
  /** The response of the agent. */
  readonly answer: Answer;

  constructor(answer: Answer) {
    const text = answer.message || Code[answer.code];
    super(answer.reason ? `${text} (${answer.reason})` : text);
    this.answer = answer;
  }

  /** The documented reason, such as `"NAME_HELD"`; `undefined` if the response did not come from an agent. */
  override get reason(): string | undefined {
    return this.answer.reason;
  }

  /** The canonical gRPC code. */
  get code(): Code {
    return this.answer.code;
  }

  /** Details of the reason, such as `session_id` for `NAME_HELD`. */
  get metadata(): Readonly<Record<string, string>> {
    return this.answer.metadata;
  }
}

/** A field of the request is missing, malformed or out of range. Do not retry: correct the request. */
export class BadRequest extends Refused {}

/** The answering node knows no node of that name. */
export class NodeNotFound extends Refused {}

/** The answering node has had no view since it started. Retry, or ask another agent. */
export class NoView extends Refused {}

/** The agent is stopping or leaving the cluster. Ask another agent. */
export class Stopping extends Refused {}

/** The cursor cannot be read, or belongs to another cluster. Start without a cursor. */
export class BadCursor extends Refused {}

/** The page token cannot be read, or belongs to another listing. Start from the first page. */
export class BadPageToken extends Refused {}

/** A limit was reached; the metadata `limit_of` names it. Retry with backoff. */
export class LimitReached extends Refused {}

/** The node is already evicted or, for a readmission, is not evicted. */
export class EvictionState extends Refused {}

/** The view changed before the call was finished. Read the new view and retry. */
export class ViewChanged extends Refused {}

/** A fault of the agent itself. See the log of the agent. */
export class Internal extends Refused {}

/** The cluster database has no leader, or the leader no majority. Nothing was changed. Retry when there is quorum. */
export class QuorumLost extends Refused {}

/** An attempt got no answer, and no retry found out its result. The change may have been made, or may still be made. */
export class OutcomeUnknown extends Refused {}

/** The state of the cluster does not allow the call; the metadata `state` names the state. Nothing was changed. */
export class ClusterState extends Refused {}

/**
 * The file is no backup, or is damaged, of a later version or of another cluster. Nothing was changed. Do not retry.
 */
export class BadBackup extends Refused {}

/** Another client made the same kind of change at the same time. Nothing was changed. Read the new state and retry. */
export class Conflict extends Refused {}

/**
 * Coordination is unavailable: there is no leader, or this agent is still syncing.
 *
 * Nothing was changed. Retry when there is quorum, or ask another agent.
 */
export class NotServed extends Refused {}

/** Base class of the errors about sessions. */
export class SessionError extends Refused {}

/** The call needs a session. Open one. */
export class SessionRequired extends SessionError {}

/** This cluster never had such a session. Open one. */
export class SessionUnknown extends SessionError {}

/**
 * The session was closed, has expired, or was ended by an operator. It holds nothing any more. Open another session.
 */
export class SessionEnded extends SessionError {}

/** The session was lost with everything that it held, because most voters restarted at once. Open another session. */
export class SessionLost extends SessionError {}

/** The secret in the request is not that of the session. Use {@link Session.token}. */
export class SessionTokenWrong extends SessionError {}

/** Another session holds the name; the metadata `session_id` has its id. Nothing was changed. */
export class NameHeld extends Refused {}

/** The name is kept free for a while, because its holder expired. Retry later, or wait in the queue. */
export class NameDelayed extends Refused {}

/** The session does not hold the name, or holds it with another fencing token. Nothing was changed. */
export class NameNotHeld extends Refused {}

/** The binding was last changed at another revision than expected. Nothing was changed. Read the binding and retry. */
export class NameChanged extends Refused {}

/** The name has another use (binding, lock or election), or another mode. Nothing was changed. */
export class NameMismatch extends Refused {}

/** The barrier exists with different settings. Nothing was changed. */
export class BarrierMismatch extends Refused {}

/** The barrier is empty, or this session has not joined it. */
export class BarrierNotThere extends Refused {}

/**
 * This generation of the barrier was broken: nobody passed, or nobody left without an error.
 *
 * The metadata has `generation`, `why` (`aborted`, `overdue`, `departed`, `late` or `forgotten`), `participant` (who
 * aborted or ended; may be absent), and `missing` (a JSON array of the first 8 names).
 */
export class BarrierBroken extends Refused {}

/** The request id was already used for a different request. Nothing was changed. */
export class RequestIdUsed extends Refused {}

/**
 * The definitions of services are not valid. The text lists everything that is wrong. Nothing was changed. Do not
 * retry.
 */
export class ServiceInvalid extends Refused {}

/** There is no service or instance of that name. Nothing was changed. */
export class ServiceNotFound extends Refused {}

/** The instance cannot run on that node, or would not stay there. The text says why. Nothing was changed. */
export class CannotMove extends Refused {}

/** The agent does not allow the host name of the request, or the origin of the web page. Nothing was changed. */
export class HostNotAllowed extends Refused {}

/**
 * A condition on a durable value does not hold. Nothing was changed. Read the value and retry.
 *
 * The metadata `path` names the value, and `modified_revision` has its revision, or 0 if the value does not exist.
 */
export class ValueChanged extends Refused {}

/**
 * The access rules do not allow the call. Do not retry: show another credential, or change the rules.
 *
 * The metadata `account` names the caller, and `lacks` what it needs.
 */
export class AccessDenied extends Refused {}

/**
 * The access key is unknown, revoked or expired, or would go to another machine without TLS. Do not retry: the client
 * has already looked for a new key in its key file.
 */
export class BadKey extends Refused {}

/**
 * The agent is cut off or has not joined, and the call requires quorum. Ask another agent.
 *
 * The client does that by itself. If no agent is current, the error is {@link Unavailable} with the reason `STALE`.
 */
export class Stale extends Refused {}

/** The history of values no longer has this revision; the metadata `oldest_revision` has the oldest one. */
export class RevisionCompacted extends Refused {}

/** The lease has expired, was revoked, never existed, or belongs to another account. Nothing was changed. */
export class LeaseNotFound extends Refused {}

/**
 * A retry came too late for the cluster to tell whether the change was made. See {@link QuorateError.outcomeUnknown} for
 * a safe repetition.
 */
export class RequestForgotten extends Refused {}

/** The class for each documented reason. */
export const REASONS: ReadonlyMap<string, new (answer: Answer) => Refused> = new Map([
  ["BAD_REQUEST", BadRequest],
  ["NODE_NOT_FOUND", NodeNotFound],
  ["NO_VIEW", NoView],
  ["STOPPING", Stopping],
  ["BAD_CURSOR", BadCursor],
  ["BAD_PAGE_TOKEN", BadPageToken],
  ["LIMIT_REACHED", LimitReached],
  ["EVICTION_STATE", EvictionState],
  ["VIEW_CHANGED", ViewChanged],
  ["INTERNAL", Internal],
  ["QUORUM_LOST", QuorumLost],
  ["OUTCOME_UNKNOWN", OutcomeUnknown],
  ["CLUSTER_STATE", ClusterState],
  ["BAD_BACKUP", BadBackup],
  ["CONFLICT", Conflict],
  ["NOT_SERVED", NotServed],
  ["SESSION_REQUIRED", SessionRequired],
  ["SESSION_UNKNOWN", SessionUnknown],
  ["SESSION_ENDED", SessionEnded],
  ["SESSION_LOST", SessionLost],
  ["SESSION_TOKEN_WRONG", SessionTokenWrong],
  ["NAME_HELD", NameHeld],
  ["NAME_DELAYED", NameDelayed],
  ["NAME_NOT_HELD", NameNotHeld],
  ["NAME_CHANGED", NameChanged],
  ["NAME_MISMATCH", NameMismatch],
  ["BARRIER_MISMATCH", BarrierMismatch],
  ["BARRIER_NOT_THERE", BarrierNotThere],
  ["BARRIER_BROKEN", BarrierBroken],
  ["REQUEST_ID_USED", RequestIdUsed],
  ["SERVICE_INVALID", ServiceInvalid],
  ["SERVICE_NOT_FOUND", ServiceNotFound],
  ["CANNOT_MOVE", CannotMove],
  ["HOST_NOT_ALLOWED", HostNotAllowed],
  ["VALUE_CHANGED", ValueChanged],
  ["ACCESS_DENIED", AccessDenied],
  ["BAD_KEY", BadKey],
  ["STALE", Stale],
  ["REVISION_COMPACTED", RevisionCompacted],
  ["LEASE_NOT_FOUND", LeaseNotFound],
  ["REQUEST_FORGOTTEN", RequestForgotten],
]);
