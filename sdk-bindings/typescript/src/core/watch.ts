/**
 * Watches: streams that reconnect and resume automatically.
 *
 * @module
 */

import type { Batcher } from "./batch.js";
import type { Tried } from "./errors.js";
import type { KeyRetry } from "./key-retry.js";
import { Resume } from "./plan.js";
import type { Pool } from "./pool.js";
import type { Scope } from "./scope.js";
import { MOVED, staleOf } from "./stale.js";
import type { How, Stubs } from "./stubs.js";
import { pause, SILENT, Watchdog } from "./wait.js";

/** Time without any message after which a stream counts as lost, even if probes are answered. Agents send bookmarks more often. */
const IDLE_MS = 15_000;

/** Options of a watch. */
export interface WatchOptions {
  /** Fails with {@link Unavailable} when no agent has answered for this many milliseconds. Default: never. */
  readonly giveUpAfterMs?: number | undefined;
  /** Ends the watch when it is aborted. The watch then fails with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a watch that can resume. */
export interface CursorOptions extends WatchOptions {
  /** Resumes after this cursor, which may come from any agent of the cluster. */
  readonly cursor?: string | undefined;
}

/** Opens the stream at an endpoint, after a cursor. */
export type OpenStream<M> = (stubs: Stubs, cursor: string, how: How) => AsyncIterable<M>;

interface Stream<M> {
  readonly endpoint: string;
  readonly index: number;
  readonly messages: AsyncIterator<M>;
  readonly scope: Scope;
  readonly watchdog: Watchdog;
  isProbed: boolean;
}

/**
 * A stream of messages that continues at any agent: a snapshot first, then changes, and bookmarks while nothing
 * changes.
 *
 * When the stream breaks or ends, and within 2 s when its agent stops responding, the watch continues after its last
 * message, at the next endpoint. The agent then sends a snapshot with a `reason`: `RESUMED` means that there is no gap.
 * `LAGGED` and `HISTORY_DROPPED` mean that changes are missing, and that the snapshot replaces them. `ACCESS_CHANGED`
 * replaces the state, too: the client may now see other paths. The watch returns all of these messages.
 *
 * Watches of values and names return a snapshot or a transaction only after all its messages have arrived, and only
 * once. The last of them has a `cursor`. A snapshot begins with the message that has `first`.
 *
 * A watch leaves an agent that is cut off when another one is current. Otherwise it stays, and {@link Watch.stale} is
 * `true`. Watches of membership and quorum always stay, because they report the loss.
 *
 * The watch fails only if every agent would answer the same, such as {@link BadCursor}, when its signal is aborted,
 * when the client is closed ({@link ClientClosed}), or with {@link Unavailable} if `giveUpAfterMs` is set. A slow
 * reader is held back by flow control, and gets a `LAGGED` snapshot if it falls too far behind. Close the watch, use it
 * with `await using`, or read it with `for await`, which closes it at the end.
 */
export class Watch<M extends object> implements AsyncIterableIterator<M>, AsyncDisposable {
  readonly #pool: Pool;
  readonly #openStream: OpenStream<M>;
  readonly #resume: Resume;
  readonly #retry: KeyRetry;
  readonly #signal: AbortSignal | undefined;
  readonly #batcher: Batcher<M> | undefined;
  /** The messages that the program has yet to read, the next one last. */
  #ready: M[] = [];
  /** The position of the program, which is behind that of the stream while messages are ready. */
  #cursor: string;
  #stream: Stream<M> | undefined;
  #scope: Scope | undefined;
  #closed = false;
  #stale = false;
  #last: Promise<unknown> = Promise.resolve();

  /** @internal */
  constructor(pool: Pool, openStream: OpenStream<M>, options: CursorOptions, batcher?: Batcher<M>) {
    this.#batcher = batcher;
    this.#pool = pool;
    this.#retry = pool.keyRetry();
    this.#openStream = openStream;
    this.#signal = options.signal;
    const { cursor = "", giveUpAfterMs } = options;
    this.#cursor = cursor;
    this.#resume = new Resume(pool.stubs.length, pool.preferred, cursor, giveUpAfterMs, pool.settings.requireQuorum);
  }

  /** The position after the last message. Another watch, also in another process, can resume there. Empty at first. */
  get cursor(): string {
    return this.#cursor;
  }

  /** The endpoint that sends the messages; `undefined` while the watch connects. */
  get endpoint(): string | undefined {
    return this.#stream?.endpoint;
  }

  /**
   * Whether the last message, bookmarks included, came from an agent that is cut off or has not joined, or an agent has
   * been silent since then.
   */
  get stale(): boolean {
    return this.#stale;
  }

  /** Returns the watch itself, so that only one loop can read it. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Returns the next message. Waits without a limit. `done` is true when the watch is closed. */
  next(): Promise<IteratorResult<M, undefined>> {
    const next = this.#last.then(() => this.#next());
    this.#last = next.catch(() => {});
    return next;
  }

  /** Closes the watch when a `for await` loop ends. */
  async return(): Promise<IteratorResult<M, undefined>> {
    await this.close();
    return { done: true, value: undefined };
  }

  /** Closes the watch. */
  close(): Promise<void> {
    this.#closed = true;
    this.#drop();
    return Promise.resolve();
  }

  /** Closes the watch. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Reads from the stream once. Returns the messages that the program may see now.
   *
   * @internal
   */
  async step(): Promise<M[]> {
    const message = await this.#read();
    return message ? (this.#batcher?.add(message) ?? [message]) : [];
  }

  /**
   * The endpoints that have not delivered the next message, for an error.
   *
   * @internal
   */
  tried(): Tried[] {
    const { tried } = this.#resume;
    return tried.length === 0 && this.endpoint ? [{ endpoint: this.endpoint, what: "silent", silent: true }] : tried;
  }

  async #next(): Promise<IteratorResult<M, undefined>> {
    while (!this.#closed) {
      if (this.#signal?.aborted) {
        this.#drop();
        throw this.#signal.reason;
      }
      const message = this.#ready.pop();
      if (message) {
        this.#cursor = cursorOf(message) || this.#cursor;
        return { done: false, value: message };
      }
      this.#ready = (await this.step()).reverse();
    }
    return { done: true, value: undefined };
  }

  /**
   * Returns the next message of the stream; `undefined` when the stream has ended, so that another one must be opened.
   */
  async #read(): Promise<M | undefined> {
    try {
      if (this.#stream?.scope.signal.reason === MOVED) this.#drop();
      const stream = this.#stream ?? (await this.#open());
      const message = await this.#receive(stream);
      if (message) return message;
    } catch (error) {
      this.#drop();
      // After the program has closed the watch, errors of the stream mean nothing.
      if (!this.#closed) throw error;
    }
    this.#drop();
    return undefined;
  }

  async #receive(stream: Stream<M>): Promise<M | undefined> {
    const { endpoint, index, messages, scope, watchdog } = stream;
    let read: IteratorResult<M>;
    try {
      read = await watchdog.wait(messages.next());
      if (scope.signal.reason === SILENT) throw SILENT;
    } catch (error) {
      if (scope.signal.reason === SILENT) {
        this.#resume.ended({ endpoint, what: "silent", silent: true });
      } else if (scope.signal.reason !== MOVED) {
        scope.signal.throwIfAborted();
        watchdog.close();
        this.#stream = undefined;
        const { route } = this.#resume;
        const failure = this.#retry.failure(endpoint, error);
        if (this.#resume.failed(failure)) await this.#pool.search(index, route, scope.signal);
      }
      return undefined;
    }
    if (scope.signal.reason === MOVED) return undefined;
    if (read.done) {
      this.#resume.ended({ endpoint, what: "the stream was ended", silent: false });
      return undefined;
    }
    this.#probe(stream);
    this.#pool.probe(index).heard();
    this.#stale = staleOf(read.value) ?? false;
    this.#pool.observe(endpoint, read.value);
    if (this.#stale) void this.#pool.leaveStale(index, this.#resume.route, scope);
    else this.#pool.preferred = index;
    this.#resume.received(cursorOf(read.value));
    return read.value;
  }

  async #open(): Promise<Stream<M>> {
    const scope = this.#pool.open(this.#signal);
    this.#scope = scope;
    const { index, pauseMs, requireQuorum } = this.#resume.step();
    await pause(pauseMs, scope.signal);
    scope.signal.throwIfAborted();
    const stubs = this.#pool.at(index, requireQuorum);
    this.#retry.begin();
    const messages = this.#openStream(stubs, this.#resume.cursor, { signal: scope.signal })[Symbol.asyncIterator]();
    this.#resume.opened();
    const watchdog = new Watchdog(IDLE_MS, () => this.#leaveSilent(scope));
    scope.signal.addEventListener("abort", () => watchdog.close());
    this.#stream = { endpoint: stubs.endpoint, index, messages, scope, watchdog, isProbed: false };
    // In later rounds, probes begin with the first message, so that a slow link has the time to connect.
    if (this.#resume.isFirstRound(stubs.endpoint)) this.#probe(this.#stream);
    return this.#stream;
  }

  #probe(stream: Stream<M>): void {
    if (stream.isProbed) return;
    stream.isProbed = true;
    this.#pool.probe(stream.index).listen(stream.scope.signal, (state) => {
      if (state === "silent") this.#leaveSilent(stream.scope);
    });
  }

  #leaveSilent(scope: Scope): void {
    this.#stale = true;
    scope.close(SILENT);
  }

  #drop(): void {
    this.#batcher?.discard();
    this.#scope?.close();
    this.#scope = undefined;
    this.#stream = undefined;
  }
}

function cursorOf(message: object): string {
  return "cursor" in message ? String(message.cursor) : "";
}
