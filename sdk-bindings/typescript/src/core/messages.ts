/**
 * Conversions between JavaScript values and the types of the schema.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import { type Duration, durationFromMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "../v1.js";
import { milliseconds, object, text, whole, word, wrong } from "./checks.js";
import { OptionsError, type QuorateError } from "./errors.js";

/** How many sessions can hold a lock: one, any number, or up to a limit. */
export type Mode = "exclusive" | "shared" | "counted";

/**
 * What happens if the session of a participant ends while it waits: the generation is broken, or the barrier waits for
 * another participant, or for one participant fewer. Inside a double barrier, `abort` breaks the generation, and with
 * the others the participant counts as having left.
 */
export type Departure = "abort" | "wait" | "shrink";

/** A value that others can read. A string is sent as UTF-8. */
export type Value = Uint8Array | string;

const MODES: Record<Mode, v1.NameMode> = {
  exclusive: v1.NameMode.EXCLUSIVE,
  shared: v1.NameMode.SHARED,
  counted: v1.NameMode.COUNTED,
};

const DEPARTURES: Record<Departure, v1.DeparturePolicy> = {
  abort: v1.DeparturePolicy.ABORT,
  wait: v1.DeparturePolicy.WAIT,
  shrink: v1.DeparturePolicy.SHRINK,
};

/**
 * A fencing token. Of two tokens for one path, the later one is greater; see {@link compareTokens}.
 *
 * Send the token with each request to the shared resource, and have that refuse tokens that are lower than the highest
 * one that it has seen.
 */
export interface Token {
  /** The fencing epoch of the grant. */
  readonly epoch: bigint;
  /** Rises with each grant of an epoch. */
  readonly counter: bigint;
}

/**
 * Compares two tokens, as for `sort`: negative if `a` was granted before `b`, positive if after it, 0 if they are
 * equal.
 */
export function compareTokens(a: Token, b: Token): number {
  if (a.epoch !== b.epoch) return a.epoch < b.epoch ? -1 : 1;
  if (a.counter !== b.counter) return a.counter < b.counter ? -1 : 1;
  return 0;
}

/** The text of a token, such as `"3.17"`. */
export function formatToken(token: Token): string {
  return `${token.epoch}.${token.counter}`;
}

/** Converts a token from the type of the schema. */
export function tokenOf(token: v1.Token | undefined): Token {
  return { epoch: token?.epoch ?? 0n, counter: token?.counter ?? 0n };
}

/** Why a program may no longer act on what its session holds. */
export interface Loss {
  /**
   * The reason that an agent gave, such as {@link SessionEnded}; `undefined` if no agent kept the session alive in
   * time. After that, others may soon get what the session holds. If an agent answers before that, the session is valid
   * again.
   */
  readonly error?: QuorateError | undefined;
}

/** Makes a random id for a request, so that its retries have no further effect. */
export function requestId(): string {
  const random = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(random, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Converts a duration to the type of the schema. */
export function duration(ms: number | undefined, name = "ms"): Duration | undefined {
  return ms === undefined ? undefined : durationFromMs(Math.round(milliseconds(name, ms)));
}

/** Converts a value to bytes. */
export function bytes(value: Value): Uint8Array {
  if (typeof value === "string") return new TextEncoder().encode(value);
  if (value instanceof Uint8Array) return value;
  throw wrong("value", value, "a text or a Uint8Array");
}

/** Options of a lock. */
export interface LockOptions {
  /** `exclusive`, `shared`, or `counted` for up to `limit` holders. Default: `exclusive`. */
  readonly mode?: Mode | undefined;
  /** For `counted`: the maximum number of holders. All sessions must give the same number. */
  readonly limit?: number | undefined;
  /** A value that others can read while the session holds the lock: at most 64 KiB. */
  readonly value?: Value | undefined;
  /** How long the lock is kept free after the session expires: 0 to 60,000 milliseconds. Default: 0. */
  readonly delayMs?: number | undefined;
}

/** Makes the settings of a lock. */
export function claim(path: string, options: LockOptions): v1.LockClaim {
  object("options", options);
  return create(v1.LockClaimSchema, {
    path: text("path", path),
    mode: MODES[word("mode", options.mode ?? "exclusive", MODES)],
    limit: whole("limit", options.limit ?? 0),
    value: bytes(options.value ?? ""),
    delay: duration(options.delayMs || undefined, "delayMs"),
  });
}

/**
 * Settings of a barrier. All participants must give the same settings, with exactly one of `count`, `members`,
 * `group` and `most`.
 */
export interface BarrierOptions {
  /** Waits for this number of sessions. Further ones wait for the next generation. */
  readonly count?: number | undefined;
  /** Waits for one session through each member that has these labels; `{}` for all members. */
  readonly members?: Readonly<Record<string, string>> | undefined;
  /** Waits for all sessions of this group. */
  readonly group?: string | undefined;
  /**
   * Makes a rendezvous of `least` to this number of sessions. Each generation waits for the participants of the last one
   * whose sessions live, and takes in newcomers. Further ones wait as spares.
   */
  readonly most?: number | undefined;
  /** The minimum number of sessions in the group or the rendezvous. Default: 1. */
  readonly least?: number | undefined;
  /**
   * How long a rendezvous waits for further arrivals once `least` are there, in milliseconds. Applies to the first
   * generation, and after the loss of a participant. Default: 0.
   */
  readonly lastCallMs?: number | undefined;
  /** Whether the participants also wait for each other when they leave. Default: no. */
  readonly double?: boolean | undefined;
  /** What happens if the session of a participant ends. A rendezvous ignores it, and goes on. Default: `abort`. */
  readonly departure?: Departure | undefined;
  /** Maximum duration of a generation, from the first arrival to the last, in milliseconds. Default: no limit. */
  readonly deadlineMs?: number | undefined;
  /**
   * Whether the barrier stays open after all participants have arrived. Sessions that enter later pass at once, until
   * {@link Barrier.abort} closes the barrier or a majority of the voters restarts. Not allowed with `double`. Default:
   * no.
   */
  readonly staysOpen?: boolean | undefined;
}

/** Makes the settings of a barrier. */
export function plan(options: BarrierOptions): v1.BarrierPlan {
  object("options", options);
  return create(v1.BarrierPlanSchema, {
    parties: parties(options),
    isDouble: options.double ?? false,
    departure: DEPARTURES[word("departure", options.departure ?? "abort", DEPARTURES)],
    deadline: duration(options.deadlineMs, "deadlineMs"),
    staysOpen: options.staysOpen ?? false,
  });
}

function parties({ count, members, group, most, least = 1, lastCallMs }: BarrierOptions): v1.BarrierPlan["parties"] {
  if ([count, members, group, most].filter((party) => party !== undefined).length !== 1) {
    throw new OptionsError("a barrier waits for exactly one of count, members, group and most");
  }
  if (most !== undefined) {
    const lastCall = duration(lastCallMs === 0 ? undefined : lastCallMs, "lastCallMs");
    const value = create(v1.RendezvousPartiesSchema, {
      least: whole("least", least),
      most: whole("most", most),
      lastCall,
    });
    return { case: "rendezvous", value };
  }
  if (lastCallMs !== undefined) throw new OptionsError("lastCallMs is only for a rendezvous: give most as well");
  if (count !== undefined) return { case: "count", value: whole("count", count) };
  if (members !== undefined) {
    object("members", members);
    for (const [label, value] of Object.entries(members)) text(`members.${label}`, value);
    return { case: "members", value: create(v1.MemberPartiesSchema, { labels: members }) };
  }
  return {
    case: "group",
    value: create(v1.GroupPartiesSchema, { name: text("group", group), least: whole("least", least) }),
  };
}
