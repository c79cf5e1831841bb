/**
 * Elections.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";
import { text } from "./checks.js";
import { Grant } from "./grant.js";
import { bytes, requestId, type Token, type Value } from "./messages.js";
import type { Owner } from "./owner.js";
import type { WaitOptions } from "./pool.js";
import type { Invoke } from "./stubs.js";
import type { ValueCondition } from "./value-requests.js";

/**
 * An election that a session can join. {@link Election.run} wins it at the start and resigns at the end. With
 * `await using`, the session resigns at the end of the block.
 *
 * The candidate that joined first leads, with a fencing {@link Election.token}. When it resigns or its session ends,
 * the next one leads. Election objects of one session for the same path wait for each other.
 */
export class Election implements AsyncDisposable {
  /** The path of the election. */
  readonly path: string;
  readonly #session: Owner;
  #value: Uint8Array;
  readonly #grant: Grant;

  /** @internal */
  constructor(session: Owner, path: string, value: Value) {
    this.#session = session;
    this.path = text("path", path);
    this.#value = bytes(value);
    this.#grant = new Grant(session, {
      what: "election",
      path,
      shares: false,
      take: () => this.#campaign(),
      giveUp: () => this.#resign(),
      isTaken: () => this.#isTaken(),
    });
  }

  /** The fencing token of the leader; `undefined` if this object does not lead. */
  get token(): Token | undefined {
    return this.#grant.token;
  }

  /** Whether this object leads and may act as the leader now. Never returns `true` for too long. */
  isLeader(): boolean {
    return this.#grant.isValid();
  }

  /**
   * Returns a condition for changes of {@link Values}: this object still leads with its current token. So a program
   * that was suspended and lost the election changes nothing.
   *
   * @throws NameNotHeld - This object does not lead.
   */
  condition(): ValueCondition {
    return this.#grant.condition();
  }

  /**
   * Joins the election, and waits up to `timeoutMs` until the session leads. An object that already leads gets the same
   * token again.
   *
   * After a timeout or an abort, the session leaves the election, which may take up to 1 s more. With `keepPlace` it
   * stays a candidate: the same call continues to wait, and {@link Election.resign} leaves the election.
   *
   * @throws NotGranted - Another session led all the time.
   * @throws DeadlineExceeded - No agent answered in time.
   * @throws SessionError - The session is over.
   * @throws NameMismatch - The path has another use, such as a lock.
   */
  async campaign(options: WaitOptions = {}): Promise<Token> {
    return (await this.#grant.take(options)).token;
  }

  /**
   * Changes the value that others can read while this session leads. The call is safe to repeat.
   *
   * @throws NameNotHeld - The session does not lead.
   */
  async proclaim(value: Value): Promise<void> {
    const sent = bytes(value);
    const request = create(v1.ProclaimRequestSchema, {
      session: this.#session.token,
      path: this.path,
      value: sent,
      requestId: requestId(),
    });
    await this.#session.ask((stubs, how) => stubs.elections.proclaim(request, how));
    this.#value = sent;
  }

  /**
   * Resigns, or leaves the election. The call is safe to repeat. When no agent answers in time, it fails and continues
   * in the background.
   *
   * @throws NameNotHeld - This object neither leads nor is a candidate.
   */
  resign(): Promise<void> {
    return this.#grant.release();
  }

  /**
   * Joins the election, calls `work` when the session leads, and resigns, also when `work` fails. Calls with the same
   * object wait for each other.
   *
   * @returns The result of `work`.
   */
  run<T>(work: (token: Token) => Promise<T> | T, options: WaitOptions = {}): Promise<T> {
    return this.#grant.run(work, options);
  }

  /**
   * Resigns, or leaves the election, if this object is in it.
   *
   * @throws SessionError - The session is over, and the program does not know this yet: another session may lead
   * already.
   */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#grant.dispose();
  }

  #campaign(): Invoke<v1.CampaignResponse> {
    const request = create(v1.CampaignRequestSchema, {
      session: this.#session.token,
      path: this.path,
      value: this.#value,
      requestId: requestId(),
    });
    return (stubs, how) => stubs.elections.campaign(request, how);
  }

  #resign(): Invoke<unknown> {
    const request = create(v1.ResignRequestSchema, {
      session: this.#session.token,
      path: this.path,
      requestId: requestId(),
    });
    return (stubs, how) => stubs.elections.resign(request, how);
  }

  #isTaken(): Invoke<boolean> {
    const request = { path: this.path, consistency: v1.Consistency.LATEST };
    return async (stubs, how) => {
      const { leader } = await stubs.elections.getLeader(request, how);
      return leader !== undefined && leader.sessionId !== this.#session.id;
    };
  }
}
