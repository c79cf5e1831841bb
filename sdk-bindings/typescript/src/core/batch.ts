/**
 * Collects the messages of a watch of values or names into whole snapshots and transactions.
 *
 * @module
 */

import type * as v1 from "../v1.js";

/** A message of a watch of values or names. */
export type PathMessage = v1.WatchValuesResponse | v1.WatchNamesResponse;

/** Decides when the program sees the messages of a stream. */
export interface Batcher<M> {
  /** Takes the next message of the stream. Returns the messages that the program may see now. */
  add(response: M): M[];
  /** Forgets the messages of a broken stream. The next stream sends them again. */
  discard(): void;
}

/** Holds messages back until one has a cursor. */
export class CursorBatcher<M extends PathMessage> implements Batcher<M> {
  #held: M[] = [];

  add(response: M): M[] {
    const { message, cursor }: PathMessage = response;
    // A kind of a later version.
    if (message.case === undefined && this.#held.length === 0) return [response];
    if (message.case === "snapshot" && message.value.first) this.#held = [];
    this.#held.push(response);
    return cursor ? this.#held.splice(0) : [];
  }

  discard(): void {
    this.#held = [];
  }
}
