/**
 * Durable values.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";
import { CursorBatcher } from "./batch.js";
import { Cache, type CacheOptions } from "./cache.js";
import { milliseconds, revision, text } from "./checks.js";
import { OptionsError, ValueChanged } from "./errors.js";
import { bytes, duration, requestId, type Value } from "./messages.js";
import { pages, Service } from "./services.js";
import { ValueTable } from "./table.js";
import {
  type ChangeOptions,
  condition,
  type DeletePrefixOptions,
  edits,
  ownConditions,
  type PathRange,
  type PutOptions,
  range,
  readAt,
  type ValueChanges,
  type ValueListOptions,
  type ValueReadOptions,
  type ValueWatchOptions,
} from "./value-requests.js";
import { Watch } from "./watch.js";

/** Maximum part of a period that is left for clock differences. */
const CLOCKS_MS = 60_000;

/**
 * Durable values, of at most 1 MiB each. A value belongs to no session, and stays until it is deleted or its lease ends.
 *
 * A change returns when it is durable at a majority of the voters. If an attempt is repeated, the change is still made
 * once. Changes can fail with {@link BadRequest}, {@link LimitReached} and {@link ClusterState}, and without quorum
 * with {@link Unavailable}. After any error, {@link QuorateError.outcomeUnknown} tells whether the change may have been
 * made.
 */
export class Values extends Service {
  /** Returns one value, by default the latest; `undefined` if it does not exist. */
  async get(path: string, { latest, revision }: ValueReadOptions = {}): Promise<v1.Value | undefined> {
    const request = { path: text("path", path), ...readAt({ latest, revision }) };
    const answer = await this.pool.ask((stubs, how) => stubs.values.getValue(request, how));
    return answer.value;
  }

  /**
   * Sets a value. The response has its revision and its lease.
   *
   * @param value - The value: at most 1 MiB.
   * @throws ValueChanged - A condition on a value does not hold.
   * @throws NameNotHeld - The lock, election or name is not held with the token of the condition.
   * @throws LeaseNotFound - The lease has ended.
   */
  async put(path: string, value: Value, options: PutOptions = {}): Promise<v1.PutValueResponse> {
    const request = create(v1.PutValueRequestSchema, {
      path: text("path", path),
      value: bytes(value),
      conditions: ownConditions(path, options),
      requestId: requestId(),
      ttl: duration(options.ttlMs, "ttlMs"),
      leaseId: revision("lease", options.lease ?? 0n),
    });
    return this.pool.ask((stubs, how) => stubs.values.putValue(request, how));
  }

  /**
   * Deletes a value. Returns whether it existed.
   *
   * @throws ValueChanged - A condition on a value does not hold.
   * @throws NameNotHeld - The lock, election or name is not held with the token of the condition.
   */
  async delete(path: string, options: ChangeOptions = {}): Promise<boolean> {
    const request = create(v1.DeleteValueRequestSchema, {
      path: text("path", path),
      conditions: ownConditions(path, options),
      requestId: requestId(),
    });
    return (await this.pool.ask((stubs, how) => stubs.values.deleteValue(request, how))).deleted;
  }

  /**
   * Deletes all values of a prefix or a range, in one revision. The response has their number.
   *
   * @throws ValueChanged - A condition on a value does not hold.
   * @throws NameNotHeld - The lock, election or name is not held with the token of the condition.
   */
  async deletePrefix(prefix: string, options: DeletePrefixOptions = {}): Promise<v1.DeleteValuesResponse> {
    const request = create(v1.DeleteValuesRequestSchema, {
      ...range(prefix, options),
      all: options.all === true,
      conditions: (options.conditions ?? []).map(condition),
      requestId: requestId(),
    });
    if (options.start === "" || options.end === "") {
      throw new OptionsError("start or end is empty: leave it out to delete without that bound");
    }
    if (!(prefix || request.all)) {
      throw new OptionsError("an empty prefix matches all values: confirm that with the option all");
    }
    return this.pool.ask((stubs, how) => stubs.values.deleteValues(request, how));
  }

  /**
   * Sets and deletes several values. Makes all changes if all conditions hold, and otherwise none. The response has the
   * revision of the change.
   *
   * @throws ValueChanged - A condition on a value does not hold.
   * @throws NameNotHeld - The lock, election or name is not held with the token of the condition.
   * @throws LeaseNotFound - The lease has ended.
   */
  async change(changes: ValueChanges): Promise<v1.ChangeValuesResponse> {
    const request = create(v1.ChangeValuesRequestSchema, {
      edits: edits(changes),
      conditions: (changes.conditions ?? []).map(condition),
      requestId: requestId(),
    });
    return this.pool.ask((stubs, how) => stubs.values.changeValues(request, how));
  }

  /**
   * The values of all paths with a given prefix, sorted by path, by default the latest. Each page is fetched when it is
   * needed.
   *
   * All pages show the revision of the first one.
   *
   * @throws RevisionCompacted - The history no longer has the revision of the listing. Start again.
   */
  async *list(prefix = "", options: ValueListOptions = {}): AsyncGenerator<v1.Value, void> {
    const of = { ...range(prefix, options), ...readAt(options), pathsOnly: options.pathsOnly ?? false };
    const found = pages((page) => this.pool.ask((stubs, how) => stubs.values.listValues({ ...of, ...page }, how)));
    for await (const page of found) yield* page.values;
  }

  /** Returns the number of values that {@link Values.list} has with the same arguments. */
  async count(prefix = "", options: ValueReadOptions & PathRange = {}): Promise<number> {
    const request = { ...range(prefix, options), ...readAt(options) };
    const answer = await this.pool.ask((stubs, how) => stubs.values.countValues(request, how));
    return Number(answer.count);
  }

  /** Watches the values of all paths with a given prefix, without gaps. */
  watch(prefix = "", options: ValueWatchOptions = {}): Watch<v1.WatchValuesResponse> {
    const { exact = false, withPrevious = false } = options;
    const after = revision("afterRevision", options.afterRevision ?? 0n);
    return new Watch<v1.WatchValuesResponse>(
      this.pool,
      (stubs, cursor, how) =>
        stubs.values.watchValues({ prefix, cursor, exact, withPrevious, afterRevision: cursor ? 0n : after }, how),
      options,
      new CursorBatcher(),
    );
  }

  /** Returns a local copy of the values of all paths with a given prefix, which keeps itself current. */
  async cache(prefix = "", options: CacheOptions = {}): Promise<Cache<v1.Value>> {
    return Cache.open(this.pool, this.watch(text("prefix", prefix)), new ValueTable(), options);
  }

  /**
   * Grants a lease with a time to live of 1 s to 365 days. When it ends, its values are deleted in one revision.
   *
   * A lease survives restarts of all agents. The SDK does not renew it: call {@link Values.renewLease}.
   */
  async grantLease(ttlMs: number): Promise<v1.ValueLease> {
    const request = create(v1.GrantLeaseRequestSchema, { ttl: duration(ttlMs, "ttlMs"), requestId: requestId() });
    const answer = await this.pool.ask((stubs, how) => stubs.values.grantLease(request, how));
    return answer.lease ?? create(v1.ValueLeaseSchema);
  }

  /**
   * Starts the time to live of a lease again. Count that time from the start of this call.
   *
   * @throws LeaseNotFound - The lease has ended.
   */
  async renewLease(lease: bigint): Promise<v1.ValueLease> {
    const request = { leaseId: revision("lease", lease) };
    const answer = await this.pool.ask((stubs, how) => stubs.values.renewLease(request, how));
    return answer.lease ?? create(v1.ValueLeaseSchema);
  }

  /**
   * Returns a lease with its remaining time.
   *
   * @throws LeaseNotFound - The lease has ended.
   */
  async getLease(lease: bigint): Promise<v1.ValueLease> {
    const request = { leaseId: revision("lease", lease) };
    const answer = await this.pool.ask((stubs, how) => stubs.values.getLease(request, how));
    return answer.lease ?? create(v1.ValueLeaseSchema);
  }

  /**
   * Ends a lease and deletes its values. The response has their number.
   *
   * @throws LeaseNotFound - The lease has ended.
   */
  async revokeLease(lease: bigint): Promise<v1.RevokeLeaseResponse> {
    const request = { leaseId: revision("lease", lease), requestId: requestId() };
    return this.pool.ask((stubs, how) => stubs.values.revokeLease(request, how));
  }

  /**
   * Returns whether this caller is the first in the current period, among all callers with the same path.
   *
   * This is for a job that several machines could do, once an hour or once a day. If the job fails, delete the value,
   * so that another caller can do the job.
   *
   * Periods count from 1970 in UTC, so a late run does not cancel the next one. To allow for clock differences, a
   * period begins a tenth early (30 s at most), and two runs are a tenth of a period apart (1 min at most).
   *
   * @param who - The name of the caller. The value gets it if the caller is the first.
   */
  async firstInPeriod(path: string, periodMs: number, who: Value): Promise<boolean> {
    const leftOut = Math.min(milliseconds("periodMs", periodMs) / 10, CLOCKS_MS);
    const isDue = condition({ path, olderThanMs: periodMs - leftOut });
    const period = duration(periodMs || undefined);
    const request = { path, value: bytes(who), conditions: [isDue], period, requestId: requestId() };
    try {
      await this.pool.ask((stubs, how) => stubs.values.putValue(request, how));
      return true;
    } catch (error) {
      if (error instanceof ValueChanged) return false;
      throw error;
    }
  }
}
