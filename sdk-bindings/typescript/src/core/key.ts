/**
 * Access keys. No error of this module quotes a key.
 *
 * @module
 */

import type { Interceptor } from "@connectrpc/connect";
import { OptionsError } from "./errors.js";

/** A key that may be renewed. */
export interface CurrentKey {
  /** Returns the key for a call. */
  get(): string;
  /** Looks for a new key at once, and returns the last good one. */
  reload(): string;
}

/**
 * Returns a key without white space and without a byte order mark.
 *
 * @param source - Where the key comes from, for errors.
 * @throws OptionsError - The key is malformed.
 */
export function checkedKey(given: string, source = "key"): string {
  if (typeof given !== "string") throw new OptionsError(`${source} must be a text`);
  const key = given.trim();
  if (!key) throw new OptionsError(`${source} is empty`);
  if (!/^[!-~]{1,512}$/.test(key)) throw malformed(source);
  return key;
}

/**
 * A key that never changes.
 *
 * @throws OptionsError - The key is malformed.
 */
export function fixedKey(given: string | undefined): CurrentKey | undefined {
  if (given === undefined) return undefined;
  const key = checkedKey(given);
  return { get: () => key, reload: () => key };
}

/** The interceptors that send a key with each call: none without a key. */
export function bearer(key: CurrentKey | undefined): Interceptor[] {
  if (!key) return [];
  const show: Interceptor = (next) => (request) => {
    // A copy, because outer interceptors may log their request.
    const header = new Headers(request.header);
    header.set("authorization", `Bearer ${key.get()}`);
    return next({ ...request, header });
  };
  return [show];
}

/** The error for a text that cannot be a key. */
export function malformed(source: string): OptionsError {
  return new OptionsError(
    `${source} is malformed: an access key is at most 512 printable ASCII characters without spaces`,
  );
}
