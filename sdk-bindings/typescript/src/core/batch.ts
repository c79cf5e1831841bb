/**
 * Collects the messages of a watch of values or names into whole snapshots and transactions.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";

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
  readonly #keep: (response: M) => boolean;
  #held: M[] = [];
  #isInSnapshot = false;

  constructor(keep: (response: M) => boolean = () => true) {
    this.#keep = keep;
  }

  add(response: M): M[] {
    const { message, cursor }: PathMessage = response;
    // A kind of a later version.
    if (message.case === undefined && this.#held.length === 0) return [response];
    if (message.case === "snapshot") {
      // Agents before 0.4.0 do not set `first`.
      message.value.first ||= !this.#isInSnapshot;
      if (message.value.first) this.#held = [];
      this.#isInSnapshot = message.value.more;
    }
    if (this.#keep(response)) this.#held.push(response);
    return cursor ? this.#held.splice(0) : [];
  }

  discard(): void {
    this.#held = [];
    this.#isInSnapshot = false;
  }
}

/** Removes the other paths, which agents before 0.4.0 send. Returns whether the message is still needed. */
export function narrow(response: v1.WatchValuesResponse, path: string): boolean {
  const { message } = response;
  if (message.case === "snapshot") {
    message.value.values = message.value.values.filter((value) => value.path === path);
  } else if ((message.case === "put" || message.case === "deleted") && message.value.path !== path) {
    response.message = { case: "bookmark", value: create(v1.BookmarkSchema) };
    return response.cursor !== "";
  }
  return true;
}
