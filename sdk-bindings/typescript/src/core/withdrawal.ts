/**
 * Withdrawals: calls that release a lock or leave a queue, and must not be lost.
 *
 * @module
 */

import { AccessDenied, NoAnswer, Refused } from "./errors.js";
import { Failure } from "./failure.js";
import type { Owner } from "./owner.js";
import type { Invoke } from "./stubs.js";
import { inTime, LATE, pause } from "./wait.js";

/** How long a call that gives up waits until an agent confirms the withdrawal, in milliseconds. */
export const GRACE_MS = 1000;
const PAUSE_MS = 500;

/**
 * Makes a release that keeps its request until the cluster has forgotten that, and then makes a new one. A new request
 * cannot end a later grant, because the path stays in the local queue until the release has ended.
 */
export function releasing(make: () => Invoke<unknown>): Invoke<unknown> {
  let invoke = make();
  return async (stubs, how) => {
    try {
      return await invoke(stubs, how);
    } catch (error) {
      if (Failure.of(stubs.endpoint, error).answer.reason === "REQUEST_FORGOTTEN") invoke = make();
      throw error;
    }
  };
}

/** Whether no agent has given a definite answer to a call. */
export function isUnanswered(error: unknown): error is NoAnswer | Refused {
  return error instanceof NoAnswer || (error instanceof Refused && error.outcomeUnknown);
}

/**
 * Repeats a call until an agent gives a definite answer.
 *
 * @throws Refused - An agent refused the call, or the session is over.
 */
export function insist<T>(session: Owner, invoke: Invoke<T>): Promise<T> {
  const { settings } = session.pool;
  const mostMs = Math.max(settings.callTimeoutMs, GRACE_MS);
  return session.during(async (signal) => {
    for (let limitMs = GRACE_MS; ; limitMs = Math.min(2 * limitMs, mostMs)) {
      try {
        return await session.pool.call(invoke, { limitMs }, signal);
      } catch (error) {
        if (!isUnanswered(error)) throw error;
        settings.log.debug(`session ${session.id} cannot give something up yet: ${error.message}`);
      }
      await pause(PAUSE_MS, signal);
    }
  });
}

/**
 * Returns whether a call timed out because of other sessions; `false` if no agent answers soon. `look` reads that from
 * an agent. Without the right `see`, an agent with quorum counts as a yes.
 */
export async function waitedForOthers({ pool }: Owner, look: Invoke<boolean>): Promise<boolean> {
  const how = { limitMs: GRACE_MS };
  const looked = pool.call(look, how).catch(async (error: unknown) => {
    if (!(error instanceof AccessDenied)) throw error;
    return (await pool.call(({ quorum }, attempt) => quorum.getQuorum({ probe: true }, attempt), how)).quorum?.granted;
  });
  return (await soon(looked)) ?? false;
}

/**
 * Waits up to `ms` for a promise. Returns `undefined` if that takes longer or fails. The promise continues in the
 * background.
 */
export async function soon<T>(promise: Promise<T>, ms = GRACE_MS): Promise<T | undefined> {
  const first = await inTime(
    promise.catch(() => undefined),
    ms,
  );
  return first === LATE ? undefined : first;
}
