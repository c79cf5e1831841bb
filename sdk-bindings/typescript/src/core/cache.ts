/**
 * Caches: local copies of values or names, which a watch keeps current.
 *
 * @module
 */

import type { PathMessage } from "./batch.js";
import { text } from "./checks.js";
import { CacheClosed, DeadlineExceeded } from "./errors.js";
import { thrown } from "./log.js";
import { type Pool, waiting } from "./pool.js";
import type { Table } from "./table.js";
import { abortable, Change } from "./wait.js";
import type { Watch } from "./watch.js";

/** Longest delay that timers accept. */
const TIMER_MS = 2 ** 31 - 1;

/** Options for opening a cache. */
export interface CacheOptions {
  /** Maximum time to wait for the first snapshot, in milliseconds. Default: the client's `callTimeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Cancels that wait when it is aborted. It has no effect on the open cache. */
  readonly signal?: AbortSignal | undefined;
}

/** Options for waiting for a change of a cache. */
export interface CacheWaitOptions {
  /** An earlier {@link Cache.version}; changes since then count, too. Read it with the entries to miss nothing. */
  readonly version?: number | undefined;
  /** Maximum time to wait, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** Cancels the wait when it is aborted. The call then fails with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A local copy of a prefix, which stays current in the background. Close it, or use it with `await using`.
 *
 * An entry is a durable value, or the bindings of a name. All readers share the entries: do not modify them. Snapshots
 * and transactions appear at once. During an outage of any length, the cache keeps its entries, is
 * {@link Cache.stale}, and retries.
 */
export class Cache<E> implements AsyncDisposable {
  readonly #pool: Pool;
  readonly #watch: Watch<PathMessage>;
  readonly #table: Table<E>;
  readonly #change = new Change();
  readonly #following: Promise<void>;
  #revision = 0n;
  #version = 0;
  /** Whether the current stream has delivered a cursor. */
  #isLive = false;
  #closed = false;
  #error: Error | undefined;

  private constructor(pool: Pool, watch: Watch<PathMessage>, table: Table<E>) {
    this.#pool = pool;
    this.#watch = watch;
    this.#table = table;
    this.#following = this.#follow();
  }

  /**
   * Returns a cache that has its first snapshot. Nothing keeps running after an error.
   *
   * @internal
   */
  static async open<E>(
    pool: Pool,
    watch: Watch<PathMessage>,
    table: Table<E>,
    options: CacheOptions,
  ): Promise<Cache<E>> {
    const { timeoutMs = pool.settings.callTimeoutMs, signal } = waiting(options);
    const cache = new Cache(pool, watch, table);
    try {
      if (await cache.waitChanged({ version: 0, timeoutMs, signal })) return cache;
      throw new DeadlineExceeded(timeoutMs, watch.tried());
    } catch (error) {
      await cache.close();
      throw error;
    }
  }

  /** Returns the entry of a full path; `undefined` if there is none. */
  get(path: string): E | undefined {
    return this.#table.get(text("path", path));
  }

  /** Returns a copy of all entries at one revision, by path and in no particular order. */
  entries(): Map<string, E> {
    return this.#table.entries();
  }

  /** The revision of the cluster that the entries show. */
  get revision(): bigint {
    return this.#revision;
  }

  /** The number of snapshots and transactions that were applied, for {@link Cache.waitChanged}. */
  get version(): number {
    return this.#version;
  }

  /** Whether the entries may be out of date: there is no stream, the agent is cut off or silent, or the cache ended. */
  get stale(): boolean {
    return !this.#isLive || this.#watch.endpoint === undefined || this.#watch.stale || this.#pool.closed;
  }

  /** The error that ended the updates, such as {@link AccessDenied}; `undefined` if there is none. */
  get error(): Error | undefined {
    return this.#error;
  }

  /**
   * Waits for a change of the entries. Returns whether there was one in time.
   *
   * @throws CacheClosed - The cache was closed.
   * @throws QuorateError - The {@link Cache.error} of the cache.
   */
  async waitChanged(options: CacheWaitOptions = {}): Promise<boolean> {
    const { timeoutMs = Infinity, signal } = waiting(options);
    const known = options.version ?? this.#version;
    const end = performance.now() + timeoutMs;
    return abortable(signal, async (aborted) => {
      while (this.#version === known) {
        if (this.#error || this.#closed) throw this.#error ?? new CacheClosed("the cache is closed");
        const leftMs = end - performance.now();
        if (leftMs <= 0) return false;
        await this.#change.wait(Math.min(leftMs, TIMER_MS), aborted);
      }
      return true;
    });
  }

  /** Ends the updates. The entries stay readable. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#change.notify();
    await this.#watch.close();
    await this.#following;
  }

  /** Closes the cache. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #follow(): Promise<void> {
    try {
      while (!this.#closed) {
        const batch = await this.#watch.step();
        if (batch.at(-1)?.cursor) this.#apply(batch);
        else if (this.#watch.endpoint === undefined) this.#isLive = false;
      }
    } catch (error) {
      this.#error = error instanceof Error ? error : new Error(thrown(error));
      this.#pool.settings.log.warn(`a cache gets no more updates: ${this.#error.message}`);
      this.#change.notify();
      await this.#watch.close();
    }
  }

  #apply(batch: PathMessage[]): void {
    for (const response of batch) this.#table.apply(response);
    this.#revision = batch.at(-1)?.header?.revision ?? 0n;
    this.#isLive = true;
    if (batch.some(({ message }) => message.case !== undefined && message.case !== "bookmark")) {
      this.#version += 1;
      this.#change.notify();
    }
  }
}
