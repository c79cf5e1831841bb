/**
 * The endpoint of each attempt, and whether the attempt requires quorum.
 *
 * An agent that is cut off refuses such an attempt with `STALE`. The caller then searches for a current agent, and
 * moves there. Without one, it falls back: it repeats the attempt without requiring quorum. A route does no IO.
 *
 * @module
 */

import type { Failure } from "./failure.js";
import { Rotation, type Step } from "./rotation.js";

/** Maximum time of a search for a current agent, and the minimum time between searches in a fallback. */
export const SEARCH_MS = 1000;

/** The next attempt on a route. */
export interface RouteStep extends Step {
  /** Whether an agent that is cut off is to refuse the attempt. */
  readonly requireQuorum: boolean;
  /** Whether the attempt is a move or a fallback, which costs no round and no pause. */
  readonly isMove: boolean;
}

/** The endpoints of one call or watch. */
export class Route {
  readonly #endpoints: number;
  readonly #isStrict: boolean;
  readonly #rotation: Rotation;
  #index: number;
  #isMove = false;
  #isFallback = false;
  #refusals = 0;
  #searched = -Infinity;

  /** @param isStrict - Whether to require quorum always, and never to fall back. */
  constructor(endpoints: number, first: number, isStrict: boolean) {
    this.#endpoints = endpoints;
    this.#isStrict = isStrict;
    this.#rotation = new Rotation(endpoints, first);
    this.#index = first;
  }

  /** Returns the next attempt. */
  step(): RouteStep {
    const isMove = this.#isMove;
    const step = isMove ? { index: this.#index, pauseMs: 0, roundsDone: 0 } : this.#rotation.step();
    this.#isMove = false;
    this.#index = step.index;
    return { ...step, isMove, requireQuorum: this.#requiresQuorum };
  }

  /**
   * Records a failed attempt. Prepares the fallback if the agent has refused it as stale, and its repetition if the key
   * was renewed.
   *
   * @returns `search`: whether to search for a current agent now. `counts`: whether the attempt counts as failed.
   */
  failed(failure: Failure): { search: boolean; counts: boolean } {
    if (failure.isKeyRenewed) {
      this.#isMove = true;
      return { search: false, counts: false };
    }
    if (!(failure.isStale && this.#requiresQuorum)) return { search: false, counts: true };
    this.#refusals += 1;
    this.#searched = performance.now();
    this.#isMove = this.#isFallback = !this.#isStrict;
    return { search: this.#refusals < this.#endpoints, counts: this.#isStrict };
  }

  /** Records that the agent is stale. Returns whether to search now: only in a fallback, and once a second. */
  sawStale(): boolean {
    const now = performance.now();
    if (!this.#isFallback || now - this.#searched < SEARCH_MS) return false;
    this.#searched = now;
    return true;
  }

  /** Makes the next attempt at a current agent. */
  moveTo(index: number): void {
    this.#index = index;
    this.#isMove = true;
    this.#isFallback = false;
    this.#rotation.continueAfter(index);
  }

  /** Requires quorum again from the next attempt on. */
  endFallback(): void {
    this.#isFallback = false;
  }

  /** Forgets the refusals, when an outage of a watch is over. */
  resetRefusals(): void {
    this.#refusals = 0;
  }

  /** Forgets the rounds and their pauses. */
  resetRounds(): void {
    this.#rotation.reset();
  }

  get #requiresQuorum(): boolean {
    return this.#isStrict || (this.#endpoints > 1 && !this.#isFallback);
  }
}
