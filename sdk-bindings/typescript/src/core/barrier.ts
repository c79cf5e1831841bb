/**
 * Barriers.
 *
 * @module
 */

import { create, equals } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";
import { absentText, type BarrierResult, type LeaveResult, resultOf } from "./barrier-result.js";
import { object, revision, text } from "./checks.js";
import { BarrierBroken, BarrierNotThere, ClientClosed, DeadlineExceeded, NoAnswer, NotGranted } from "./errors.js";
import type { Hold } from "./local-queue.js";
import { thrown } from "./log.js";
import { bytes, requestId, type Value } from "./messages.js";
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

/** Options for meeting at a barrier. */
export interface MeetOptions extends EnterOptions {
  /** Data for the other participants: at most 64 KiB, and 1 MiB for all that wait. Default: empty. */
  readonly value?: Value | undefined;
  /** Whether the result omits the participants and their values. Default: no. */
  readonly rankOnly?: boolean | undefined;
}

/** How a wait ended after its error. Neither field is set if the session is not known to have been at the barrier. */
interface Ending {
  /** The response, if all arrived at the last moment. */
  readonly passed?: v1.EnterBarrierResponse | undefined;
  /** The participants that the session waited for, as far as they are known. */
  readonly absent?: readonly v1.AbsentParticipant[] | undefined;
}

/**
 * A barrier, which a set of sessions passes together or not at all. Each use is a generation, with a rising number.
 *
 * {@link Barrier.run} enters the barrier, and leaves a double barrier at the end, or aborts it after a failure. With
 * `await using`, a double barrier is left at the end of the block, also after a failure: call {@link Barrier.abort}
 * before that.
 */
export class Barrier implements AsyncDisposable {
  /** The path of the barrier. */
  readonly path: string;
  readonly #session: Owner;
  readonly #plan: v1.BarrierPlan;
  readonly #ids = { enter: requestId(), leave: requestId() };
  /** The last request to enter. Its id belongs to that request only. */
  #coming: v1.EnterBarrierRequest | undefined;
  #inside = false;
  /** The result of leaving for a call that gave up. Leaving the barrier again is no error. */
  #left: Promise<LeaveResult | undefined> | undefined;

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
   * @throws NotGranted - Not all participants arrived in time. The text names those that were missing.
   * @throws DeadlineExceeded - No agent answered in time.
   * @throws BarrierBroken - The generation was broken, and nobody passed.
   * @throws BarrierMismatch - The barrier exists with different settings.
   * @throws BarrierNotThere - Another session with the same `participant` has taken over the place.
   * @throws SessionError - The session is over.
   */
  async enter(options: EnterOptions = {}): Promise<bigint> {
    return (await this.#pass(options, "", false)).generation;
  }

  /**
   * Enters the barrier as {@link Barrier.enter} does, and throws the same errors. Returns the rank of the caller, and
   * all participants with their values.
   *
   * @throws NotSupported - The barrier was passed, but an agent is older than 0.5.0, or the generation is too old.
   */
  async meet(options: MeetOptions = {}): Promise<BarrierResult> {
    object("options", options);
    return resultOf(this.path, await this.#pass(options, options.value ?? "", !options.rankOnly));
  }

  /**
   * Leaves a double barrier, and waits until all participants have left. Returns the generation.
   *
   * If the session still waits to enter the barrier, it gives up its place, and the call returns at once.
   *
   * @throws NotGranted - Not all participants left in time. The text names them. The same call continues to wait.
   * @throws DeadlineExceeded - No agent answered in time. The same call continues to wait.
   * @throws BarrierBroken - A participant aborted, or its session ended inside and `departure` is `abort`.
   * @throws BarrierNotThere - The session is not at the barrier.
   * @throws SessionError - The session is over.
   */
  async leave(options: WaitOptions = {}): Promise<bigint> {
    return (await this.leaveWithResult(options)).generation;
  }

  /** Leaves the barrier as {@link Barrier.leave} does. Also returns the participants whose sessions ended inside. */
  async leaveWithResult(options: WaitOptions = {}): Promise<LeaveResult> {
    const { timeoutMs, signal } = waiting(options);
    const left = this.#left && (await soon(this.#left, timeoutMs));
    this.#left = undefined;
    if (left) return left;
    try {
      const result = await this.#answered("leave", () => this.#session.wait(this.#leave(), timeoutMs, signal));
      this.#inside = false;
      return result;
    } catch (error) {
      if (error instanceof BarrierBroken) this.#inside = false;
      const absent = error instanceof DeadlineExceeded && (await this.#awaited("leavingSessionIds"));
      throw absent ? this.#late(timeoutMs, "not all participants have left", "still inside", absent) : error;
    }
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
    this.#inside = false;
    return answer.generation;
  }

  /**
   * Enters the barrier and calls `work`. Then leaves the barrier if it is double. If `work` fails, a double barrier is
   * aborted instead, with the class of the error as the reason.
   *
   * @returns The result of `work`.
   */
  async run<T>(work: (generation: bigint) => Promise<T> | T, options: EnterOptions = {}): Promise<T> {
    const generation = await this.enter(options);
    let result: T;
    try {
      result = await work(generation);
    } catch (error) {
      if (this.#inside) await this.#abortAfter(error);
      throw error;
    }
    if (this.#plan.isDouble) await this.leave();
    return result;
  }

  /**
   * Leaves a double barrier if the session is inside, and waits for the other participants.
   *
   * @throws BarrierBroken - Another participant did not finish its work.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    let broken: BarrierBroken | undefined;
    const note = (error: unknown) => {
      if (!(error instanceof BarrierBroken)) throw error;
      broken = error;
    };
    if (this.#inside) await this.#session.dispose(() => this.leave().catch(note));
    if (broken) throw broken;
  }

  async #pass(options: EnterOptions, value: Value, withParticipants: boolean): Promise<v1.EnterBarrierResponse> {
    const { timeoutMs, signal, keepPlace = false } = waiting(options);
    const request = create(v1.EnterBarrierRequestSchema, {
      session: this.#session.token,
      path: this.path,
      plan: this.#plan,
      participant: text("participant", options.participant ?? ""),
      generation: revision("generation", options.generation ?? 0n),
      // The caller may reuse its buffer while the request is still repeated.
      value: new Uint8Array(bytes(value)),
      withParticipants,
    });
    this.#session.check();
    const begun = performance.now();
    // Several calls may wait at once, because agents count the session once. They only wait for an earlier withdrawal.
    const key = `barrier ${this.path}`;
    const hold: Hold = { key, user: this, shares: true, isScoped: false, isEnding: false };
    if (!(await this.#session.enter(hold, timeoutMs, signal))) throw new DeadlineExceeded(timeoutMs ?? 0, []);
    const leftMs = timeoutMs === undefined ? undefined : Math.max(1, timeoutMs - (performance.now() - begun));
    this.#left = undefined;
    const enter = this.#enter(request);
    let response: v1.EnterBarrierResponse;
    try {
      response = await this.#answered("enter", () => this.#session.wait(enter, leftMs, signal));
      this.#session.queues.leave(hold);
    } catch (error) {
      const { passed, absent } = await this.#stopWaiting(hold, enter, error, keepPlace);
      if (!passed) {
        if (!(error instanceof DeadlineExceeded)) throw error;
        throw absent ? this.#late(timeoutMs, "not all were there", "missing", absent) : error.withLimit(timeoutMs ?? 0);
      }
      response = passed;
    }
    this.#inside = this.#plan.isDouble;
    return response;
  }

  /** Gives a request its id, which is the pending one only if the request is the same. */
  #enter(request: v1.EnterBarrierRequest): Invoke<v1.EnterBarrierResponse> {
    request.requestId = this.#ids.enter;
    if (!(this.#coming && equals(v1.EnterBarrierRequestSchema, request, this.#coming))) request.requestId = requestId();
    this.#ids.enter = request.requestId;
    this.#coming = request;
    return (stubs, how) => stubs.barriers.enterBarrier(request, how);
  }

  #leave(id = this.#ids.leave): Invoke<LeaveResult> {
    const request = create(v1.LeaveBarrierRequestSchema, {
      session: this.#session.token,
      path: this.path,
      requestId: id,
    });
    return async (stubs, how) => {
      const { generation, absent } = await stubs.barriers.leaveBarrier(request, how);
      return { generation, absent };
    };
  }

  /** Aborts after an error of the program. Never throws, because that would hide the error. */
  async #abortAfter(error: unknown): Promise<void> {
    this.#inside = false;
    // The text of an error may contain secrets.
    const type = error instanceof Error ? error.constructor.name : typeof error;
    try {
      await this.abort(`failed with ${type.replace(/[^ -~]/g, "?").slice(0, 100)}`);
    } catch (failure) {
      const { log } = this.#session.pool.settings;
      log.warn(`session ${this.#session.id} has failed to abort barrier "${this.path}": ${thrown(failure)}`);
    }
  }

  /** Leaves the barrier after an error, or keeps the place. Waits at most a few seconds for agents. */
  async #stopWaiting(
    hold: Hold,
    enter: Invoke<v1.EnterBarrierResponse>,
    error: unknown,
    keepPlace: boolean,
  ): Promise<Ending> {
    const { queues } = this.#session;
    const isLate = error instanceof DeadlineExceeded;
    if (isRefusal(error) || error instanceof ClientClosed || keepPlace) {
      queues.leave(hold);
      return isLate ? { absent: await this.#awaited("arrivedSessionIds") } : {};
    }
    this.#ids.enter = requestId();
    if (!queues.end(hold)) return { absent: [] };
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
  async #withdraw(enter?: Invoke<v1.EnterBarrierResponse>): Promise<Ending> {
    const leave = this.#leave(requestId());
    try {
      const left = await this.#session.ask(leave, GRACE_MS);
      this.#left = Promise.resolve(left);
      return { absent: left.absent };
    } catch (error) {
      if (error instanceof NoAnswer) this.#left = insist(this.#session, leave).catch(() => undefined);
      // Agents report a broken generation only once.
      if (error instanceof BarrierBroken && enter) throw error;
      if (!(error instanceof BarrierNotThere && enter)) return {};
    }
    // The session has left the barrier: all may have arrived at that moment.
    try {
      return { passed: await this.#session.ask(enter, GRACE_MS) };
    } catch (error) {
      if (!(error instanceof NoAnswer)) throw error;
    }
    // Not all had arrived, and the repeated request has entered the barrier again.
    return this.#withdraw();
  }

  /** Returns whom the session waits for; `undefined` if it is not in the list, or if no agent answers soon. */
  async #awaited(list: "arrivedSessionIds" | "leavingSessionIds"): Promise<Ending["absent"]> {
    let absent: Ending["absent"] = [];
    const isWaiting = await waitedForOthers(this.#session, async (stubs, how) => {
      const { barrier } = await stubs.barriers.getBarrier({ path: this.path }, how);
      absent = barrier?.absent;
      return barrier?.[list].includes(this.#session.id) ?? false;
    });
    return isWaiting ? absent : undefined;
  }

  #late(
    timeoutMs: number | undefined,
    why: string,
    label: string,
    absent: readonly v1.AbsentParticipant[],
  ): NotGranted {
    const named = absent.length > 0 ? `; ${label}: ${absentText(absent)}` : "";
    return new NotGranted("barrier", this.path, timeoutMs ?? 0, why + named);
  }

  /** Changes the request id after an answer. Without an answer, the next call repeats the same request. */
  async #answered<T>(what: "enter" | "leave", call: () => Promise<T>): Promise<T> {
    try {
      const answer = await call();
      // An unanswered request of the other kind belongs to an earlier generation.
      this.#ids.enter = requestId();
      this.#ids.leave = requestId();
      return answer;
    } catch (error) {
      if (isRefusal(error)) this.#ids[what] = requestId();
      throw error;
    }
  }
}
