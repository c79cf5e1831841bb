/**
 * Detects agents that stop responding.
 *
 * A quiet watch and a waiting call get no message, whether their agent works or not. So they share one probe for each
 * connection, which runs only while it has listeners.
 *
 * @module
 */

import { Code, ConnectError } from "@connectrpc/connect";
import type { Scope } from "./scope.js";
import type { Stubs } from "./stubs.js";
import { inTime, LATE, pause, SILENT } from "./wait.js";

/** Time between two probes, and how long a listener waits before it needs them, in milliseconds. */
const PACE_MS = 500;
/** Time that an agent has to answer, in milliseconds. */
const ANSWER_MS = 1250;
/** A timer that fires later than this shows that the program was paused or starved, in milliseconds. */
const STARVED_MS = 250;

/** The result of a probe. */
type AgentState = "responsive" | "stale" | "silent";

/** The probe of one connection. */
export class Probe {
  readonly #stubs: Stubs;
  readonly #mostCalls: number;
  readonly #onSilence: () => void;
  readonly #listeners = new Set<(state: AgentState) => void>();
  #running: AbortController | undefined;
  #heard = -Infinity;

  /**
   * @param onSilence - Called before the listeners learn of a silence.
   * @param mostCalls - The number of calls after which further ones, also probes, wait inside this program.
   */
  constructor(stubs: Stubs, onSilence: () => void, mostCalls = Infinity) {
    this.#stubs = stubs;
    this.#onSilence = onSilence;
    this.#mostCalls = mostCalls;
  }

  /**
   * Tells a listener the result of each probe, from 0.5 s on and until the signal is aborted. The listener must abort
   * it after a silence.
   */
  listen(signal: AbortSignal, listener: (state: AgentState) => void): void {
    if (signal.aborted) return;
    const timer = setTimeout(() => {
      this.#listeners.add(listener);
      if (this.#running) return;
      this.#running = new AbortController();
      void this.#run(this.#running.signal);
    }, PACE_MS);
    signal.addEventListener("abort", () => {
      clearTimeout(timer);
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#running?.abort();
      this.#running = undefined;
    });
  }

  /**
   * Records a message of a watch. It counts as an answer only where a probe may have to wait for its turn, because a
   * slow reader still finds messages of an agent that has frozen since.
   */
  heard(): void {
    if (this.#mostCalls !== Infinity) this.#heard = performance.now();
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const state = this.#isCrowded ? "responsive" : await this.#ask(signal);
      if (signal.aborted || state === undefined) continue;
      if (state === "silent") this.#onSilence();
      for (const listener of [...this.#listeners]) listener(state);
      await pause(PACE_MS, signal).catch(() => {});
    }
  }

  /** Whether the watches leave no room for a probe. */
  get #isCrowded(): boolean {
    return this.#listeners.size >= this.#mostCalls;
  }

  /** Probes once. Returns `undefined` if this program, and not the agent, may be the reason for a missing answer. */
  async #ask(signal: AbortSignal): Promise<AgentState | undefined> {
    const call = new AbortController();
    const cancel = () => call.abort();
    signal.addEventListener("abort", cancel);
    const answer = this.#stubs.quorum.getQuorum({ probe: true }, { signal: call.signal }).then(
      ({ header }): AgentState => (header?.stale ? "stale" : "responsive"),
      // A refusal is a response, too. If the connection is lost, its watches and calls fail by themselves.
      (): AgentState => "responsive",
    );
    try {
      for (let leftMs = ANSWER_MS; leftMs > 0; leftMs = this.#heard + ANSWER_MS - performance.now()) {
        const due = performance.now() + leftMs;
        const state = await inTime(answer, leftMs);
        if (state !== LATE) return state;
        if (performance.now() - due > STARVED_MS || this.#isCrowded) return undefined;
      }
      return "silent";
    } finally {
      signal.removeEventListener("abort", cancel);
      cancel();
    }
  }
}

/**
 * Waits for a call at an agent. When the agent is silent, closes the scope, which cancels the call, and throws a
 * deadline error. Calls `onStale` whenever a probe shows that the agent is stale.
 */
export async function whileResponsive<T>(probe: Probe, scope: Scope, work: Promise<T>, onStale = () => {}): Promise<T> {
  const done = new AbortController();
  probe.listen(done.signal, (state) => {
    if (state === "silent") scope.close(SILENT);
    if (state === "stale") onStale();
  });
  try {
    return await work;
  } catch (error) {
    if (scope.signal.reason === SILENT) throw new ConnectError(SILENT.message, Code.DeadlineExceeded);
    throw error;
  } finally {
    done.abort();
  }
}
