/**
 * Options of the calls for durable values, and their conversion to the types of the schema.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";
import { object, revision, text } from "./checks.js";
import { OptionsError } from "./errors.js";
import { bytes, duration, type Token, type Value } from "./messages.js";
import { consistency, type Freshness } from "./services.js";
import type { CursorOptions } from "./watch.js";

/**
 * A condition for a change of values: exactly one of `expectedRevision`, `olderThanMs` and `heldUnder`.
 *
 * {@link Lock.condition} and {@link Election.condition} make conditions with `heldUnder`.
 */
export interface ValueCondition {
  /** The path of the value or, with `heldUnder`, of the lock, election or name. */
  readonly path: string;
  /** The value was last changed at this revision. 0: the value does not exist. */
  readonly expectedRevision?: bigint | undefined;
  /** The value was last changed at least this many milliseconds ago, or does not exist. */
  readonly olderThanMs?: number | undefined;
  /** The lock, election or name is held with this token. */
  readonly heldUnder?: Token | undefined;
}

/** Conditions for a change of one value. */
export interface ChangeOptions {
  /** Changes the value only if it was last changed at this revision. 0: only if it does not exist. */
  readonly expectedRevision?: bigint | undefined;
  /** Changes the value only if it was last changed at least this many milliseconds ago, or does not exist. */
  readonly olderThanMs?: number | undefined;
  /** Up to 128 further conditions. With {@link Lock.condition}, nothing is changed after the lock was lost. */
  readonly conditions?: readonly ValueCondition[] | undefined;
}

/** Options for setting a value. Without `ttlMs` and `lease`, it does not expire. */
export interface PutOptions extends ChangeOptions {
  /** Deletes the value after this many milliseconds: 1 s to 365 days. The value gets a new lease. */
  readonly ttlMs?: number | undefined;
  /** In place of `ttlMs`: the id of the lease with which the value ends. */
  readonly lease?: bigint | undefined;
}

/** Changes of several values: at most 128 different paths, with 2 MiB in total. */
export interface ValueChanges {
  /** The values to set, by path. */
  readonly put?: Readonly<Record<string, Value>> | undefined;
  /** The id of the lease with which the values of `put` end. */
  readonly lease?: bigint | undefined;
  /** The paths of the values to delete. */
  readonly delete?: readonly string[] | undefined;
  /** Up to 128 conditions. */
  readonly conditions?: readonly ValueCondition[] | undefined;
}

/** Options for reading values. */
export interface ValueReadOptions extends Freshness {
  /**
   * Reads at this revision. The call fails with {@link RevisionCompacted} if the history no longer has it.
   * Default: the current revision.
   */
  readonly revision?: bigint | undefined;
}

/** A range of paths, in the order of UTF-8 bytes. It narrows a prefix. */
export interface PathRange {
  /** The first path of the range. Default: no lower bound. */
  readonly start?: string | undefined;
  /** The first path after the range. Default: no upper bound. */
  readonly end?: string | undefined;
}

/** Options for listing values. */
export interface ValueListOptions extends ValueReadOptions, PathRange {
  /** Whether to leave out the bytes of the values. Default: no. */
  readonly pathsOnly?: boolean | undefined;
}

/** Options for deleting the values of a prefix. */
export interface DeletePrefixOptions extends PathRange {
  /** Confirms an empty prefix, which is otherwise refused, also with `start` or `end`. */
  readonly all?: boolean | undefined;
  /** Up to 128 conditions. */
  readonly conditions?: readonly ValueCondition[] | undefined;
}

/** Options for watching values. */
export interface ValueWatchOptions extends CursorOptions {
  /** Whether to watch only the path that equals the prefix. Default: no. */
  readonly exact?: boolean | undefined;
  /** Whether each change has the `previous` value. Default: no. */
  readonly withPrevious?: boolean | undefined;
  /**
   * Without `cursor`: starts with the changes after this revision, instead of a snapshot. The watch fails with
   * {@link RevisionCompacted} if the history no longer has them.
   */
  readonly afterRevision?: bigint | undefined;
}

/** Makes the fields that choose the revision of a read. */
export function readAt({ latest = true, revision: at = 0n }: ValueReadOptions) {
  return { consistency: consistency(latest), revision: revision("revision", at) };
}

/** Makes the fields of a range. */
export function range(prefix: string, options: PathRange) {
  object("options", options);
  const { start = "", end = "" } = options;
  return { prefix: text("prefix", prefix), startPath: text("start", start), endPath: text("end", end) };
}

/** Makes the conditions for a change of one value. */
export function ownConditions(path: string, options: ChangeOptions): v1.ValueCondition[] {
  object("options", options);
  const { expectedRevision, olderThanMs, conditions = [] } = options;
  const own: ValueCondition[] = [];
  if (expectedRevision !== undefined) own.push({ path, expectedRevision });
  if (olderThanMs !== undefined) own.push({ path, olderThanMs });
  return [...own, ...conditions].map(condition);
}

/** Converts a condition to the type of the schema. */
export function condition(one: ValueCondition): v1.ValueCondition {
  object("a condition", one);
  return create(v1.ValueConditionSchema, { path: text("path", one.path), condition: required(one) });
}

function required({ expectedRevision, olderThanMs, heldUnder }: ValueCondition): v1.ValueCondition["condition"] {
  if ([expectedRevision, olderThanMs, heldUnder].filter((one) => one !== undefined).length !== 1) {
    throw new OptionsError("a condition has exactly one of expectedRevision, olderThanMs and heldUnder");
  }
  if (expectedRevision !== undefined) {
    return { case: "modifiedRevision", value: revision("expectedRevision", expectedRevision) };
  }
  const olderThan = duration(olderThanMs, "olderThanMs");
  if (olderThan) return { case: "olderThan", value: olderThan };
  object("heldUnder", heldUnder);
  const epoch = revision("heldUnder.epoch", heldUnder?.epoch);
  const counter = revision("heldUnder.counter", heldUnder?.counter);
  return { case: "heldUnder", value: create(v1.TokenSchema, { epoch, counter }) };
}

/** Makes the edits for a change of several values. */
export function edits(changes: ValueChanges): v1.ValueEdit[] {
  object("changes", changes);
  const { put = {}, delete: deleted = [] } = changes;
  object("put", put);
  const leaseId = revision("lease", changes.lease ?? 0n);
  return [
    ...Object.entries(put).map(([path, value]) => edit(path, setTo(bytes(value), leaseId))),
    ...deleted.map((path) => edit(text("path", path), { case: "delete", value: true })),
  ];
}

function edit(path: string, edit: v1.ValueEdit["edit"]): v1.ValueEdit {
  return create(v1.ValueEditSchema, { path, edit });
}

function setTo(value: Uint8Array, leaseId: bigint): v1.ValueEdit["edit"] {
  if (!leaseId) return { case: "put", value };
  return { case: "putLeased", value: create(v1.LeasedValueSchema, { value, leaseId }) };
}
