/**
 * Access keys. No error of this module quotes a key.
 *
 * @module
 */

import type { Interceptor } from "@connectrpc/connect";
import { OptionsError } from "./errors.js";

/**
 * The interceptors that send a key with each call: none without a key.
 *
 * @param source - Where the key comes from, for errors.
 * @throws OptionsError - The key is malformed.
 */
export function bearer(given: string | undefined, source = "key"): Interceptor[] {
  if (given === undefined) return [];
  if (typeof given !== "string") throw new OptionsError(`${source} must be a text`);
  // This also removes a byte order mark.
  const key = given.trim();
  if (!key) throw new OptionsError(`${source} is empty`);
  if (!/^[!-~]{1,512}$/.test(key)) throw malformed(source);
  const show: Interceptor = (next) => (request) => {
    // A copy, because outer interceptors may log their request.
    const header = new Headers(request.header);
    header.set("authorization", `Bearer ${key}`);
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
