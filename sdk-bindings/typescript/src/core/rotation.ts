/**
 * The order in which endpoints are tried, and the pauses between attempts.
 *
 * There is no pause within a round over all endpoints, because the next agent may answer at once. The pauses between
 * rounds grow, with jitter, so that many clients do not reconnect to a restarted cluster at the same time.
 *
 * @module
 */

const LEAST_MS = 50;
const MOST_MS = 2000;

/** The next attempt. */
export interface Step {
  /** Index of the endpoint. */
  readonly index: number;
  /** Time to wait before the attempt, in milliseconds. */
  readonly pauseMs: number;
  /** Number of completed rounds over all endpoints. */
  readonly roundsDone: number;
}

/** The endless order in which endpoints are tried, starting with `first`. */
export class Rotation {
  readonly #endpoints: number;
  #next: number;
  #attempts = 0;
  #pauseMs = LEAST_MS;

  constructor(endpoints: number, first: number) {
    this.#endpoints = endpoints;
    this.#next = first;
  }

  step(): Step {
    const index = this.#next;
    const roundsDone = Math.floor(this.#attempts / this.#endpoints);
    let pauseMs = 0;
    if (roundsDone > 0 && this.#attempts % this.#endpoints === 0) {
      pauseMs = this.#pauseMs * (1 + Math.random());
      this.#pauseMs = Math.min(this.#pauseMs * 2, MOST_MS);
    }
    this.#next = (index + 1) % this.#endpoints;
    this.#attempts += 1;
    return { index, pauseMs, roundsDone };
  }

  /** Continues the round at the endpoint after this one. */
  continueAfter(index: number): void {
    this.#next = (index + 1) % this.#endpoints;
  }

  /** Starts again without a pause, at the endpoint after the last one. */
  reset(): void {
    this.#attempts = 0;
    this.#pauseMs = LEAST_MS;
  }
}
