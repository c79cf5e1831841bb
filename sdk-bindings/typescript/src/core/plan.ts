/**
 * The attempts of one call: which endpoint comes next, and which error ends the call.
 *
 * A plan does no IO. The caller gets the next attempt from `step()`, and reports errors to `failed()`.
 *
 * @module
 */

import { ConnectionLost, DeadlineExceeded, type Tried, Unavailable } from "./errors.js";
import type { Failure } from "./failure.js";
import { type Settings, share } from "./options.js";
import { Route, SEARCH_MS } from "./route.js";

/** Maximum timeout of gRPC, which has eight digits. */
const LONGEST_MS = 99_999_999;
/** After a stream or an attempt that lasted this long, the next attempt follows without a pause. */
export const GOOD_AFTER_MS = 2000;
/** An attempt that ends less than this before its timeout has timed out. Timers are not exact. */
const TIMER_SLACK_MS = 100;

/** The next attempt. */
export interface Attempt {
  /** Index of the endpoint. */
  readonly index: number;
  /** Time to wait before the attempt, in milliseconds. */
  readonly pauseMs: number;
  /** Maximum time for the attempt, in milliseconds; `undefined` for no limit. */
  readonly timeoutMs: number | undefined;
  /** Whether an agent that is cut off is to refuse the attempt. */
  readonly requireQuorum: boolean;
}

/** Limits of a call. */
export interface Terms {
  /** Maximum time for all attempts, in milliseconds; `undefined` for no limit. */
  readonly limitMs?: number | undefined;
  /**
   * Whether each attempt gets only a share of the time. Calls that wait for other sessions use all the remaining time.
   */
  readonly share?: boolean;
  /** Whether the call is safe to repeat. */
  readonly repeat?: boolean;
}

/** The attempts of a call that starts now. */
export class Plan {
  readonly route: Route;
  readonly #settings: Settings;
  readonly #limitMs: number | undefined;
  readonly #end: number;
  readonly #shareMs: number;
  readonly #repeat: boolean;
  readonly #isPatient: boolean;
  readonly #tried = new Map<string, Tried>();
  /** The start of the last attempt, and the time that it had. */
  #attempt = { start: Infinity, timeoutMs: Infinity };

  constructor(settings: Settings, first: number, terms: Terms) {
    this.#settings = settings;
    this.route = new Route(settings.endpoints.length, first, settings.requireQuorum);
    this.#limitMs = terms.limitMs;
    this.#end = performance.now() + (terms.limitMs ?? Infinity);
    this.#shareMs = terms.limitMs !== undefined && (terms.share ?? true) ? share(settings, terms.limitMs) : Infinity;
    this.#repeat = terms.repeat ?? true;
    this.#isPatient = terms.share === false;
  }

  /**
   * Returns the next attempt.
   *
   * @throws Unavailable - Each endpoint was tried as often as the options allow.
   * @throws DeadlineExceeded - The deadline has passed.
   */
  step(): Attempt {
    const { index, pauseMs, roundsDone, requireQuorum } = this.route.step();
    const start = performance.now() + pauseMs;
    const left = this.#end - start;
    this.#attempt = { start, timeoutMs: Math.min(left, this.#shareMs) };
    if (this.#limitMs === undefined) return { index, pauseMs, timeoutMs: undefined, requireQuorum };
    const tried = [...this.#tried.values()];
    const isSilent = tried.some((one) => one.silent);
    // A call that waits for other sessions also waits for an agent that does not respond for a while.
    if (left <= 0 || (roundsDone >= this.#settings.rounds && !(this.#isPatient && isSilent))) {
      if (left <= 0 && (tried.length === 0 || isSilent)) {
        throw new DeadlineExceeded(this.#limitMs, tried);
      }
      throw new Unavailable(tried);
    }
    return { index, pauseMs, timeoutMs: Math.ceil(Math.min(this.#attempt.timeoutMs, LONGEST_MS)), requireQuorum };
  }

  /** Maximum time for a search for a current agent, in milliseconds. Half of the time is kept for the fallback. */
  get searchMs(): number {
    return Math.max(1, Math.floor(Math.min(SEARCH_MS, (this.#end - performance.now()) / 2)));
  }

  /**
   * Records a failed attempt. Returns whether to search for a current agent before the next one.
   *
   * @throws Refused - Every other endpoint would answer the same.
   * @throws ConnectionLost - The call is not safe to repeat, and may have been carried out.
   */
  failed(failure: Failure): boolean {
    if (!(failure.mayPass || failure.isKeyRenewed || (this.#repeat && failure.isCut))) throw failure.refused();
    if (!this.#repeat && failure.wasSent) throw new ConnectionLost(failure.tried());
    if (this.#isIdleCut(failure)) this.route.resetRounds();
    const { search, counts } = this.route.failed(failure);
    if (counts) this.#tried.set(failure.answer.endpoint, failure.tried());
    return search;
  }

  /** Whether the attempt was cut after a while and before its own timeout, as by the idle timeout of a proxy. */
  #isIdleCut(failure: Failure): boolean {
    const lastedMs = performance.now() - this.#attempt.start;
    const hasTimedOut = lastedMs >= this.#attempt.timeoutMs - TIMER_SLACK_MS;
    return failure.isCut && failure.wasSent && lastedMs >= GOOD_AFTER_MS && !hasTimedOut;
  }
}

/** The state of a watch between its streams: its cursor, the next endpoint, and since when it has had no message. */
export class Resume {
  /** The position after the last message; empty at first. */
  cursor: string;
  readonly route: Route;
  readonly #giveUpAfterMs: number;
  readonly #tried = new Map<string, Tried>();
  #cutOff = performance.now();
  #opened = 0;

  constructor(endpoints: number, first: number, cursor: string, giveUpAfterMs = Infinity, requireQuorum = false) {
    this.cursor = cursor;
    this.route = new Route(endpoints, first, requireQuorum);
    this.#giveUpAfterMs = giveUpAfterMs;
  }

  /** The endpoints that have failed since the last message. */
  get tried(): Tried[] {
    return [...this.#tried.values()];
  }

  /** Whether an endpoint has not failed since the last message. */
  isFirstRound(endpoint: string): boolean {
    return !this.#tried.has(endpoint);
  }

  /**
   * Returns the next attempt to open a stream.
   *
   * @throws Unavailable - No message has come for the maximum time.
   */
  step(): Attempt {
    const { index, pauseMs, isMove, requireQuorum } = this.route.step();
    if (!isMove && this.#tried.size > 0 && performance.now() + pauseMs >= this.#cutOff + this.#giveUpAfterMs) {
      throw new Unavailable(this.tried);
    }
    return { index, pauseMs, timeoutMs: undefined, requireQuorum };
  }

  /** Records that a stream is being opened. */
  opened(): void {
    this.#opened = performance.now();
  }

  /** Records a message. `cursor` is empty if the message has none. */
  received(cursor: string): void {
    this.#tried.clear();
    this.route.resetRefusals();
    if (cursor) this.cursor = cursor;
  }

  /**
   * Records that a stream failed, or could not be opened. Returns whether to search for a current agent.
   *
   * @throws Refused - Every other endpoint would answer the same.
   */
  failed(failure: Failure): boolean {
    if (failure.isFinal) throw failure.refused();
    const { search, counts } = this.route.failed(failure);
    if (counts) this.ended(failure.tried());
    return search;
  }

  /** Records that an agent ended the stream without an error. */
  ended(tried: Tried): void {
    const now = performance.now();
    if (this.#tried.size === 0) this.#cutOff = now;
    if (now - this.#opened >= GOOD_AFTER_MS) this.route.resetRounds();
    this.route.endFallback();
    this.#tried.set(tried.endpoint, tried);
  }
}
