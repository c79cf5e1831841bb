/**
 * Waits that leave no timer behind.
 *
 * @module
 */

/** Longest sleep of a wait. Timers do not count a suspension of the machine, so the clock is read this often. */
export const CLOCK_CHECK_MS = 1000;

/** The result of {@link inTime} after a timeout. */
export const LATE: unique symbol = Symbol("late");

/** The reason with which a stream or a call is cancelled when its agent does not respond. */
export const SILENT = new Error("silent");

/** Waits up to `ms` for a promise. Returns {@link LATE} after that. */
export async function inTime<T>(promise: Promise<T>, ms: number): Promise<T | typeof LATE> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<typeof LATE>((resolve) => {
    timer = setTimeout(resolve, ms, LATE);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

/** Waits for a time. Throws the reason of the signal as soon as it is aborted. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  if (ms > 0) await abortable(signal, (aborted) => inTime(aborted, ms));
  else signal.throwIfAborted();
}

/** Runs `work` with a promise that fails with the reason of the signal as soon as it is aborted. */
export async function abortable<T>(
  signal: AbortSignal | undefined,
  work: (aborted: Promise<never>) => Promise<T>,
): Promise<T> {
  signal?.throwIfAborted();
  let abort = () => {};
  const aborted = new Promise<never>((_, reject) => {
    abort = () => reject(signal?.reason);
    signal?.addEventListener("abort", abort);
  });
  try {
    return await work(aborted);
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}

/**
 * Detects waits that take too long. All waits share one timer, because a timer for each wait would cost more than the
 * wait.
 */
export class Watchdog {
  readonly #ms: number;
  readonly #late: () => void;
  #since = Infinity;
  #timer: ReturnType<typeof setTimeout>;

  /** Calls `late` when a wait has taken `ms` milliseconds. */
  constructor(ms: number, late: () => void) {
    this.#ms = ms;
    this.#late = late;
    this.#timer = setTimeout(() => this.#look(), ms);
  }

  /** Waits for a promise. */
  async wait<T>(promise: Promise<T>): Promise<T> {
    this.#since = performance.now();
    try {
      return await promise;
    } finally {
      this.#since = Infinity;
    }
  }

  /** Stops the timer. */
  close(): void {
    clearTimeout(this.#timer);
  }

  #look(): void {
    const left = Math.min(this.#ms, this.#since + this.#ms - performance.now());
    if (left <= 0) this.#late();
    else this.#timer = setTimeout(() => this.#look(), left);
  }
}

/** Wakes tasks that wait for a change. */
export class Change {
  #waiting: (() => void)[] = [];

  /** Reports a change. */
  notify(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  /** Waits up to `ms` for a change, or until `aborted` fails. */
  async wait(ms: number, aborted: Promise<never>): Promise<void> {
    let wake = () => {};
    const changed = new Promise<void>((resolve) => {
      wake = resolve;
    });
    this.#waiting.push(wake);
    try {
      await inTime(Promise.race([changed, aborted]), ms);
    } finally {
      this.#waiting = this.#waiting.filter((other) => other !== wake);
    }
  }
}

/** The messages to send on a stream, in order. The stream ends only when it is closed. */
export class Outbox<M> implements AsyncIterable<M> {
  #unsent: M[] = [];
  #take: ((result: IteratorResult<M>) => void) | undefined;

  send(message: M): void {
    if (this.#take) this.#take({ done: false, value: message });
    else this.#unsent.push(message);
    this.#take = undefined;
  }

  [Symbol.asyncIterator](): AsyncIterator<M> {
    return {
      next: () => {
        const message = this.#unsent.shift();
        if (message !== undefined) return Promise.resolve({ done: false, value: message });
        return new Promise((resolve) => {
          this.#take = resolve;
        });
      },
      return: () => {
        this.#take?.({ done: true, value: undefined });
        return Promise.resolve({ done: true, value: undefined });
      },
      throw: (error) => {
        this.#take?.({ done: true, value: undefined });
        return Promise.reject(error);
      },
    };
  }
}
