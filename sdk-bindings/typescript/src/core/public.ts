/// <reference lib="esnext.disposable" preserve="true" />
/**
 * The exports that are the same in Node and in browsers.
 *
 * @module
 */

export type { Interceptor } from "@connectrpc/connect";
export * as v1 from "../v1.js";
export { Barrier, type EnterOptions, type MeetOptions } from "./barrier.js";
export type { BarrierResult, LeaveResult } from "./barrier-result.js";
export { Cache, type CacheOptions, type CacheWaitOptions } from "./cache.js";
export { type CallOptions, ClientBase } from "./client.js";
export { Election } from "./election.js";
export * from "./errors.js";
export { Lock } from "./lock.js";
export type { Logger } from "./log.js";
export {
  type BarrierOptions,
  compareTokens,
  type Departure,
  formatToken,
  type LockOptions,
  type Loss,
  type Mode,
  type Token,
  type Value,
} from "./messages.js";
export type { CallTimes, Hooks, Staleness } from "./options.js";
export type { WaitOptions } from "./pool.js";
export { QuorumLease, type QuorumWaitOptions } from "./quorum-lease.js";
export {
  Barriers,
  Elections,
  Events,
  type EventWatchOptions,
  type Freshness,
  Locks,
  Membership,
  type MembershipWatchOptions,
  Names,
  Quorum,
  Recovery,
  Sessions,
  Sites,
  type ViewWatchOptions,
} from "./services.js";
export { type BindOptions, type LossOptions, Session, type SessionOptions } from "./session.js";
export type { How, Invoke, Stubs } from "./stubs.js";
export type {
  ChangeOptions,
  DeletePrefixOptions,
  PathRange,
  PutOptions,
  ValueChanges,
  ValueCondition,
  ValueListOptions,
  ValueReadOptions,
  ValueWatchOptions,
} from "./value-requests.js";
export { Values } from "./values.js";
export { type CursorOptions, Watch, type WatchOptions } from "./watch.js";
