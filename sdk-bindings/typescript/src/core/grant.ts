/**
 * What locks and elections have in common: a session holds a path with a fencing token.
 *
 * ```text
 *   take --local queue--> agents --granted--> held --end--> released
 *             |              |                                  ^
 *             +-- timeout    +-- timeout: leave the queue ------+
 * ```
 *
 * @module
 */

import type * as v1 from "../v1.js";
import { ClientClosed, DeadlineExceeded, NameDelayed, NameHeld, NameNotHeld, NoAnswer, NotGranted } from "./errors.js";
import { refusal } from "./failure.js";
import type { Hold } from "./local-queue.js";
import { type Token, tokenOf } from "./messages.js";
import { isRefusal } from "./outcome.js";
import type { Owner } from "./owner.js";
import { type WaitOptions, waiting } from "./pool.js";
import type { Invoke } from "./stubs.js";
import type { ValueCondition } from "./value-requests.js";
import { inTime, LATE } from "./wait.js";
import { insist, isUnanswered, releasing, soon, waitedForOthers } from "./withdrawal.js";

/** How long an agent gets for a request that it only has to receive, in milliseconds. */
const KNOWN_MS = 300;

/** A response that grants a path. */
interface Granted {
  readonly token?: v1.Token | undefined;
}

/** Whether other sessions held a path when a wait for it ended. */
type PathState = "taken" | "free" | "unknown";

/** The calls of a lock or an election. Each function makes one request, which all attempts repeat. */
export interface Asks {
  /** The kind, for errors. */
  readonly what: "lock" | "election";
  readonly path: string;
  /** Whether other objects of the session may hold the path at the same time. */
  readonly shares: boolean;
  /** Joins the queue. */
  take(): Invoke<Granted>;
  /** Releases the path. Without a token, it also leaves the queue. */
  giveUp(token?: Token): Invoke<unknown>;
  /** Returns whether another session holds the path. */
  isTaken(): Invoke<boolean>;
}

/** The state of one lock or election object. */
export class Grant {
  readonly #session: Owner;
  readonly #asks: Asks;
  readonly #key: string;
  /** The last release in the background. Releasing again is no error. */
  #givenUp: Promise<unknown> | undefined;
  #keepsPlace = false;

  constructor(session: Owner, asks: Asks) {
    this.#session = session;
    this.#asks = asks;
    this.#key = `${asks.what} ${asks.path}`;
  }

  get token(): Token | undefined {
    return this.#own()?.token;
  }

  isValid(): boolean {
    return this.token !== undefined && this.#session.isValid();
  }

  /** The condition for changes of values: the path is still held. */
  condition(): ValueCondition {
    const { token } = this;
    if (token) return { path: this.#asks.path, heldUnder: token };
    throw refusal("NAME_NOT_HELD", `this ${this.#asks.what} object does not hold "${this.#asks.path}"`);
  }

  /** Waits in the local queue, and then at the agents. */
  async take(options: WaitOptions, isScoped = false): Promise<Hold & { token: Token }> {
    const { timeoutMs, signal, keepPlace = false } = waiting(options);
    signal?.throwIfAborted();
    this.#session.check();
    const own = this.#own();
    if (isScoped) {
      // If the same task holds the lock, this wait never ends.
      if (own && !own.isScoped)
        this.#session.pool.settings.log.warn(`${this.#key}: run waits until its own object releases it`);
    } else if (own) {
      // An object that holds the path gets the same token again. While the session is valid, there is no need to ask an
      // agent.
      const token = this.#session.isValid() ? own.token : await this.#ask(this.#asks.take(), timeoutMs, signal);
      return Object.assign(own, { token });
    }
    const begun = performance.now();
    const hold = await this.#enter(isScoped, timeoutMs, signal);
    const leftMs = timeoutMs === undefined ? undefined : Math.max(1, timeoutMs - (performance.now() - begun));
    const take = this.#asks.take();
    try {
      return Object.assign(hold, { token: await this.#ask(take, leftMs, signal) });
    } catch (error) {
      const isTaken = await this.#stopWaiting(hold, take, error, keepPlace);
      if (!(error instanceof DeadlineExceeded)) throw error;
      throw isTaken ? this.#notGranted("others have it", timeoutMs) : error.withLimit(timeoutMs ?? 0);
    }
  }

  /** Takes the path if it is free. The request of `take` must not join the queue. */
  async tryTake(take: Invoke<Granted>): Promise<Token | undefined> {
    this.#session.check();
    const own = this.#own();
    if (own && this.#session.isValid()) return own.token;
    const hold = own ?? (await this.#enterAtOnce());
    if (!hold) return undefined;
    try {
      hold.token = tokenOf((await this.#session.ask(take)).token);
      return hold.token;
    } catch (error) {
      if (!own) await this.#stopWaiting(hold, take, error, false);
      if (error instanceof NameHeld || error instanceof NameDelayed) return undefined;
      throw error;
    }
  }

  /** Releases the path, or leaves the queue. */
  async release(): Promise<void> {
    const own = this.#own();
    if (own) return this.end(own);
    const { callTimeoutMs } = this.#session.pool.settings;
    if (this.#givenUp) {
      const isLate = (await inTime(this.#givenUp, callTimeoutMs)) === LATE;
      this.#session.check();
      if (isLate) throw new DeadlineExceeded(callTimeoutMs, []).markUnknown();
      this.#givenUp = undefined;
      return;
    }
    const used = this.#session.queues.inside(this.#key).filter((hold) => !hold.isEnding);
    if (used.some((hold) => hold.user === this)) {
      // The agents end the waiting call.
      await this.#session.ask(this.#asks.giveUp());
      return;
    }
    if (used.length > 0) {
      const { what } = this.#asks;
      throw refusal("NAME_NOT_HELD", `this ${what} object does not hold it, but the session uses it elsewhere`);
    }
    // The session may hold the path, or have a place in the queue, from an earlier run of the program.
    await this.end(await this.#enter(false, callTimeoutMs));
  }

  /** Releases a hold, unless that has happened before. Without a definite answer, that continues in the background. */
  async end(hold: Hold): Promise<void> {
    const { queues, pool } = this.#session;
    const { token } = hold;
    if (hold.isEnding || !queues.inside(this.#key).includes(hold)) return;
    this.#keepsPlace = false;
    if (!queues.end(hold)) return;
    const giveUp = releasing(() => this.#asks.giveUp(token));
    try {
      await this.#session.ask(giveUp);
    } catch (error) {
      if (isUnanswered(error)) {
        pool.settings.log.warn(`${this.#key} is not given up yet: ${error.message}`);
        this.#inBackground(hold, insist(this.#session, giveUp));
      } else {
        queues.leave(hold);
      }
      throw error;
    }
    queues.leave(hold);
  }

  /** Calls `work` while the path is held, and releases it at the end. */
  async run<T>(work: (token: Token) => Promise<T> | T, options: WaitOptions): Promise<T> {
    const hold = await this.take({ ...options, keepPlace: false }, true);
    let result: T;
    try {
      result = await work(hold.token);
    } catch (error) {
      // The caller gets the error of `work`.
      await this.end(hold).catch(() => {});
      throw error;
    }
    await this.end(hold);
    return result;
  }

  /** Releases the path at the end of a block. */
  async dispose(): Promise<void> {
    const isUsed = this.#session.queues.inside(this.#key).some((hold) => hold.user === this && !hold.isEnding);
    if (isUsed || this.#keepsPlace) await this.#session.dispose(() => this.release());
  }

  #own(): (Hold & { token: Token }) | undefined {
    const own = this.#session.queues.inside(this.#key).filter((hold) => hold.user === this && hold.token);
    return (own.find((hold) => !hold.isScoped) ?? own[0]) as (Hold & { token: Token }) | undefined;
  }

  async #ask(take: Invoke<Granted>, timeoutMs?: number, signal?: AbortSignal): Promise<Token> {
    return tokenOf((await this.#session.wait(take, timeoutMs, signal)).token);
  }

  /** Waits in the local queue. */
  async #enter(isScoped: boolean, timeoutMs?: number, signal?: AbortSignal): Promise<Hold> {
    const hold: Hold = { key: this.#key, user: this, shares: this.#asks.shares, isScoped, isEnding: false };
    if (await this.#session.enter(hold, timeoutMs, signal)) {
      this.#givenUp = undefined;
      return hold;
    }
    const isUsed = this.#session.queues.inside(this.#key).some((other) => !other.isEnding);
    if (isUsed) throw this.#notGranted("the session uses it elsewhere", timeoutMs);
    throw new DeadlineExceeded(timeoutMs ?? 0, []);
  }

  /** Enters the local queue without waiting for other holders. Only waits for a release that is under way. */
  async #enterAtOnce(): Promise<Hold | undefined> {
    const { queues, pool } = this.#session;
    const isUsed = queues.inside(this.#key).some((hold) => !hold.isEnding);
    try {
      return await this.#enter(false, isUsed ? 0 : pool.settings.callTimeoutMs);
    } catch (error) {
      if (error instanceof NotGranted) return undefined;
      throw error;
    }
  }

  #notGranted(why: string, timeoutMs = 0): NotGranted {
    return new NotGranted(this.#asks.what, this.#asks.path, timeoutMs, why);
  }

  /**
   * Leaves the queue after an error, or keeps the place. Returns whether another session holds the path; `false` if no
   * agent answers soon.
   */
  async #stopWaiting(hold: Hold, take: Invoke<Granted>, error: unknown, keepPlace: boolean): Promise<boolean> {
    const { queues } = this.#session;
    const isRefused = isRefusal(error) || error instanceof ClientClosed;
    if (isRefused || keepPlace) queues.leave(hold);
    // After a refusal, the session is in no queue.
    if (isRefused) return false;
    if (keepPlace) {
      this.#keepsPlace = true;
      if (!(error instanceof DeadlineExceeded)) return false;
      return waitedForOthers(this.#session, this.#asks.isTaken());
    }
    if (!queues.end(hold)) return true;
    const isTaken = this.#inBackground(hold, this.#leaveQueue(take)).then((state) =>
      state === "unknown" ? waitedForOthers(this.#session, this.#asks.isTaken()) : state === "taken",
    );
    return (await soon(isTaken)) ?? false;
  }

  /** Continues a release in the background, and then removes the hold from the local queue. */
  #inBackground<T>(hold: Hold, givingUp: Promise<T>): Promise<T | undefined> {
    const over = givingUp.catch(() => undefined).finally(() => this.#session.queues.leave(hold));
    this.#givenUp = over;
    return over;
  }

  /** Leaves the queue, and returns what the answers say about the path. */
  async #leaveQueue(take: Invoke<Granted>): Promise<PathState> {
    const giveUp = releasing(() => this.#asks.giveUp());
    for (let state: PathState = "taken"; ;) {
      try {
        await insist(this.#session, giveUp);
        return state;
      } catch (error) {
        if (!(error instanceof NameNotHeld)) throw error;
      }
      // An agent that did not respond may still execute the request later. Once the agents know the request, a
      // repetition has no effect.
      try {
        await this.#session.ask(take, KNOWN_MS);
        state = "free";
      } catch (error) {
        if (!(error instanceof NoAnswer)) throw error;
        // The request is in the queue, or its grant is late.
        state = "unknown";
      }
    }
  }
}
