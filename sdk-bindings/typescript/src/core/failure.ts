/**
 * Errors of single attempts.
 *
 * @module
 */

import { BinaryReader } from "@bufbuild/protobuf/wire";
import { Code, ConnectError } from "@connectrpc/connect";
import { type Answer, REASONS, Refused, type Tried } from "./errors.js";

const DOMAIN = "quorate.v1";

/** Cause of the error of a request that got no connection. */
const NOT_CONNECTED = Symbol("not connected");
/** Cause of the error of a request to an endpoint that must not get the key. */
const KEY_WITHHELD = Symbol("key withheld");

/** Reasons that leave open whether an attempt made its change. */
export const UNCERTAIN: ReadonlySet<string> = new Set(["OUTCOME_UNKNOWN", "INTERNAL", "REQUEST_FORGOTTEN"]);

/** Message of Connect for a request that is too large to send. An agent would refuse the request with this reason. */
const TOO_LARGE = /^message size (\d+) is larger than configured writeMaxBytes (\d+)$/;

const FINAL = new Set([
  Code.InvalidArgument,
  Code.NotFound,
  Code.AlreadyExists,
  Code.FailedPrecondition,
  Code.OutOfRange,
  Code.PermissionDenied,
  Code.Unauthenticated,
  Code.Unimplemented,
]);

const SILENCE = new Set([Code.DeadlineExceeded, Code.Canceled]);

/** Codes with which a call ends when a proxy cuts it. */
const CUT = new Set([Code.Unavailable, Code.Canceled, Code.Internal, Code.Unknown, Code.DeadlineExceeded]);

/** Codes of errors that Connect makes itself. With any other code of its own, Connect reports a broken connection. */
const OWN = new Set([
  Code.DeadlineExceeded,
  // A message is larger than allowed.
  Code.ResourceExhausted,
  // A proxy, and not an agent, answered with an HTTP error.
  Code.PermissionDenied,
  Code.Unauthenticated,
  Code.Unimplemented,
]);

/** The error of an attempt at one endpoint. */
export class Failure {
  answer: Answer;
  /** Whether the agent refused the key, and the client has another one by now. */
  isKeyRenewed = false;
  /** Whether the endpoint was skipped, because it must not get the key. */
  readonly isKeyWithheld: boolean;
  readonly #wasConnected: boolean;

  private constructor(endpoint: string, error: ConnectError) {
    this.isKeyWithheld = isKeyWithheld(error);
    this.#wasConnected = error.cause !== NOT_CONNECTED && !this.isKeyWithheld;
    const tooLarge = TOO_LARGE.exec(error.rawMessage);
    if (tooLarge) {
      const message = `request: has ${tooLarge[1]} bytes; allowed are at most ${tooLarge[2]}`;
      this.answer = { endpoint, code: Code.InvalidArgument, message, reason: "BAD_REQUEST", metadata: {} };
      return;
    }
    // The response of a server has a status.
    const known = error.metadata.has("grpc-status") || OWN.has(error.code);
    const code = known ? error.code : Code.Unavailable;
    const info = errorInfo(error);
    this.answer = { endpoint, code, message: error.rawMessage, reason: info?.reason, metadata: info?.metadata ?? {} };
  }

  /**
   * Makes a failure from what a call threw. Throws errors again that are no errors of a call, but faults of the
   * program.
   */
  static of(endpoint: string, thrown: unknown): Failure {
    if (thrown instanceof ConnectError) return new Failure(endpoint, thrown);
    throw thrown;
  }

  /** Whether the agent did not answer in time. If the agent notices the deadline first, its error is `Canceled`. */
  get isSilence(): boolean {
    return SILENCE.has(this.answer.code) && this.answer.reason === undefined;
  }

  /** Whether the call ended without an answer of an agent, as when a proxy cuts it or the connection is lost. */
  get isCut(): boolean {
    return CUT.has(this.answer.code) && this.answer.reason === undefined;
  }

  /** Whether the agent refused the call because it is cut off or has not joined. */
  get isStale(): boolean {
    return this.answer.reason === "STALE";
  }

  /** Whether another agent, or the same one a little later, may serve the call. */
  get mayPass(): boolean {
    return this.answer.code === Code.Unavailable || this.isSilence;
  }

  /** Whether every agent would refuse the call in the same way, now and later. */
  get isFinal(): boolean {
    return FINAL.has(this.answer.code) && !this.isKeyRenewed;
  }

  /** Whether the request may have left this process, and no agent has answered it. */
  get wasSent(): boolean {
    return this.answer.reason === undefined && this.#wasConnected;
  }

  /** Whether an agent may have carried out the request. */
  get isUncertain(): boolean {
    // UNIMPLEMENTED has no reason, but the method has not run.
    const isUnanswered = this.wasSent && this.answer.code !== Code.Unimplemented;
    return isUnanswered || UNCERTAIN.has(this.answer.reason ?? "");
  }

  /** The error to throw if this attempt ends the call. */
  refused(): Refused {
    return new (REASONS.get(this.answer.reason ?? "") ?? Refused)(this.answer);
  }

  /** The text for logs. */
  get shown(): string {
    return `${this.answer.endpoint}: ${this.isSilence ? "silent" : this.answer.message}`;
  }

  /** The entry of this endpoint in the error of a call that failed everywhere. */
  tried(): Tried {
    const { endpoint, message, reason } = this.answer;
    return { endpoint, what: this.isSilence ? "silent" : message, reason, silent: this.isSilence };
  }
}

/** The error of a request that got no connection, and so was not sent. No call under way may get it. */
export function notConnected(why: string): ConnectError {
  return new ConnectError(`failed to connect: ${why}`, Code.Unavailable, undefined, undefined, NOT_CONNECTED);
}

/** The error of a request to an endpoint that must not get the key. */
export function keyWithheld(why: string): ConnectError {
  return new ConnectError(why, Code.Unavailable, undefined, undefined, KEY_WITHHELD);
}

/** Whether {@link keyWithheld} has made an error. */
export function isKeyWithheld(error: ConnectError): boolean {
  return error.cause === KEY_WITHHELD;
}

/** A refusal that the SDK makes itself, as if an agent had sent it. */
export function refusal(reason: string, message: string, code = Code.FailedPrecondition): Refused {
  return new (REASONS.get(reason) ?? Refused)({ endpoint: "", code, message, reason, metadata: {} });
}

interface ErrorInfo {
  reason: string;
  metadata: Record<string, string>;
}

/** The details that an agent sent with its refusal. */
function errorInfo(error: ConnectError): ErrorInfo | undefined {
  for (const detail of error.details) {
    if ("type" in detail && detail.type === "google.rpc.ErrorInfo") {
      const info = readErrorInfo(detail.value);
      if (info.domain === DOMAIN) return info;
    }
  }
  return undefined;
}

/** Reads a `google.rpc.ErrorInfo`, for which Connect has no type. */
function readErrorInfo(bytes: Uint8Array): ErrorInfo & { domain: string } {
  const info = { reason: "", domain: "", metadata: {} as Record<string, string> };
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    const [field, wire] = reader.tag();
    if (field === 1) info.reason = reader.string();
    else if (field === 2) info.domain = reader.string();
    else if (field === 3) readEntry(new BinaryReader(reader.bytes()), info.metadata);
    else reader.skip(wire, field);
  }
  return info;
}

function readEntry(reader: BinaryReader, into: Record<string, string>): void {
  let key = "";
  let value = "";
  while (reader.pos < reader.len) {
    const [field, wire] = reader.tag();
    if (field === 1) key = reader.string();
    else if (field === 2) value = reader.string();
    else reader.skip(wire, field);
  }
  into[key] = value;
}
