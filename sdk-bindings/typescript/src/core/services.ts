/**
 * The services of the agents that every client can read.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import * as v1 from "../v1.js";
import { CursorBatcher } from "./batch.js";
import { Cache, type CacheOptions } from "./cache.js";
import { text } from "./checks.js";
import { duration } from "./messages.js";
import type { Pool } from "./pool.js";
import { NameTable } from "./table.js";
import { type CursorOptions, Watch, type WatchOptions } from "./watch.js";

const PAGE = 1000;

/** Options for reading the latest state. */
export interface Freshness {
  /**
   * Whether the response must include every change that any agent has confirmed. Otherwise the answering agent returns
   * its own state, which may lack such changes; this also works without quorum. Default: `true`.
   */
  readonly latest?: boolean | undefined;
}

/** Base class of the services of a client. */
export abstract class Service {
  /** @internal */
  protected readonly pool: Pool;

  /** @internal */
  constructor(pool: Pool) {
    this.pool = pool;
  }
}

/** Options of a watch that sends views. */
export interface ViewWatchOptions extends CursorOptions {
  /**
   * Also sends the views with `missed`, such as those of the other side of a partition. They are history, and no change
   * of the members. Default: no.
   */
  readonly withMissedViews?: boolean | undefined;
}

/** Options for watching the members. */
export interface MembershipWatchOptions extends ViewWatchOptions {
  /** Sends the figures of all nodes and links at this interval: 100 to 3,600,000 milliseconds. Default: never. */
  readonly figuresIntervalMs?: number | undefined;
}

/** The members of the cluster. */
export class Membership extends Service {
  /** Returns the last installed view and its state. Do not act on the view in `ViewState.TRANSITION`. */
  view(): Promise<v1.GetViewResponse> {
    return this.pool.ask((stubs, how) => stubs.membership.getView({}, how));
  }

  /**
   * Returns what the answering node knows about a node. Without a name, that is the answering node itself.
   *
   * @throws NodeNotFound - The answering node knows no node of that name.
   */
  async node(nodeName = ""): Promise<v1.Node> {
    const answer = await this.pool.ask((stubs, how) => stubs.membership.getNode({ nodeName }, how));
    return answer.node ?? create(v1.NodeSchema);
  }

  /** All nodes that the answering node knows, members first. Each page is fetched when it is needed. */
  async *nodes(): AsyncGenerator<v1.Node, void> {
    const found = pages((page) => this.pool.ask((stubs, how) => stubs.membership.listNodes(page, how)));
    for await (const page of found) yield* page.nodes;
  }

  /** Watches views, transitions, nodes and links. */
  watch(options: MembershipWatchOptions = {}): Watch<v1.WatchMembershipResponse> {
    const { withMissedViews = false } = options;
    const figuresInterval = duration(options.figuresIntervalMs);
    return new Watch(
      this.pool,
      (stubs, cursor, how) => {
        const request = create(v1.WatchMembershipRequestSchema, { cursor, withMissedViews });
        request.figuresInterval = figuresInterval;
        return stubs.membership.watchMembership(request, how);
      },
      options,
    );
  }
}

/** Whether this part of the cluster has quorum, and its fencing epoch. */
export class Quorum extends Service {
  /** Returns whether the answering node has quorum, and for how long it certainly keeps it. Works without quorum. */
  get(): Promise<v1.GetQuorumResponse> {
    return this.pool.ask((stubs, how) => stubs.quorum.getQuorum({}, how));
  }

  /** Returns the voters that the answering node knows, and how voters are chosen. */
  voters(): Promise<v1.ListVotersResponse> {
    return this.pool.ask((stubs, how) => stubs.quorum.listVoters({}, how));
  }

  /**
   * Returns what would happen to quorum if some nodes failed and others left. Changes nothing.
   *
   * @throws NodeNotFound - A name belongs neither to a member nor to a voter.
   */
  explain(nodes: { failing?: string[]; leaving?: string[] }): Promise<v1.ExplainQuorumResponse> {
    const { failing = [], leaving = [] } = nodes;
    return this.pool.ask((stubs, how) =>
      stubs.quorum.explainQuorum({ failingNodes: failing, leavingNodes: leaving }, how),
    );
  }

  /** Watches whether the answering node has quorum: the current state first, then every change. */
  watch(options: WatchOptions = {}): Watch<v1.WatchQuorumResponse> {
    return new Watch(this.pool, (stubs, _, how) => stubs.quorum.watchQuorum({}, how), options);
  }
}

/** The bindings of paths. {@link Session.bind} binds a path. */
export class Names extends Service {
  /** Returns the bindings of a path, by default the latest: none if it is free, several if it is shared. */
  async get(path: string, { latest = true }: Freshness = {}): Promise<v1.Binding[]> {
    const request = { path, consistency: consistency(latest) };
    const answer = await this.pool.ask((stubs, how) => stubs.names.getName(request, how));
    return answer.bindings;
  }

  /**
   * The bindings of all paths with a given prefix, sorted by path. Each page is fetched when it is needed.
   *
   * Each page shows the state at the time of its request, by default the latest. Use {@link Names.watch} for one
   * consistent state and all later changes.
   */
  async *list(prefix = "", { latest = true }: Freshness = {}): AsyncGenerator<v1.Binding, void> {
    const of = { prefix, consistency: consistency(latest) };
    const found = pages((page) => this.pool.ask((stubs, how) => stubs.names.listNames({ ...of, ...page }, how)));
    for await (const page of found) yield* page.bindings;
  }

  /** Watches the bindings of all paths with a given prefix, without gaps. */
  watch(prefix = "", options: CursorOptions = {}): Watch<v1.WatchNamesResponse> {
    return new Watch(
      this.pool,
      (stubs, cursor, how) => stubs.names.watchNames({ prefix, cursor }, how),
      options,
      new CursorBatcher(),
    );
  }

  /** Returns a local copy of the bindings of all paths with a given prefix, which keeps itself current. */
  async cache(prefix = "", options: CacheOptions = {}): Promise<Cache<readonly v1.Binding[]>> {
    return Cache.open(this.pool, this.watch(text("prefix", prefix)), new NameTable(), options);
  }
}

/** The holders of locks. */
export class Locks extends Service {
  /** Returns the holders of a lock and the sessions in its queue, by default the latest. */
  get(path: string, { latest = true }: Freshness = {}): Promise<v1.GetLockResponse> {
    const request = { path, consistency: consistency(latest) };
    return this.pool.ask((stubs, how) => stubs.locks.getLock(request, how));
  }
}

/** The leaders of elections. */
export class Elections extends Service {
  /** Returns the binding of the leader, by default the latest; `undefined` if there is no leader. */
  async leader(path: string, { latest = true }: Freshness = {}): Promise<v1.Binding | undefined> {
    const request = { path, consistency: consistency(latest) };
    const answer = await this.pool.ask((stubs, how) => stubs.elections.getLeader(request, how));
    return answer.leader;
  }

  /** Watches the leader of an election: the current leader first, then every change. */
  observe(path: string, options: WatchOptions = {}): Watch<v1.ObserveLeaderResponse> {
    return new Watch(this.pool, (stubs, _, how) => stubs.elections.observeLeader({ path }, how), options);
  }
}

/** The state of barriers. */
export class Barriers extends Service {
  /**
   * Returns the state of a barrier, with the missing participants, by default the latest.
   *
   * @throws BarrierNotThere - The barrier is empty.
   */
  async get(path: string, { latest = true }: Freshness = {}): Promise<v1.Barrier> {
    const request = { path, consistency: consistency(latest) };
    const answer = await this.pool.ask((stubs, how) => stubs.barriers.getBarrier(request, how));
    return answer.barrier ?? create(v1.BarrierSchema);
  }

  /** The barriers whose paths have a given prefix, sorted by path. Each page is fetched when it is needed. */
  async *list(prefix = "", { latest = true }: Freshness = {}): AsyncGenerator<v1.Barrier, void> {
    const of = { prefix, consistency: consistency(latest) };
    const found = pages((page) => this.pool.ask((stubs, how) => stubs.barriers.listBarriers({ ...of, ...page }, how)));
    for await (const page of found) yield* page.barriers;
  }

  /** Watches the state of a barrier: the current state first, then every change. */
  watch(path: string, options: WatchOptions = {}): Watch<v1.WatchBarrierResponse> {
    return new Watch(this.pool, (stubs, _, how) => stubs.barriers.watchBarrier({ path }, how), options);
  }
}

/** The sessions of the cluster. */
export class Sessions extends Service {
  /**
   * Returns the state of one session, by default the latest.
   *
   * @throws SessionUnknown - This cluster never had such a session.
   * @throws SessionEnded - The session was closed or has expired.
   */
  async get(sessionId: string, { latest = true }: Freshness = {}): Promise<v1.Session> {
    const request = { sessionId, consistency: consistency(latest) };
    const answer = await this.pool.ask((stubs, how) => stubs.sessions.getSession(request, how));
    return answer.session ?? create(v1.SessionSchema);
  }

  /** The sessions, in the order in which they were opened. Each page is fetched when it is needed. */
  async *list({ latest = true }: Freshness = {}): AsyncGenerator<v1.Session, void> {
    const of = { consistency: consistency(latest) };
    const found = pages((page) => this.pool.ask((stubs, how) => stubs.sessions.listSessions({ ...of, ...page }, how)));
    for await (const page of found) yield* page.sessions;
  }
}

/** Options for watching events. */
export interface EventWatchOptions extends ViewWatchOptions {
  /** The kinds of events. Default: all kinds. */
  readonly kinds?: readonly v1.EventKind[] | undefined;
  /** Sends only those events of names and barriers whose paths have this prefix. */
  readonly pathPrefix?: string | undefined;
}

/** Events of the cluster, in one order and without gaps. */
export class Events extends Service {
  /** Watches events of views, quorum, sessions, names and barriers. */
  watch(options: EventWatchOptions = {}): Watch<v1.WatchEventsResponse> {
    const { kinds = [], pathPrefix = "", withMissedViews = false } = options;
    return new Watch(
      this.pool,
      (stubs, cursor, how) => stubs.events.watchEvents({ cursor, kinds: [...kinds], pathPrefix, withMissedViews }, how),
      options,
    );
  }
}

/** The recovery of services and participants after a change of the cluster. */
export class Recovery extends Service {
  /**
   * Returns the progress of recovery: where each service runs, what it waits for, and why a service cannot run.
   *
   * The call waits a few seconds at most, and only while recovery has no leader.
   *
   * @throws QuorumLost - No agent knows the progress of recovery.
   */
  async get(): Promise<v1.Recovery> {
    const answer = await this.pool.ask((stubs, how) => stubs.recovery.getRecovery({}, how));
    return answer.recovery ?? create(v1.RecoverySchema);
  }

  /**
   * Watches the progress of recovery: the current state first, then every change. A slow reader may miss intermediate
   * states, but never the current one.
   */
  watch(options: WatchOptions = {}): Watch<v1.WatchRecoveryResponse> {
    return new Watch(this.pool, (stubs, _, how) => stubs.recovery.watchRecovery({}, how), options);
  }
}

/** The sites of a cluster of clusters. Listing them needs the option `at` of the client. */
export class Sites extends Service {
  /** Returns the names of the answering agent's cluster and of the clusters of clusters above it, the next one first. */
  async levels(): Promise<readonly string[]> {
    const answer = await this.pool.ask((stubs, how) => stubs.hierarchy.listLevels({}, how));
    return answer.levels;
  }

  /**
   * Returns all sites, sorted by name, with what each of them has reported.
   *
   * @throws BadRequest - The client is not at a cluster of clusters.
   */
  async list(): Promise<readonly v1.Site[]> {
    const answer = await this.pool.ask((stubs, how) => stubs.hierarchy.listSites({}, how));
    return answer.sites;
  }

  /** Watches the sites: all of them first, and again after every change. */
  watch(options: WatchOptions = {}): Watch<v1.WatchSitesResponse> {
    return new Watch(this.pool, (stubs, _, how) => stubs.hierarchy.watchSites({}, how), options);
  }
}

/** Converts `latest` to the type of the schema. */
export function consistency(latest: boolean): v1.Consistency {
  return latest ? v1.Consistency.LATEST : v1.Consistency.LOCAL;
}

/** The pages of a listing. Each page is fetched when it is needed. */
export async function* pages<P extends { nextPageToken: string }>(
  ask: (page: { pageSize: number; pageToken: string }) => Promise<P>,
): AsyncGenerator<P, void> {
  let pageToken = "";
  do {
    const page = await ask({ pageSize: PAGE, pageToken });
    yield page;
    pageToken = page.nextPageToken;
  } while (pageToken);
}
