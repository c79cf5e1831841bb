/**
 * The endpoints of a client, and calls with failover.
 *
 * @module
 */

import { object, signal } from "./checks.js";
import { ClientClosed } from "./errors.js";
import type { CurrentKey } from "./key.js";
import { KeyRetry } from "./key-retry.js";
import { limit, type Settings } from "./options.js";
import { Outcome } from "./outcome.js";
import { type Attempt, Plan, type Terms } from "./plan.js";
import { type Route, SEARCH_MS } from "./route.js";
import { type Scope, Scopes } from "./scope.js";
import { Probe, whileResponsive } from "./silence.js";
import { findCurrent, MOVED, observed, staleOf } from "./stale.js";
import { type Channel, type How, type Invoke, Stubs } from "./stubs.js";
import { pause } from "./wait.js";

/** Makes one attempt of a call. */
type Send<T> = (attempt: Attempt, how: How, route: Route) => Promise<T>;

/** The endpoints of a client, in the order in which calls try them. */
export class Pool {
  readonly settings: Settings;
  readonly stubs: readonly Stubs[];
  /** The endpoint that answered last. */
  preferred = 0;
  readonly #channels: readonly Channel[];
  readonly #key: CurrentKey | undefined;
  readonly #probes: readonly Probe[];
  readonly #requiringQuorum: readonly Stubs[];
  /** The endpoints whose last data was stale. */
  readonly #stale = new Set<string>();
  readonly #underWay = new Scopes();

  constructor(settings: Settings, channels: readonly Channel[], key?: CurrentKey) {
    this.#key = key;
    this.settings = settings;
    this.#channels = channels;
    const stubs = (requireQuorum: boolean) =>
      channels.map((one) => new Stubs(observed(one, requireQuorum, (message) => this.observe(one.endpoint, message))));
    this.stubs = stubs(false);
    this.#requiringQuorum = stubs(true);
    this.#probes = channels.map((one, index) => new Probe(this.at(index), () => this.#avoid(index), one.mostCalls));
  }

  get closed(): boolean {
    return this.#underWay.closed;
  }

  /** Makes a call at one endpoint after the other, until one answers, the time is over, or the signal is aborted. */
  call<T>(invoke: Invoke<T>, terms: Terms, signal?: AbortSignal): Promise<T> {
    return this.#call(({ index, requireQuorum }, how) => invoke(this.at(index, requireQuorum), how), terms, signal);
  }

  async #call<T>(send: Send<T>, terms: Terms, signal?: AbortSignal): Promise<T> {
    if (terms.limitMs !== undefined) limit(terms.limitMs);
    const scope = this.open(signal);
    const outcome = new Outcome();
    try {
      return await this.#follow(send, new Plan(this.settings, this.preferred, terms), outcome, scope.signal);
    } catch (error) {
      // The reason of a signal belongs to the caller, and other calls may share it.
      throw signal?.aborted && error === signal.reason && !(error instanceof ClientClosed)
        ? error
        : outcome.error(error);
    } finally {
      scope.close();
    }
  }

  async #follow<T>(send: Send<T>, plan: Plan, outcome: Outcome, signal: AbortSignal): Promise<T> {
    const retry = this.keyRetry();
    for (;;) {
      const attempt = plan.step();
      const { index, pauseMs, timeoutMs } = attempt;
      await pause(pauseMs, signal);
      retry.begin();
      const how = { signal, contextValues: outcome.begin() };
      try {
        const answer = await send(attempt, timeoutMs === undefined ? how : { ...how, timeoutMs }, plan.route);
        this.preferred = index;
        return answer;
      } catch (error) {
        if (signal.aborted || error === MOVED) outcome.markUncertain();
        signal.throwIfAborted();
        if (error === MOVED) continue;
        const failure = retry.failure(this.at(index).endpoint, error);
        if (failure.isUncertain) outcome.markUncertain();
        this.settings.log.debug(`a call failed at ${failure.shown}`);
        if (plan.failed(failure)) await this.search(index, plan.route, signal, plan.searchMs);
      }
    }
  }

  /** Makes a call that is safe to repeat and does not wait for other sessions. */
  ask<T>(invoke: Invoke<T>): Promise<T> {
    return this.call(invoke, { limitMs: this.settings.callTimeoutMs });
  }

  /**
   * Makes a call that is safe to repeat and waits for other sessions. It moves on when its agent stops responding, or
   * is stale while another one is current.
   */
  wait<T>(invoke: Invoke<T>, limitMs?: number, signal?: AbortSignal): Promise<T> {
    const patient: Send<T> = async ({ index, requireQuorum }, how, route) => {
      const scope = this.open(how.signal);
      try {
        const work = invoke(this.at(index, requireQuorum), { ...how, signal: scope.signal });
        return await whileResponsive(this.probe(index), scope, work, () => void this.leaveStale(index, route, scope));
      } catch (error) {
        throw scope.signal.reason === MOVED ? MOVED : error;
      } finally {
        scope.close();
      }
    };
    return this.#call(patient, { limitMs, share: false }, signal);
  }

  /** Lets later calls start at another endpoint than this silent one, and with a new connection if they come back. */
  #avoid(index: number): void {
    this.#channels[index]?.replace?.();
    if (this.preferred === index) this.preferred = (index + 1) % this.stubs.length;
  }

  /** Searches for a current agent in place of a stale one, and moves the route there. Returns whether there is one. */
  async search(stale: number, route: Route, signal: AbortSignal, timeoutMs = SEARCH_MS): Promise<boolean> {
    if (signal.aborted || this.closed) return false;
    const found = await findCurrent(this.stubs, stale, timeoutMs, this.open(signal));
    if (found === undefined || signal.aborted) return false;
    this.preferred = found;
    route.moveTo(found);
    return true;
  }

  /** Closes the scope of a stream or a waiting call with `MOVED`, if it has fallen back and another agent is current. */
  async leaveStale(stale: number, route: Route, scope: Scope): Promise<void> {
    if (route.sawStale() && (await this.search(stale, route, scope.signal))) scope.close(MOVED);
  }

  /** Records whether a message of an endpoint is stale, and warns when that begins. */
  observe(endpoint: string, message: object): void {
    const isStale = staleOf(message);
    if (isStale === false) this.#stale.delete(endpoint);
    if (!isStale || this.#stale.has(endpoint)) return;
    this.#stale.add(endpoint);
    this.settings.log.warn(`${endpoint} gives stale data: its agent is cut off or has not joined`);
  }

  /** Returns the generated clients of an endpoint. With `requireQuorum`, a stale agent refuses their calls. */
  at(index: number, requireQuorum = false): Stubs {
    const stubs = (requireQuorum ? this.#requiringQuorum : this.stubs)[index];
    if (!stubs) throw new RangeError(`there is no endpoint ${index}`);
    return stubs;
  }

  /** Returns the probe that all watches and waiting calls of an endpoint share. */
  probe(index: number): Probe {
    const probe = this.#probes[index];
    if (!probe) throw new RangeError(`there is no endpoint ${index}`);
    return probe;
  }

  /** Makes the record of the key for a call or a stream. */
  keyRetry(): KeyRetry {
    return new KeyRetry(this.#key, this.stubs.length);
  }

  /** Starts an activity, which ends when the signal is aborted or the client is closed. */
  open(signal?: AbortSignal): Scope {
    return this.#underWay.open(signal);
  }

  /** Closes all connections, and ends all calls. */
  close(): void {
    this.#underWay.close(() => new ClientClosed());
    for (const channel of this.#channels) channel.close();
  }
}

/** Options of calls that wait for other sessions. */
export interface WaitOptions {
  /** Maximum time to wait, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** Cancels the wait when it is aborted. The call then fails with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Whether the session keeps its place in the queue, or at the barrier, after a timeout or an abort. The same call
   * then continues to wait. Until then, the session may get the lock while no call waits for it. Applies to `acquire`,
   * `campaign` and `enter`. Default: no.
   */
  readonly keepPlace?: boolean | undefined;
}

/** Checks the options of a wait, and returns them. */
export function waiting(options: WaitOptions): WaitOptions {
  object("options", options);
  if (options.timeoutMs !== undefined) limit(options.timeoutMs);
  signal(options.signal);
  return options;
}
