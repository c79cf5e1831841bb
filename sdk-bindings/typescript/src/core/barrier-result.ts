/**
 * Results of barriers, and texts about their missing participants.
 *
 * @module
 */

import * as v1 from "../v1.js";
import { NotSupported } from "./errors.js";
import { type Token, tokenOf } from "./messages.js";

/** Number of participants that a text names. */
const MOST_NAMED = 8;

const ENDS: Readonly<Record<number, string>> = {
  [v1.AbsenceReason.DIED]: " (died)",
  [v1.AbsenceReason.LEFT]: " (left)",
  [v1.AbsenceReason.ABORTED]: " (aborted)",
};

/** The result of a generation that was passed. Only `rank` differs among its participants. */
export interface BarrierResult {
  /** The number of the generation. */
  readonly generation: bigint;
  /** A fencing token, which is greater than that of every earlier generation. */
  readonly token: Token;
  /**
   * The rank of the caller, from 0 to `size` - 1. A participant of the previous generation keeps its rank if that is
   * below `size`. `undefined` if the caller was no participant, as at a barrier that was open already.
   */
  readonly rank: number | undefined;
  /** The number of participants. */
  readonly size: number;
  /** The participants in the order of their ranks; empty with `rankOnly`. */
  readonly participants: readonly v1.BarrierParticipant[];
  /** The values of the participants in the order of their ranks; empty with `rankOnly`. */
  readonly values: readonly Uint8Array[];
  /**
   * Those that were expected, or took part in the previous generation, and are not in this one: at most 1,000, or 16
   * with `rankOnly`.
   */
  readonly absent: readonly v1.AbsentParticipant[];
  /** The number of such participants. */
  readonly absentTotal: number;
}

/** The result of leaving a barrier. */
export interface LeaveResult {
  /** The number of the generation. */
  readonly generation: bigint;
  /**
   * The first 16 participants whose sessions ended inside. For a caller that gave up its place: those that were
   * missing.
   */
  readonly absent: readonly v1.AbsentParticipant[];
}

/** Converts the response for the barrier at `path` from the type of the schema. */
export function resultOf(path: string, { generation, result }: v1.EnterBarrierResponse): BarrierResult {
  if (!result) {
    throw new NotSupported(
      `barrier "${path}" was passed, but generation ${generation} has no result: ` +
        "results need all agents at 0.5.0 or later, or the generation is too old",
    );
  }
  const { token, rank, size, participants, absent, absentTotal } = result;
  const values = participants.map((one) => one.value);
  return { generation, token: tokenOf(token), rank, size, participants, values, absent, absentTotal };
}

/** The first of the missing participants, such as `worker-1, n2 (died)`; empty if none is known. */
export function absentText(absent: readonly v1.AbsentParticipant[]): string {
  const named = absent
    .slice(0, MOST_NAMED)
    .map(({ name, nodeName, sessionId, reason }) => `${name || nodeName || sessionId}${ENDS[reason] ?? ""}`);
  return `${named.join(", ")}${absent.length > MOST_NAMED ? " and others" : ""}`;
}
