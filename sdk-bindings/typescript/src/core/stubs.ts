/**
 * The generated clients of one endpoint.
 *
 * @module
 */

import { type CallOptions, createClient, type Client as Stub, type Transport } from "@connectrpc/connect";
import * as v1 from "../v1.js";

/** A connection to an endpoint. */
export interface Channel {
  readonly endpoint: string;
  readonly transport: Transport;
  /** The same connection, which also sends the larger requests for durable values. */
  readonly valueTransport: Transport;
  /** The number of calls after which further ones wait inside this program. Default: no limit. */
  readonly mostCalls?: number | undefined;
  /** Makes later calls use a new connection, because this one may be dead. Calls under way continue. */
  replace?(): void;
  /** Closes the connection. */
  close(): void;
}

/** The generated clients of one endpoint, for {@link ClientBase.call}. */
export class Stubs {
  /** The endpoint. */
  readonly endpoint: string;
  /** Accounts, rights and keys. */
  readonly access: Stub<typeof v1.AccessService>;
  /** The answering agent, and commands for operators. */
  readonly admin: Stub<typeof v1.AdminService>;
  /** Barriers. */
  readonly barriers: Stub<typeof v1.BarrierService>;
  /** Elections. */
  readonly elections: Stub<typeof v1.ElectionService>;
  /** Events of the cluster. */
  readonly events: Stub<typeof v1.EventService>;
  /** Fence devices and confirmations. */
  readonly fencing: Stub<typeof v1.FencingService>;
  /** Levels and sites. */
  readonly hierarchy: Stub<typeof v1.HierarchyService>;
  /** Locks. */
  readonly locks: Stub<typeof v1.LockService>;
  /** Members of the cluster. */
  readonly membership: Stub<typeof v1.MembershipService>;
  /** Bindings of paths. */
  readonly names: Stub<typeof v1.NameService>;
  /** Quorum. */
  readonly quorum: Stub<typeof v1.QuorumService>;
  /** Recovery. */
  readonly recovery: Stub<typeof v1.RecoveryService>;
  /** The keys of etcd's clients. */
  readonly etcd: Stub<typeof v1.EtcdService>;
  /** Switchovers of promoted roles, and attributes. */
  readonly roles: Stub<typeof v1.RoleService>;
  /** Sessions. */
  readonly sessions: Stub<typeof v1.SessionService>;
  /** Durable values. */
  readonly values: Stub<typeof v1.ValueService>;

  /** @internal */
  constructor({ endpoint, transport, valueTransport }: Channel) {
    this.endpoint = endpoint;
    this.access = createClient(v1.AccessService, transport);
    this.admin = createClient(v1.AdminService, transport);
    this.barriers = createClient(v1.BarrierService, transport);
    this.elections = createClient(v1.ElectionService, transport);
    this.events = createClient(v1.EventService, transport);
    this.fencing = createClient(v1.FencingService, transport);
    this.hierarchy = createClient(v1.HierarchyService, transport);
    this.locks = createClient(v1.LockService, transport);
    this.membership = createClient(v1.MembershipService, transport);
    this.names = createClient(v1.NameService, transport);
    this.quorum = createClient(v1.QuorumService, transport);
    this.recovery = createClient(v1.RecoveryService, transport);
    this.etcd = createClient(v1.EtcdService, valueTransport);
    this.roles = createClient(v1.RoleService, transport);
    this.sessions = createClient(v1.SessionService, transport);
    this.values = createClient(v1.ValueService, valueTransport);
  }
}

/** The timeout and the signal of an attempt. Pass them to the generated client. */
export type How = Pick<CallOptions, "timeoutMs" | "signal">;

/** Makes a call with the generated clients of an endpoint. */
export type Invoke<T> = (stubs: Stubs, how: How) => Promise<T>;
