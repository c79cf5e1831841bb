/**
 * The contents of caches, and the effect of watch messages on them.
 *
 * @module
 */

import type * as v1 from "../v1.js";
import type { PathMessage } from "./batch.js";

/** Entries by path. */
export interface Table<E> {
  apply(response: PathMessage): void;
  get(path: string): E | undefined;
  entries(): Map<string, E>;
}

/** Durable values by path. */
export class ValueTable implements Table<v1.Value> {
  readonly #values = new Map<string, v1.Value>();

  apply({ message }: v1.WatchValuesResponse): void {
    if (message.case === "snapshot") {
      if (message.value.first) this.#values.clear();
      for (const value of message.value.values) this.#put(value);
    } else if (message.case === "put") {
      this.#put(message.value);
    } else if (message.case === "deleted") {
      this.#values.delete(message.value.path);
    }
  }

  get(path: string): v1.Value | undefined {
    return this.#values.get(path);
  }

  entries(): Map<string, v1.Value> {
    return new Map(this.#values);
  }

  #put(value: v1.Value): void {
    this.#values.set(value.path, detached(value));
  }
}

/** Bindings by path and session. */
export class NameTable implements Table<readonly v1.Binding[]> {
  readonly #names = new Map<string, Map<string, v1.Binding>>();

  apply({ message }: v1.WatchNamesResponse): void {
    if (message.case === "snapshot") {
      if (message.value.first) this.#names.clear();
      for (const binding of message.value.bindings) this.#bind(binding);
    } else if (message.case === "bound") {
      this.#bind(message.value);
    } else if (message.case === "unbound" && message.value.binding) {
      this.#unbind(message.value.binding);
    }
  }

  get(path: string): readonly v1.Binding[] | undefined {
    const holders = this.#names.get(path);
    return holders && [...holders.values()];
  }

  entries(): Map<string, readonly v1.Binding[]> {
    return new Map(Array.from(this.#names, ([path, holders]) => [path, [...holders.values()]]));
  }

  #bind(binding: v1.Binding): void {
    const holders = this.#names.get(binding.path) ?? new Map<string, v1.Binding>();
    this.#names.set(binding.path, holders.set(binding.sessionId, detached(binding)));
  }

  #unbind({ path, sessionId }: v1.Binding): void {
    const holders = this.#names.get(path);
    holders?.delete(sessionId);
    if (holders?.size === 0) this.#names.delete(path);
  }
}

/** Copies the bytes of an entry, which would otherwise keep the memory of their whole message. */
function detached<E extends { value: Uint8Array }>(entry: E): E {
  return { ...entry, value: new Uint8Array(entry.value) };
}
