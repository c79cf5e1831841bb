/**
 * Tracks whether a failed call may have changed something.
 *
 * @module
 */

import { create, type DescMethod, type MessageInitShape } from "@bufbuild/protobuf";
import { DurationSchema, durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { Code, type ContextValues, createContextKey, createContextValues } from "@connectrpc/connect";
import { elapsed, type Moment, now } from "./clock.js";
import { OutcomeUnknown, QuorateError, Refused } from "./errors.js";
import { UNCERTAIN } from "./failure.js";

/** Methods that only read or renew. */
const READS = /^(Get|List|Count|Watch|Observe|Explain|Read(?!mit)|Backup|KeepAlive|RenewLease)/;
/** Reasons that the cluster gives only after it has looked for an earlier attempt. */
const CONCLUSIVE = /^(VALUE_CHANGED|LEASE_NOT_FOUND|EVICTION_STATE|NAME_|BARRIER_|SESSION_)/;

/** The outcome of the call to which a request belongs. Transports report to it, which also covers `Client.call`. */
export const OUTCOME = createContextKey<Outcome | undefined>(undefined);

/** The fields of a request that identify a retry. */
interface Retry {
  readonly requestId?: string;
  readonly requestAge?: MessageInitShape<typeof DurationSchema>;
}

/** The outcome of all attempts of a call. */
export class Outcome {
  /** Whether the call changes something; `undefined` until a transport has reported a request. */
  #changes: boolean | undefined;
  #started: Moment | undefined;
  #uncertainSince: Moment | undefined;

  /** Starts an attempt. Returns the context for its requests. */
  begin(): ContextValues {
    this.#started = now();
    return createContextValues().set(OUTCOME, this);
  }

  /** Records a request, and returns the one to send: after an uncertain attempt, a copy with `requestAge`. */
  prepare<R extends object>(method: Pick<DescMethod, "name" | "input">, request: R): R {
    this.#changes ||= !READS.test(method.name);
    const { requestId, requestAge }: Retry = request;
    if (!(this.#uncertainSince && method.input.field.requestAge && requestId)) return request;
    const ageMs = durationMs(create(DurationSchema, requestAge)) + elapsed(this.#uncertainSince, now());
    return { ...request, requestAge: durationFromMs(Math.ceil(ageMs)) };
  }

  /** Records that an agent may have carried out the last attempt. */
  markUncertain(): void {
    this.#uncertainSince ??= this.#started;
  }

  /** Returns the error of the whole call, given the error that ended it. */
  error(last: unknown): unknown {
    if (!this.#uncertainSince || this.#changes === false || !(last instanceof QuorateError)) return last;
    if (!(last instanceof Refused)) return last.markUnknown();
    if (last.code === Code.InvalidArgument || CONCLUSIVE.test(last.reason ?? "")) return last;
    if (!last.reason || UNCERTAIN.has(last.reason)) return last.markUnknown();
    const message = `a retry was refused with ${last.reason}: ${last.answer.message}`;
    const answer = { ...last.answer, code: Code.Unavailable, message, reason: "OUTCOME_UNKNOWN" };
    return new OutcomeUnknown(answer).markUnknown();
  }
}

/** Whether an agent has refused a call, and no attempt of it can have taken effect. */
export function isRefusal(error: unknown): boolean {
  return error instanceof Refused && !error.outcomeUnknown;
}
