/**
 * Barriers.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";
import { revision, text } from "./checks.js";
import { BarrierNotThere, ClientClosed, DeadlineExceeded, NoAnswer, NotGranted } from "./errors.js";
import type { Hold } from "./local-queue.js";
import { requestId } from "./messages.js";
import { isRefusal } from "./outcome.js";
import type { Owner } from "./owner.js";
import { type WaitOptions, waiting } from "./pool.js";
import type { Invoke } from "./stubs.js";
import { GRACE_MS, insist, soon, waitedForOthers } from "./withdrawal.js";

/** Options for entering a barrier. */
export interface EnterOptions extends WaitOptions {
  /**
   * A name of the caller that outlives its session, such as `worker-3`: at most 128 bytes, unique among the
   * participants. After a restart, the worker takes over the place of its earlier session, so that it is not counted
   * twice. Default: none.
   */
  readonly participant?: string | undefined;
  /**
   * The generation to pass: one more than the last one that the caller passed. If all have arrived for it in the
   * meantime, the call returns at once. Default: the current generation.
   */
  readonly generation?: bigint | undefined;
}

/**
 * A barrier, which a set of sessions passes together or not at all. Each use is a generation, with a rising number.
 *
 * {@link Barrier.run} enters the barrier, and leaves a double barrier at the end. With `await using`, a double barrier
 * is left at the end of the block.
 */
export class Barrier implements AsyncDisposable {
  /** The path of the barrier. */
  readonly path: string;
  readonly #session: Owner;
  readonly #plan: v1.BarrierPlan;
  readonly #ids = { enter: requestId(), leave: requestId() };
  /** The participant and the generation of the last request, to which its id belongs. */
  #coming = "";
  #inside = false;
  /** The generation of the barrier that a call left when it gave up. Leaving it again is no error. */
  #left: Promise<bigint | undefined> | undefined;

  /** @internal */
  constructor(session: Owner, path: string, plan: v1.BarrierPlan) {
    this.#session = session;
    this.path = text("path", path);
    this.#plan = plan;
  }

  /**
   * Enters the barrier, and waits up to `timeoutMs` until all participants have arrived. Returns the generation.
   *
   * After a timeout or an abort, the session leaves the barrier, which may take a few seconds more. With `keepPlace` it
   * stays: the same call continues to wait, and returns at once if all have arrived in the meantime.
   * {@link Barrier.leave} leaves the barrier.
   *
   * @throws NotGranted - Not all participants arrived in time.
   * @throws DeadlineExceeded - No agent answered in time.
   * @throws BarrierBroken - The generation was broken, and nobody passed.
   * @throws BarrierMismatch - The barrier exists with different settings.
   * @throws BarrierNotThere - Another session with the same `participant` has taken over the place.
   * @throws SessionError - The session is over.
   */
  async enter(options: EnterOptions = {}): Promise<bigint> {
    const { timeoutMs, signal, keepPlace = false } = waiting(options);
    const coming = {
      participant: text("participant", options.participant ?? ""),
      generation: revision("generation", options.generation ?? 0n),
    };
    this.#session.check();
    const begun = performance.now();
    // Several calls may wait at once, because agents count the session once. They only wait for an earlier withdrawal.
    const key = `barrier ${this.path}`;
    const hold: Hold = { key, user: this, shares: true, isScoped: false, isEnding: false };
    if (!(await this.#session.enter(hold, timeoutMs, signal))) throw new DeadlineExceeded(timeoutMs ?? 0, []);
    const leftMs = timeoutMs === undefined ? undefined : Math.max(1, timeoutMs - (performance.now() - begun));
    this.#left = undefined;
    const enter = this.#enter(coming);
    let generation: bigint;
    try {
      generation = await this.#answered("enter", () => this.#session.wait(enter, leftMs, signal));
      this.#session.queues.leave(hold);
    } catch (error) {
      const isLate = error instanceof DeadlineExceeded;
      const outcome = await this.#stopWaiting(hold, enter, error, keepPlace);
      if (typeof outcome !== "bigint") {
        if (!isLate) throw error;
        throw outcome ? this.#notPassed(timeoutMs) : error.withLimit(timeoutMs ?? 0);
      }
      generation = outcome;
    }
    this.#inside = this.#plan.isDouble;
    return generation;
  }

  /**
   * Leaves a double barrier, and waits until all participants have left or have ended. Returns the generation.
   *
   * If the session still waits to enter the barrier, it gives up its place, and the call returns at once.
   *
   * @throws NotGranted - Not all participants left in time. The same call continues to wait.
   * @throws DeadlineExceeded - No agent answered in time. The same call continues to wait.
   * @throws BarrierNotThere - The session is not at the barrier.
   * @throws SessionError - The session is over.
   */
  async leave(options: WaitOptions = {}): Promise<bigint> {
    const { timeoutMs, signal } = waiting(options);
    const left = this.#left && (await soon(this.#left, timeoutMs));
    this.#left = undefined;
    if (left !== undefined) return left;
    let generation: bigint;
    try {
      generation = await this.#answered("leave", () => this.#session.wait(this.#leave(), timeoutMs, signal));
    } catch (error) {
      if (error instanceof DeadlineExceeded && (await this.#isThere())) throw this.#notPassed(timeoutMs);
      throw error;
    }
    this.#inside = false;
    return generation;
  }

  /**
   * Breaks the current generation: nobody passes, and all waiting calls fail. Also closes a barrier that stays open.
   * Returns the generation.
   *
   * @param reason - Human-readable reason: at most 128 bytes.
   * @throws BarrierNotThere - The session has not entered the barrier.
   */
  async abort(reason: string): Promise<bigint> {
    const request = create(v1.AbortBarrierRequestSchema, {
      session: this.#session.token,
      path: this.path,
      reason,
      requestId: requestId(),
    });
    const answer = await this.#session.ask((stubs, how) => stubs.barriers.abortBarrier(request, how));
    return answer.generation;
  }

  /**
   * Enters the barrier and calls `work`. Then leaves the barrier if it is double, unless `work` fails.
   *
   * @returns The result of `work`.
   */
  async run<T>(work: (generation: bigint) => Promise<T> | T, options: EnterOptions = {}): Promise<T> {
    const result = await work(await this.enter(options));
    if (this.#plan.isDouble) await this.leave();
    return result;
  }

  /** Leaves a double barrier if the session is inside, and waits for the other participants. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#inside) await this.#session.dispose(() => this.leave());
  }

  #enter({ participant, generation }: { participant: string; generation: bigint }): Invoke<bigint> {
    const coming = `${generation} ${participant}`;
    // A request id belongs to one request only.
    if (coming !== this.#coming) this.#ids.enter = requestId();
    this.#coming = coming;
    const request = create(v1.EnterBarrierRequestSchema, {
      session: this.#session.token,
      path: this.path,
      plan: this.#plan,
      requestId: this.#ids.enter,
      participant,
      generation,
    });
    return async (stubs, how) => (await stubs.barriers.enterBarrier(request, how)).generation;
  }

  #leave(id = this.#ids.leave): Invoke<bigint> {
    const request = create(v1.LeaveBarrierRequestSchema, {
      session: this.#session.token,
      path: this.path,
      requestId: id,
    });
    return async (stubs, how) => (await stubs.barriers.leaveBarrier(request, how)).generation;
  }

  /**
   * Leaves the barrier after an error, or keeps the place. Returns the generation if it passed at the last moment.
   * Otherwise returns whether the session was at the barrier, as far as agents answer within a few seconds.
   */
  async #stopWaiting(hold: Hold, enter: Invoke<bigint>, error: unknown, keepPlace: boolean): Promise<bigint | boolean> {
    const { queues } = this.#session;
    const isLate = error instanceof DeadlineExceeded;
    const isRefused = isRefusal(error) || error instanceof ClientClosed;
    if (isRefused || keepPlace) {
      queues.leave(hold);
      return !isRefused && isLate && this.#isThere();
    }
    this.#ids.enter = requestId();
    if (!queues.end(hold)) return true;
    try {
      return await this.#withdraw(isLate ? enter : undefined);
    } finally {
      // The next call for this barrier waits until the session has left.
      void Promise.resolve(this.#left).then(() => queues.leave(hold));
    }
  }

  /**
   * Leaves the barrier, unless all have arrived when `enter` is repeated. If no agent answers soon, this continues in
   * the background.
   */
  async #withdraw(enter?: Invoke<bigint>): Promise<bigint | boolean> {
    const leave = this.#leave(requestId());
    try {
      this.#left = Promise.resolve(await this.#session.ask(leave, GRACE_MS));
      return true;
    } catch (error) {
      if (error instanceof NoAnswer) this.#left = insist(this.#session, leave).catch(() => undefined);
      if (!(error instanceof BarrierNotThere && enter)) return false;
    }
    // The session has left the barrier: all may have arrived at that moment.
    try {
      return await this.#session.ask(enter, GRACE_MS);
    } catch (error) {
      if (!(error instanceof NoAnswer)) throw error;
    }
    // Not all had arrived, and the repeated request has entered the barrier again.
    return this.#withdraw();
  }

  /** Returns whether the session is at the barrier; `false` if no agent answers soon. */
  #isThere(): Promise<boolean> {
    return waitedForOthers(this.#session, async (stubs, how) => {
      const { barrier } = await stubs.barriers.getBarrier({ path: this.path }, how);
      return barrier?.arrivedSessionIds.includes(this.#session.id) ?? false;
    });
  }

  #notPassed(timeoutMs = 0): NotGranted {
    return new NotGranted("barrier", this.path, timeoutMs, "not all were there");
  }

  /** Changes the request id after an answer. Without an answer, the next call repeats the same request. */
  async #answered<T>(what: "enter" | "leave", call: () => Promise<T>): Promise<T> {
    try {
      const answer = await call();
      this.#ids[what] = requestId();
      return answer;
    } catch (error) {
      if (isRefusal(error)) this.#ids[what] = requestId();
      throw error;
    }
  }
}
