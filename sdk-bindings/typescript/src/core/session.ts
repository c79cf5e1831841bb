/**
 * Sessions, which hold the names, locks, elections and barriers of a program.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import { ConnectError } from "@connectrpc/connect";
import * as v1 from "../v1.js";
import { Barrier } from "./barrier.js";
import { callable, milliseconds, object, revision, text } from "./checks.js";
import { elapsed, type Moment, now } from "./clock.js";
import { Election } from "./election.js";
import { BadKey, type QuorateError, SessionError } from "./errors.js";
import { refusal } from "./failure.js";
import { keepAlive } from "./keep-alive.js";
import type { KeyRetry } from "./key-retry.js";
import { type Hold, LocalQueues } from "./local-queue.js";
import { Lock } from "./lock.js";
import { thrown } from "./log.js";
import { type BarrierOptions, bytes, type LockOptions, type Loss, plan, requestId, type Value } from "./messages.js";
import type { Pool } from "./pool.js";
import { Rotation } from "./rotation.js";
import { type Scope, Scopes } from "./scope.js";
import type { Invoke } from "./stubs.js";
import { abortable, Change, CLOCK_CHECK_MS, pause } from "./wait.js";

/** Maximum time to close a session. */
const CLOSE_MS = 5000;

/** Options of a session. */
export interface SessionOptions {
  /**
   * Time to live: 1,000 to 3,600,000 milliseconds. The session expires when no keepalive arrives for this long. So this
   * is how long others wait for its locks when this program dies, and the longest pause that this program survives.
   * Default: 10,000.
   */
  readonly ttlMs?: number | undefined;
  /** Human-readable label: at most 128 bytes. */
  readonly label?: string | undefined;
  /** Group of the session, for barriers that wait for a group: at most 128 bytes. */
  readonly group?: string | undefined;
  /**
   * Id of a process on the agent's machine, such as `process.pid`. The agent closes the session as soon as this process
   * ends.
   */
  readonly processId?: number | undefined;
}

/** Options for waiting until a session is over. */
export interface LossOptions {
  /** Returns when less than this time of the session is left, in milliseconds. Default: 0. */
  readonly marginMs?: number | undefined;
  /** Cancels the wait when it is aborted. The call then fails with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
}

/** Options for binding a path. */
export interface BindOptions {
  /** Whether other sessions may bind the path as well. Default: no. */
  readonly shared?: boolean | undefined;
  /**
   * Binds the path only if the session's binding was last changed at this revision. 0: only if the session has no
   * binding.
   */
  readonly expectedRevision?: bigint | undefined;
}

/**
 * A session, which the SDK keeps alive through any agent. Close it, or use it with `await using`.
 *
 * A session holds bindings, locks, elections, and places in queues and at barriers. It releases them when it ends: when
 * it is closed, or when no keepalive has arrived for its time to live. It survives the loss of agents.
 *
 * Act on a lock only while {@link Session.isValid} returns `true`. The time counts from when the last answered
 * keepalive was *sent*. On some systems, the monotonic clock of JavaScript stops while the machine is suspended, so the
 * SDK also reads the wall clock, and uses the longer of the two times. Nobody else gets the lock before that time has
 * passed. Fencing tokens protect against a pause between the check and the write.
 */
export class Session implements AsyncDisposable {
  /** The public id of the session. It is not a secret. */
  readonly id: string;
  /** The secret of the session. Anyone who has it can act for the session, and resume it. */
  readonly token: string;
  /** Time to live in milliseconds. The session expires when no keepalive arrives for this long. */
  readonly ttlMs: number;
  /** @internal */
  readonly pool: Pool;
  /** @internal */
  readonly queues = new LocalQueues();
  /**
   * The activities of the session. They end with the {@link SessionError} that says why the session is over.
   *
   * @internal
   */
  readonly over = new Scopes();
  #sent: Moment;
  #ended: QuorateError | undefined;
  #closed = false;
  #closing: Promise<void> | undefined;
  /** Whether the program knows that the session is over. */
  #isEndKnown = false;
  readonly #change = new Change();
  readonly #scope: Scope;
  readonly #keeping: Promise<void>;

  /** @internal */
  constructor(pool: Pool, token: string, id: string, ttlMs: number, sent: Moment) {
    this.pool = pool;
    this.token = token;
    this.id = id;
    this.ttlMs = ttlMs;
    this.#sent = sent;
    this.#scope = pool.open();
    this.#keeping = this.#keep();
  }

  /**
   * For how many milliseconds the session certainly lives if no further keepalive is answered; 0 if that is not known.
   */
  get leftMs(): number {
    return this.#ended || this.#closed ? 0 : Math.max(0, this.ttlMs - elapsed(this.#sent, now()));
  }

  /** Whether the program may act on the locks of the session now. Never returns `true` for too long. */
  isValid(): boolean {
    const isValid = this.leftMs > 0;
    this.#isEndKnown ||= !isValid;
    return isValid;
  }

  /**
   * Waits until the session is over, or until less than `marginMs` of its time are left.
   *
   * Use the margin to stop work that needs the session. Two of three keepalives may fail before less than a third of
   * the time is left. After a suspension of the machine, this call may return up to 1 s late; {@link Session.isValid}
   * does not.
   */
  async waitLost({ marginMs = 0, signal }: LossOptions = {}): Promise<Loss> {
    milliseconds("marginMs", marginMs);
    return abortable(signal, async (aborted) => {
      for (;;) {
        if (this.#ended) return { error: this.#ended };
        const left = this.leftMs - marginMs;
        if (left <= 0) return {};
        await this.#change.wait(Math.min(left, CLOCK_CHECK_MS), aborted);
      }
    });
  }

  /**
   * Calls `callback` once, when {@link Session.waitLost} would return. Does not call it if the program closes the
   * session first. An error of the callback is logged.
   *
   * @param marginMs - As for `waitLost`.
   */
  onLost(callback: (loss: Loss) => void, marginMs = 0): void {
    callable("callback", callback);
    milliseconds("marginMs", marginMs);
    const tell = async () => {
      const loss = await this.waitLost({ marginMs });
      if (this.#closed) return;
      try {
        await callback(loss);
      } catch (error) {
        this.pool.settings.log.error(`a callback for the loss of session ${this.id} has failed: ${thrown(error)}`);
      }
    };
    void tell();
  }

  /** Makes a lock of this session. Sends nothing: acquire the lock to get it. */
  lock(path: string, options: LockOptions = {}): Lock {
    return new Lock(this, path, options);
  }

  /**
   * Makes an election that this session can join. Sends nothing.
   *
   * @param value - A value that others can read while this session leads: at most 64 KiB.
   */
  election(path: string, value: Value = ""): Election {
    return new Election(this, path, value);
  }

  /**
   * Makes a barrier that this session can enter. Sends nothing. All participants must give the same settings.
   *
   * @throws OptionsError - Not exactly one of `count`, `members`, `group` and `most` is given.
   */
  barrier(path: string, options: BarrierOptions): Barrier {
    return new Barrier(this, path, plan(options));
  }

  /**
   * Binds a path to a value (at most 64 KiB), or changes the value of a binding of this session.
   *
   * If an attempt is repeated, the change is still made once.
   *
   * @throws NameHeld - Another session has bound the path.
   * @throws NameDelayed - The path is kept free for a while.
   * @throws NameChanged - The binding was last changed at another revision.
   * @throws NameMismatch - The path has another use, such as a lock, or another mode.
   */
  async bind(path: string, value: Value = "", options: BindOptions = {}): Promise<v1.BindNameResponse> {
    object("options", options);
    const { shared = false, expectedRevision } = options;
    const request = create(v1.BindNameRequestSchema, {
      session: this.token,
      path: text("path", path),
      value: bytes(value),
      shared,
      ...(expectedRevision === undefined ? {} : { expectedRevision: revision("expectedRevision", expectedRevision) }),
      requestId: requestId(),
    });
    return this.ask((stubs, how) => stubs.names.bindName(request, how));
  }

  /**
   * Removes a binding of the session. The call is safe to repeat.
   *
   * @param expectedRevision - Removes the binding only if it was last changed at this revision.
   * @throws NameNotHeld - The session has no such binding.
   */
  async unbind(path: string, expectedRevision?: bigint): Promise<void> {
    const request = create(v1.UnbindNameRequestSchema, {
      session: this.token,
      path: text("path", path),
      ...(expectedRevision === undefined ? {} : { expectedRevision: revision("expectedRevision", expectedRevision) }),
      requestId: requestId(),
    });
    await this.ask((stubs, how) => stubs.names.unbindName(request, how));
  }

  /**
   * Ends the session, and releases everything that it holds. This takes 5 s at most. Waiting calls of the session fail
   * with {@link SessionEnded}. A second call waits for the first one, and has the same result.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /**
   * Stops the keepalives, and returns the token. Another program can resume the session until its time to live is over.
   */
  async detach(): Promise<string> {
    this.#closing ??= this.#stop();
    await this.#closing;
    return this.token;
  }

  /** Closes the session. If no agent answers, this is logged, and the session ends after its time to live. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.dispose(() => this.close());
  }

  /**
   * Throws the error of the session if the session is over.
   *
   * @internal
   */
  check(): void {
    this.#isEndKnown ||= this.over.closed;
    this.over.check();
  }

  /**
   * Runs `work` until the session ends, the client is closed, or the signal is aborted.
   *
   * @internal
   */
  async during<T>(work: (signal: AbortSignal) => Promise<T>, signal?: AbortSignal): Promise<T> {
    this.check();
    const session = this.over.open(signal);
    try {
      const client = this.pool.open(session.signal);
      return await work(client.signal).finally(() => client.close());
    } catch (error) {
      this.#isEndKnown ||= this.#isEnd(error);
      throw error;
    } finally {
      session.close();
    }
  }

  /**
   * Makes a call that is safe to repeat and does not wait for other sessions.
   *
   * @internal
   */
  ask<T>(invoke: Invoke<T>, limitMs = this.pool.settings.callTimeoutMs): Promise<T> {
    return this.during((signal) => this.pool.call(invoke, { limitMs }, signal));
  }

  /**
   * Makes a call that is safe to repeat and waits for other sessions.
   *
   * @internal
   */
  wait<T>(invoke: Invoke<T>, timeoutMs?: number, signal?: AbortSignal): Promise<T> {
    return this.during((ended) => this.pool.wait(invoke, timeoutMs, ended), signal);
  }

  /**
   * Waits in the local queue. Returns whether the use was admitted in time.
   *
   * @internal
   */
  enter(hold: Hold, timeoutMs?: number, signal?: AbortSignal): Promise<boolean> {
    return this.during((ended) => this.queues.enter(hold, timeoutMs, ended), signal);
  }

  /**
   * Releases something at the end of a block. Throws only if the session is over and the program does not know this
   * yet, because another session may have had its locks. Any other error would hide the one that ended the block.
   *
   * @internal
   */
  async dispose(giveUp: () => Promise<unknown>): Promise<void> {
    const isEndKnown = this.#isEndKnown;
    try {
      await giveUp();
    } catch (error) {
      if (this.#isEnd(error) && !isEndKnown) throw error;
      this.pool.settings.log.warn(
        `session ${this.id} has failed to give up something at the end of a block: ${thrown(error)}`,
      );
    }
  }

  /** Whether an error says that the session is over, or cannot be kept alive. */
  #isEnd(error: unknown): boolean {
    return (
      error instanceof SessionError || error instanceof BadKey || (this.#ended !== undefined && error === this.#ended)
    );
  }

  async #close(): Promise<void> {
    const isOver = this.#ended !== undefined;
    this.#isEndKnown = true;
    this.over.close(() => refusal("SESSION_ENDED", "the session is closed"));
    await this.#stop();
    if (isOver) return;
    const limitMs = Math.min(this.pool.settings.callTimeoutMs, CLOSE_MS);
    await this.pool.call((stubs, how) => stubs.sessions.closeSession({ session: this.token }, how), { limitMs });
  }

  async #stop(): Promise<void> {
    this.#closed = true;
    this.#change.notify();
    this.#scope.close();
    await this.#keeping;
  }

  /** Sends keepalives until the session is over, or the session or its client is closed. */
  async #keep(): Promise<void> {
    const { signal } = this.#scope;
    const rotation = new Rotation(this.pool.stubs.length, this.pool.preferred);
    const paceMs = this.ttlMs / 3;
    const retry = this.pool.keyRetry();
    try {
      await pause(paceMs, signal);
      while (!this.#ended) {
        const { index, pauseMs } = rotation.step();
        await pause(Math.min(pauseMs, paceMs), signal);
        const before = this.#sent;
        await this.#keepAt(index, paceMs, retry, signal);
        if (this.#sent !== before) rotation.reset();
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #keepAt(index: number, paceMs: number, retry: KeyRetry, signal: AbortSignal): Promise<void> {
    const stubs = this.pool.at(index);
    const stream = this.pool.open(signal);
    const renewed = (sent: Moment) => {
      this.#sent = sent;
      this.#change.notify();
    };
    retry.begin();
    try {
      await keepAlive(stubs, this.pool.probe(index), this.token, paceMs, renewed, stream);
    } catch (error) {
      signal.throwIfAborted();
      this.#failed(stubs.endpoint, error, retry);
    } finally {
      stream.close();
    }
  }

  #failed(endpoint: string, error: unknown, retry: KeyRetry): void {
    const { log } = this.pool.settings;
    if (!(error instanceof ConnectError)) {
      log.error(`a sign of life of session ${this.id} has failed: ${thrown(error)}`);
      return;
    }
    const failure = retry.failure(endpoint, error);
    if (!failure.isFinal) {
      log.info(`session ${this.id} is to be kept alive by another agent: ${failure.shown}`);
      return;
    }
    const ended = failure.refused();
    this.#ended = ended;
    log.warn(`session ${this.id} is lost: ${ended.message}`);
    this.#change.notify();
    this.over.close(() => ended);
  }
}
