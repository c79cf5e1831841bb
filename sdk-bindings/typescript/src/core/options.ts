/**
 * Options of a client that are the same in Node and in browsers.
 *
 * @module
 */

import type { Interceptor } from "@connectrpc/connect";
import { callable, object, text, wrong } from "./checks.js";
import { OptionsError } from "./errors.js";
import { type Logger, safe } from "./log.js";

export const HOUR_MS = 3_600_000;
/** Maximum time of a JavaScript timer. */
const MOST_MS = 0x7fff_ffff;
const MOST_ENDPOINTS = 64;

/** Timeouts of calls. Times are in milliseconds. A value that is out of range throws {@link OptionsError}. */
export interface CallTimes {
  /** Maximum time for one call, with all its attempts: 10 to 3,600,000. Default: 5,000. */
  readonly callTimeoutMs?: number | undefined;
  /**
   * Maximum time for one attempt of a call, before the client tries the next endpoint: 10 to 3,600,000. Default: an
   * equal share of the call's time for each endpoint, but no less than a third of it.
   */
  readonly attemptTimeoutMs?: number | undefined;
  /** How often a call tries each endpoint before it fails with {@link Unavailable}: 1 to 100. Default: 3. */
  readonly rounds?: number | undefined;
}

/** Which cluster the calls are about. */
export interface Level {
  /**
   * Name of the cluster of clusters in which all calls are made, when the agents' own cluster is a member of one. The
   * agents pass the calls on. Default: their own cluster.
   */
  readonly at?: string | undefined;
}

/** Handling of agents that are cut off or have not joined. */
export interface Staleness {
  /**
   * Whether to refuse stale data also when no agent is current. Calls then fail with {@link Unavailable} and the reason
   * `STALE`, and watches reconnect until they give up. Default: no; the client prefers a current agent, and otherwise
   * uses a stale one.
   */
  readonly requireQuorum?: boolean | undefined;
}

/** Logging, metrics and tracing. */
export interface Hooks {
  /** Gets messages about failover, lost sessions and errors of callbacks. Default: none. */
  readonly logger?: Logger | undefined;
  /**
   * Interceptors of Connect, for metrics or tracing. They see every attempt of every call. The first one is the
   * outermost.
   */
  readonly interceptors?: readonly Interceptor[] | undefined;
}

/** The checked options of a client. */
export interface Settings {
  readonly endpoints: readonly string[];
  readonly callTimeoutMs: number;
  readonly attemptTimeoutMs: number | undefined;
  readonly rounds: number;
  readonly requireQuorum: boolean;
  readonly log: Logger;
}

export function settings(endpoints: readonly string[], options: CallTimes & Staleness & Hooks): Settings {
  checkHooks(options);
  within("number of endpoints", endpoints.length, 1, MOST_ENDPOINTS);
  const { attemptTimeoutMs, requireQuorum = false } = options;
  if (typeof requireQuorum !== "boolean") throw wrong("requireQuorum", requireQuorum, "true or false");
  if (attemptTimeoutMs !== undefined) within("attemptTimeoutMs", attemptTimeoutMs, 10, HOUR_MS);
  return {
    endpoints,
    callTimeoutMs: within("callTimeoutMs", options.callTimeoutMs ?? 5000, 10, HOUR_MS),
    attemptTimeoutMs,
    rounds: within("rounds", options.rounds ?? 3, 1, 100),
    requireQuorum,
    log: safe(options.logger),
  };
}

/** The interceptors of a program, after the one that names the level in each call. */
export function intercepting({ at, interceptors = [] }: Level & Hooks): Interceptor[] {
  if (at === undefined) return [...interceptors];
  if (!/^[a-z0-9.-]{1,63}$/.test(text("at", at))) {
    throw new OptionsError(
      `at is ${JSON.stringify(at)}, allowed is the name of a cluster: 1 to 63 characters of a-z, 0-9, '-' and '.'`,
    );
  }
  const name: Interceptor = (next) => (request) => {
    request.header.set("quorate-at", at);
    return next(request);
  };
  return [name, ...interceptors];
}

function checkHooks({ logger, interceptors = [] }: Hooks): void {
  if (logger !== undefined) {
    object("logger", logger);
    for (const level of ["debug", "info", "warn", "error"] as const) callable(`logger.${level}`, logger[level]);
  }
  if (!Array.isArray(interceptors)) throw wrong("interceptors", interceptors, "a list of functions");
  for (const interceptor of interceptors) callable("an interceptor", interceptor);
}

/** Maximum time for one attempt of a call that may take `limitMs`. */
export function share(of: Settings, limitMs: number): number {
  const shares = Math.min(of.endpoints.length, 3);
  return Math.min(of.attemptTimeoutMs ?? limitMs / shares, limitMs);
}

/** Checks that a value is in a range, and returns it. */
export function within(name: string, value: number, least: number, most: number): number {
  if (typeof value !== "number") throw wrong(name, value, `a number from ${least} to ${most}`);
  if (!(value >= least && value <= most)) throw new OptionsError(`${name} is ${value}, allowed is ${least} to ${most}`);
  return value;
}

/** Checks the timeout of a call, and returns it. */
export function limit(timeoutMs: number): number {
  return within("timeoutMs", timeoutMs, 0, MOST_MS);
}
