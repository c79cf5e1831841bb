/**
 * Whether a problem with the access key ends a call, a watch, a session or a participation.
 *
 * @module
 */

import { Code } from "@connectrpc/connect";
import { Failure } from "./failure.js";
import type { CurrentKey } from "./key.js";

/** Follows the attempts of one call or stream. */
export class KeyRetry {
  readonly #key: CurrentKey | undefined;
  readonly #endpoints: number;
  #sent: string | undefined;
  /** The number of endpoints in a row that must not get the key. */
  #skipped = 0;
  /** The same without the last attempt. */
  #skippedBefore = 0;

  constructor(key: CurrentKey | undefined, endpoints: number) {
    this.#key = key;
    this.#endpoints = endpoints;
  }

  /** Records the start of an attempt. */
  begin(): void {
    this.#sent = this.#key?.get();
    this.#skippedBefore = this.#skipped;
    this.#skipped = 0;
  }

  /** Returns the failure of the last attempt, as {@link Failure.of} does. */
  failure(endpoint: string, thrown: unknown): Failure {
    const failure = Failure.of(endpoint, thrown);
    if (failure.answer.reason === "BAD_KEY") {
      failure.isKeyRenewed = this.#key?.reload() !== this.#sent;
    } else if (failure.isKeyWithheld) {
      this.#skipped = this.#skippedBefore + 1;
      if (this.#skipped >= this.#endpoints) {
        failure.answer = { ...failure.answer, code: Code.Unauthenticated, reason: "BAD_KEY" };
      }
    }
    return failure;
  }
}
