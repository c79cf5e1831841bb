/**
 * Locks.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";
import { NotGranted } from "./errors.js";
import { Grant } from "./grant.js";
import { claim, type LockOptions, requestId, type Token } from "./messages.js";
import type { Owner } from "./owner.js";
import { type WaitOptions, waiting } from "./pool.js";
import type { Invoke } from "./stubs.js";
import type { ValueCondition } from "./value-requests.js";

/**
 * A lock of a session. {@link Lock.run} acquires it at the start and releases it at the end. With `await using`, it is
 * released at the end of the block.
 *
 * Sessions get the lock in the order in which they asked for it. Every grant has a fencing {@link Lock.token}. The lock
 * is lost when the session is lost, so check {@link Lock.isValid} before you act.
 *
 * Lock objects of one session for the same path wait for each other. With `shared` they hold the lock together, and the
 * last one releases it.
 */
export class Lock implements AsyncDisposable {
  /** The path of the lock. */
  readonly path: string;
  readonly #session: Owner;
  readonly #claim: v1.LockClaim;
  readonly #grant: Grant;

  /** @internal */
  constructor(session: Owner, path: string, options: LockOptions) {
    this.#session = session;
    this.path = path;
    this.#claim = claim(path, options);
    this.#grant = new Grant(session, {
      what: "lock",
      path,
      shares: options.mode === "shared",
      take: () => this.#take(false),
      giveUp: (token) => this.#giveUp(token),
      isTaken: () => this.#isTaken(),
    });
  }

  /** The fencing token of the grant; `undefined` if this object does not hold the lock. */
  get token(): Token | undefined {
    return this.#grant.token;
  }

  /** Whether this object holds the lock and the program may act on it now. Never returns `true` for too long. */
  isValid(): boolean {
    return this.#grant.isValid();
  }

  /**
   * Returns a condition for changes of {@link Values}: this object still holds the lock with its current token. So a
   * program that was suspended and lost the lock changes nothing.
   *
   * @throws NameNotHeld - This object does not hold the lock.
   */
  condition(): ValueCondition {
    return this.#grant.condition();
  }

  /**
   * Acquires the lock, and waits for it up to `timeoutMs`. With 0 it does not wait. An object that already holds the
   * lock gets the same token again.
   *
   * After a timeout or an abort, the session leaves the queue, which may take up to 1 s more. With `keepPlace` it stays
   * there: the same call continues to wait, and {@link Lock.release} leaves the queue.
   *
   * @throws NotGranted - Another session held the lock all the time.
   * @throws DeadlineExceeded - No agent answered in time.
   * @throws SessionError - The session is over.
   * @throws NameMismatch - The path has another use, such as an election, or another mode.
   * @throws LimitReached - The queue is full.
   */
  async acquire(options: WaitOptions = {}): Promise<Token> {
    const { timeoutMs, signal } = waiting(options);
    if (timeoutMs !== 0) return (await this.#grant.take(options)).token;
    signal?.throwIfAborted();
    const token = await this.tryAcquire();
    if (!token) throw new NotGranted("lock", this.path, 0, "it is not free");
    return token;
  }

  /**
   * Acquires the lock if it is free, and returns its token. Otherwise returns `undefined`, without joining the queue.
   */
  tryAcquire(): Promise<Token | undefined> {
    return this.#grant.tryTake(this.#take(true));
  }

  /**
   * Releases the lock, or leaves the queue. The call is safe to repeat. When no agent answers in time, it fails and
   * continues in the background.
   *
   * @throws NameNotHeld - This object does not hold the lock, and the session is not in the queue.
   * @throws SessionError - The session is over, and has lost the lock: another session may hold it already.
   */
  release(): Promise<void> {
    return this.#grant.release();
  }

  /**
   * Acquires the lock, calls `work`, and releases the lock, also when `work` fails. Calls with the same object wait for
   * each other.
   *
   * @returns The result of `work`.
   */
  run<T>(work: (token: Token) => Promise<T> | T, options: WaitOptions = {}): Promise<T> {
    return this.#grant.run(work, options);
  }

  /**
   * Releases the lock, or leaves the queue, if this object holds the lock or waits for it.
   *
   * @throws SessionError - The session is over, and the program does not know this yet: another session may hold the
   * lock already.
   */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#grant.dispose();
  }

  #take(noWait: boolean): Invoke<v1.AcquireLockResponse> {
    const request = create(v1.AcquireLockRequestSchema, {
      session: this.#session.token,
      claim: { ...this.#claim, noWait },
      requestId: requestId(),
    });
    return (stubs, how) => stubs.locks.acquireLock(request, how);
  }

  #giveUp(token?: Token): Invoke<unknown> {
    const request = create(v1.ReleaseLockRequestSchema, {
      session: this.#session.token,
      path: this.path,
      ...(token ? { token } : {}),
      requestId: requestId(),
    });
    return (stubs, how) => stubs.locks.releaseLock(request, how);
  }

  #isTaken(): Invoke<boolean> {
    const request = { path: this.path, consistency: v1.Consistency.LATEST };
    return async (stubs, how) => {
      const { holders, delayed } = await stubs.locks.getLock(request, how);
      return delayed || holders.some((holder) => holder.sessionId !== this.#session.id);
    };
  }
}
