/**
 * Leases on the quorum of one node.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "../v1.js";
import { elapsed, type Moment, now } from "./clock.js";
import { DeadlineExceeded, type Tried } from "./errors.js";
import { Failure } from "./failure.js";
import { thrown } from "./log.js";
import { type Pool, waiting } from "./pool.js";
import type { Scope } from "./scope.js";
import { abortable, CLOCK_CHECK_MS, pause } from "./wait.js";

/** Time between two requests while the node has no quorum, in milliseconds. */
const POLL_MS = 100;
/** Minimum time between two renewals, in milliseconds. */
const LEAST_MS = 10;

/** Options for waiting for quorum, or for its loss. */
export interface QuorumWaitOptions {
  /** Maximum time to wait, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** Cancels the wait when it is aborted. The call then fails with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
}

/** An answer about quorum, and when its request was sent. */
interface Answer {
  readonly quorum: v1.Quorum;
  readonly sent: Moment;
}

/**
 * The promise that the node of a client's first endpoint has quorum. The SDK renews it in the background. Close it, or
 * use it with `await using`.
 *
 * Act only while {@link QuorumLease.isValid} returns `true`. The time counts from when the last granted request was
 * *sent*, by the same clocks as that of a session. A lease that has run out or was closed, also with its client, is
 * over for good: wait for a new one.
 */
export class QuorumLease implements AsyncDisposable {
  readonly #pool: Pool;
  /** Closed when the lease is over. */
  readonly #scope: Scope;
  readonly #lost: Promise<unknown>;
  /** The answer whose promise lasts longest. */
  #longest: Answer;
  #epoch: bigint;

  private constructor(pool: Pool, first: Answer) {
    this.#pool = pool;
    this.#scope = pool.open();
    this.#longest = first;
    this.#epoch = first.quorum.epoch;
    this.#lost = Promise.allSettled([this.#expire()]);
    void Promise.allSettled([this.#renew()]);
  }

  /**
   * Waits until the node has quorum.
   *
   * @internal
   */
  static async open(pool: Pool, options: QuorumWaitOptions): Promise<QuorumLease> {
    const { timeoutMs, signal } = waiting(options);
    const scope = pool.open(signal);
    const { endpoint } = pool.at(0);
    let last: Tried = { endpoint, what: "silent", silent: true };
    const giveUp = (ms: number) => scope.close(new DeadlineExceeded(ms, [last], `no quorum within ${ms} ms`));
    const timer = timeoutMs === undefined ? undefined : setTimeout(giveUp, timeoutMs, timeoutMs);
    const ask = asking(pool, scope.signal);
    try {
      for (;;) {
        const answer = await ask();
        if (answer instanceof Failure) {
          if (answer.isFinal) throw answer.refused();
          last = answer.tried();
        } else {
          if (leftMsOf(answer) > 0) return new QuorumLease(pool, answer);
          last = { endpoint, what: answer.quorum.text || "no quorum", silent: false };
        }
        await pause(POLL_MS, scope.signal);
      }
    } finally {
      clearTimeout(timer);
      scope.close();
    }
  }

  /** The epoch of the latest grant. It may rise while the lease lasts. Send it with each write to shared storage. */
  get epoch(): bigint {
    return this.#epoch;
  }

  /** For how many milliseconds the node certainly has quorum; 0 when the lease is over. */
  get leftMs(): number {
    const leftMs = leftMsOf(this.#longest);
    if (leftMs <= 0) this.#scope.close();
    return this.#scope.signal.aborted ? 0 : leftMs;
  }

  /** Whether the node has quorum now. Never returns `true` for too long, and never again after `false`. */
  isValid(): boolean {
    return this.leftMs > 0;
  }

  /**
   * Waits until the lease is over. After a suspension of the machine, this call may return up to 1 s late;
   * {@link QuorumLease.isValid} does not.
   */
  async waitLost({ signal }: Pick<QuorumWaitOptions, "signal"> = {}): Promise<void> {
    await abortable(signal, (aborted) => Promise.race([this.#lost, aborted]));
  }

  /** Ends the lease and its renewals. The node keeps its quorum. */
  async close(): Promise<void> {
    this.#scope.close();
    await this.#lost;
  }

  /** Closes the lease. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #expire(): Promise<void> {
    while (this.isValid()) await pause(Math.min(this.leftMs, CLOCK_CHECK_MS), this.#scope.signal);
  }

  async #renew(): Promise<void> {
    const { signal } = this.#scope;
    const ask = asking(this.#pool, signal);
    for (;;) {
      await pause(Math.max(this.leftMs / 3, LEAST_MS), signal);
      try {
        const answer = await ask();
        if (answer instanceof Failure || !answer.quorum.granted || !this.isValid()) continue;
        this.#epoch = answer.quorum.epoch;
        if (leftMsOf(answer) > this.leftMs) this.#longest = answer;
      } catch (error) {
        signal.throwIfAborted();
        this.#pool.settings.log.error(`a renewal of a quorum lease has failed: ${thrown(error)}`);
      }
    }
  }
}

/** Returns a function that asks the first endpoint once. The quorum of another node says nothing about that one. */
function asking(pool: Pool, signal: AbortSignal): () => Promise<Answer | Failure> {
  const stubs = pool.at(0);
  const retry = pool.keyRetry();
  return async () => {
    const sent = now();
    const call = pool.open(signal);
    retry.begin();
    try {
      const how = { signal: call.signal, timeoutMs: pool.settings.callTimeoutMs };
      const { quorum = create(v1.QuorumSchema) } = await stubs.quorum.getQuorum({}, how);
      return { quorum, sent };
    } catch (error) {
      signal.throwIfAborted();
      return retry.failure(stubs.endpoint, error);
    } finally {
      call.close();
    }
  };
}

/** What is left of the promise of an answer, in milliseconds. */
function leftMsOf({ quorum, sent }: Answer): number {
  return quorum.granted && quorum.validDuration ? durationMs(quorum.validDuration) - elapsed(sent, now()) : 0;
}
