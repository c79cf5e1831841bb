/**
 * The connection of a participant to the agents.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";
import type { Refused, Tried } from "./errors.js";
import type { KeyRetry } from "./key-retry.js";
import { thrown } from "./log.js";
import { HOUR_MS, within } from "./options.js";
import { introduction, type Notice, type Participant, type ParticipantOptions, phaseName } from "./participant.js";
import { PhaseRunner } from "./phases.js";
import { GOOD_AFTER_MS } from "./plan.js";
import type { Pool } from "./pool.js";
import { Rotation } from "./rotation.js";
import type { Scope } from "./scope.js";
import type { Stubs } from "./stubs.js";
import { Outbox, pause, SILENT, Watchdog } from "./wait.js";

const IDLE_MS = 15_000;

/** How the participation through one agent ended. */
interface End {
  readonly tried: Tried;
  /** The refusal, if every agent would repeat it. */
  readonly refused?: Refused | undefined;
}

/** The participation of a program in recovery. */
export class Participation {
  readonly #pool: Pool;
  readonly #program: Participant;
  readonly #signal: AbortSignal | undefined;
  readonly #introduction: v1.ParticipateRequest;
  readonly #idleMs: number;
  readonly #phases: PhaseRunner;
  readonly #scope: Scope;
  readonly #retry: KeyRetry;
  /** Whether the current agent has sent a message. */
  #joined = false;

  constructor(pool: Pool, options: ParticipantOptions, program: Participant) {
    this.#pool = pool;
    this.#retry = pool.keyRetry();
    this.#program = program;
    this.#signal = options.signal;
    this.#introduction = introduction(options);
    this.#idleMs = within("idleTimeoutMs", options.idleTimeoutMs ?? IDLE_MS, 100, HOUR_MS);
    this.#phases = new PhaseRunner(
      program,
      ({ phase, epoch }, error) => void this.#notice({ kind: "failed", phase, epoch, error }),
    );
    this.#scope = pool.open(options.signal);
  }

  /** Takes part until every agent would refuse the program, and then waits for the phases that are still to run. */
  async run(): Promise<never> {
    // After the program has aborted the participation, it gets no further calls.
    const close = () => this.#phases.close();
    this.#signal?.addEventListener("abort", close);
    try {
      return await this.#goRound();
    } finally {
      this.#signal?.removeEventListener("abort", close);
      this.#stopUsing();
      await this.#phases.done();
      this.#scope.close();
    }
  }

  /** Takes part through one agent after the other. */
  async #goRound(): Promise<never> {
    const rotation = new Rotation(this.#pool.stubs.length, this.#pool.preferred);
    for (;;) {
      const { index, pauseMs } = rotation.step();
      await pause(pauseMs, this.#scope.signal);
      const begun = performance.now();
      const { tried, refused } = await this.#takePartAt(index);
      void this.#notice({ kind: "away", tried });
      if (this.#stopUsing() && performance.now() - begun >= GOOD_AFTER_MS) rotation.reset();
      if (refused) throw refused;
    }
  }

  /** Takes part through one agent until that fails. */
  async #takePartAt(index: number): Promise<End> {
    const stubs = this.#pool.at(index);
    const stream = this.#pool.open(this.#scope.signal);
    this.#retry.begin();
    try {
      await this.#listen(index, stubs, stream);
      return { tried: { endpoint: stubs.endpoint, what: "the stream was ended", silent: false } };
    } catch (error) {
      if (stream.signal.reason === SILENT) return { tried: { endpoint: stubs.endpoint, what: "silent", silent: true } };
      this.#scope.signal.throwIfAborted();
      const failure = this.#retry.failure(stubs.endpoint, error);
      return { tried: failure.tried(), refused: failure.isFinal ? failure.refused() : undefined };
    } finally {
      stream.close();
    }
  }

  /** Receives the orders of an agent. */
  async #listen(index: number, stubs: Stubs, stream: Scope): Promise<void> {
    const says = new Outbox<v1.ParticipateRequest>();
    says.send(this.#introduction);
    const told = stubs.recovery.participate(says, { signal: stream.signal })[Symbol.asyncIterator]();
    const silent = () => stream.close(SILENT);
    let watchdog = new Watchdog(Math.min(this.#idleMs, this.#pool.settings.callTimeoutMs), silent);
    try {
      for (;;) {
        const { done, value } = await watchdog.wait(told.next());
        if (done) return;
        if (!this.#joined) {
          watchdog.close();
          watchdog = new Watchdog(this.#idleMs, silent);
          this.#joined = true;
          this.#pool.preferred = index;
          void this.#notice({ kind: "joined", endpoint: stubs.endpoint });
        }
        this.#handOn(value, says);
      }
    } finally {
      watchdog.close();
    }
  }

  #handOn({ message }: v1.ParticipateResponse, says: Outbox<v1.ParticipateRequest>): void {
    if (message.case !== "order" && message.case !== "isolated") return;
    const phase = phaseName(message.value.phase);
    // This version does not know the phases of later versions, so it does not acknowledge them.
    if (!phase) return;
    if (message.case === "isolated") {
      void this.#notice({ kind: "isolated", phase });
      return;
    }
    const value = create(v1.PhaseDoneSchema, { epoch: message.value.epoch, phase: message.value.phase });
    const done = create(v1.ParticipateRequestSchema, { message: { case: "done", value } });
    this.#phases.tell({ phase, epoch: message.value.epoch, acknowledge: () => says.send(done) });
  }

  /** Tells the program to prepare if it took part. Returns whether it did. */
  #stopUsing(): boolean {
    const joined = this.#joined;
    this.#joined = false;
    if (joined) this.#phases.tell({ phase: "prepare", epoch: undefined, acknowledge: () => {} });
    return joined;
  }

  /** Calls the notice method of the program, and logs its errors. */
  async #notice(notice: Notice): Promise<void> {
    try {
      await this.#program.notice?.(notice);
    } catch (error) {
      this.#pool.settings.log.error(`a program that takes part has failed to take a notice: ${thrown(error)}`);
    }
  }
}
