/**
 * The state and the history of the cluster, as the page knows them. They come from the messages of three watches. This
 * module uses neither the page nor the network.
 *
 * @module
 */

import { durationMs } from "@bufbuild/protobuf/wkt";
import type * as v1 from "../src/v1.js";
import { CauseKind, ViewState } from "../src/v1.js";
import { Access } from "./access.js";
import { connectionChanges } from "./connections.js";
import { Services } from "./services.js";
import { Timeline } from "./timeline.js";
import { idText } from "./words.js";

/** Prefix of the names that the cluster itself uses. */
const OWN = "_quorate/";

/** The sites of a cluster of clusters. */
export interface Sites {
  /** Name of the cluster of clusters. */
  readonly level: string;
  /** The sites; missing while nobody knows them. */
  readonly all: readonly v1.Site[] | undefined;
}

/** The state of the cluster, as one agent knows it. */
export class Cluster {
  clusterId = "";
  /** The name of that agent. */
  teller = "";
  view: v1.View | undefined;
  state = ViewState.FORMING;
  quorum: v1.Quorum | undefined;
  /** The names of the members of the view. */
  members: ReadonlySet<string> = new Set();
  /** The voters, and the failures that quorum survives; empty until the first response. */
  voters: readonly v1.Voter[] = [];
  outlook: v1.ExplainQuorumResponse | undefined;
  readonly nodes = new Map<string, v1.Node>();
  /** When the link to each node got its state. */
  readonly linkedSince = new Map<string, Date>();
  /** The nodes that left the cluster regularly and have not returned. */
  readonly departed = new Set<string>();
  readonly sessions = new Map<string, v1.Session>();
  readonly bindings = new Map<string, v1.Binding>();
  readonly barriers = new Map<string, v1.Barrier>();
  readonly services = new Services();
  /** The first durable values by path, without their bytes; missing while the agent cannot read them. */
  values: Pick<v1.ListValuesResponse, "values" | "nextPageToken"> | undefined = { values: [], nextPageToken: "" };
  /** The sites; missing unless this cluster belongs to a cluster of clusters. */
  sites: Sites | undefined;
  readonly access = new Access();
  readonly timeline = new Timeline();

  /** Whether more messages of a coordination snapshot follow. */
  #more = false;
  #hasSnapshot = false;

  /** Whether a whole snapshot of sessions, names and barriers has arrived. */
  get knowsCoordination(): boolean {
    return this.#hasSnapshot && !this.#more;
  }

  /** Handles a message of the membership watch. */
  hearMembership({ header, message }: v1.WatchMembershipResponse, at: Date): void {
    this.#hearHeader(header);
    switch (message.case) {
      case "snapshot":
        this.#enter(message.value.view, message.value.state);
        this.nodes.clear();
        for (const node of message.value.nodes) this.#hearNode(node, at);
        break;
      case "view":
        // The view of a snapshot that tells of a gap comes once more, and keeps its state.
        if (idText(message.value.id) === idText(this.view?.id)) this.view = message.value;
        else if (!message.value.missed) this.#enter(message.value, ViewState.INSTALLED);
        break;
      case "transitionStarted":
        this.state = ViewState.TRANSITION;
        break;
      case "viewStable":
        this.state = ViewState.STABLE;
        break;
      case "node":
        this.#hearNode(message.value, at);
        break;
      case "nodeForgotten":
        this.nodes.delete(message.value.nodeName);
        this.linkedSince.delete(message.value.nodeName);
        break;
    }
  }

  /** Handles a message of the event watch. Returns the path of the barrier if the event is about one. */
  hearEvent({ header, message }: v1.WatchEventsResponse, at: Date): string | undefined {
    this.#hearHeader(header);
    switch (message.case) {
      case "snapshot":
        this.quorum = message.value.quorum;
        break;
      case "coordination":
        this.access.isFiltered = header?.filtered ?? false;
        this.#hearCoordination(message.value);
        break;
      case "event":
        return this.#hear(message.value, at);
    }
    return undefined;
  }

  /** Handles a response about quorum and voters. */
  hearQuorum(now: v1.GetQuorumResponse, voters: v1.ListVotersResponse, outlook: v1.ExplainQuorumResponse): void {
    this.quorum = now.quorum;
    this.voters = voters.voters;
    this.outlook = outlook;
  }

  /** Handles a message of the recovery watch. */
  hearRecovery(message: v1.WatchRecoveryResponse, at: Date): void {
    this.#hearHeader(message.header);
    const steps = this.services.hear(message, at);
    this.timeline.hearRecovery(steps, at, this.services.isLed ? this.services.recovery : undefined);
  }

  /** Handles the events before the page was opened, the oldest first. */
  hearHistory(events: readonly v1.Event[], at: (event: v1.Event) => Date): void {
    for (const event of events) this.#hear(event, at(event));
  }

  /** Handles the state of a barrier; `undefined` if the barrier is empty. */
  hearBarrier(path: string, barrier: v1.Barrier | undefined): void {
    if (barrier) this.barriers.set(path, barrier);
    else this.barriers.delete(path);
  }

  #enter(view: v1.View | undefined, state: ViewState): void {
    this.view = view;
    this.state = state;
    this.members = new Set(view?.members.map(({ nodeName }) => nodeName));
  }

  #hearNode(node: v1.Node, at: Date): void {
    const before = this.nodes.get(node.nodeName);
    const changes = before ? connectionChanges(before, node) : [];
    for (const change of changes) this.timeline.hearConnection(change, at, this.teller);
    if (before?.link?.state !== node.link?.state || !this.linkedSince.has(node.nodeName)) {
      const age = node.link?.stateAge ? durationMs(node.link.stateAge) : 0;
      this.linkedSince.set(node.nodeName, new Date(at.getTime() - age));
    }
    this.nodes.set(node.nodeName, node);
  }

  #hearHeader(header: v1.ResponseHeader | undefined): void {
    if (!header) return;
    this.clusterId = header.clusterId;
    this.teller = header.nodeName;
  }

  #hearCoordination(snapshot: v1.CoordinationSnapshot): void {
    if (!this.#more) for (const known of [this.sessions, this.bindings, this.barriers]) known.clear();
    this.#more = snapshot.more;
    this.#hasSnapshot = true;
    for (const session of snapshot.sessions) this.sessions.set(session.sessionId, session);
    for (const binding of snapshot.bindings) this.bindings.set(keyOf(binding), binding);
    for (const barrier of snapshot.barriers) this.barriers.set(barrier.path, barrier);
  }

  #hear({ kind }: v1.Event, at: Date): string | undefined {
    switch (kind.case) {
      case "view":
        this.timeline.hearView(kind.value, at, this.teller);
        for (const { kind: why, nodeName } of kind.value.transition?.causes ?? []) {
          if (why === CauseKind.LEFT) this.departed.add(nodeName);
          else this.departed.delete(nodeName);
        }
        break;
      case "viewStable":
        this.timeline.hearStable(kind.value);
        break;
      case "quorum":
        this.quorum = kind.value;
        this.timeline.hearQuorum(kind.value, at, this.teller);
        break;
      case "session":
        this.#hearSession(kind.value, at);
        break;
      case "name":
        this.#hearName(kind.value, at);
        break;
      case "barrier":
        this.timeline.pass("barrier", barrierText(kind.value), at);
        return kind.value.path;
    }
    return undefined;
  }

  #hearSession({ change }: v1.SessionChange, at: Date): void {
    if (change.case === "opened") {
      this.sessions.set(change.value.sessionId, change.value);
      this.timeline.pass("session", `session ${nameOf(change.value)} was opened`, at);
    } else if (change.case === "ended") {
      this.sessions.delete(change.value.sessionId);
      const why = END[change.value.reason] ?? "ended";
      this.timeline.pass("session", `session ${nameOf(change.value)} ended: ${why}`, at);
    }
  }

  #hearName({ change }: v1.NameChange, at: Date): void {
    if (change.case === "bound") {
      this.bindings.set(keyOf(change.value), change.value);
      if (isOwn(change.value)) return;
      this.timeline.pass("name", `${this.#holder(change.value.sessionId)} holds ${change.value.path}`, at);
    } else if (change.case === "unbound" && change.value.binding) {
      const { path, sessionId } = change.value.binding;
      this.bindings.delete(keyOf(change.value.binding));
      if (isOwn(change.value.binding)) return;
      this.timeline.pass("name", `${this.#holder(sessionId)} released ${path}`, at);
    }
  }

  #holder(sessionId: string): string {
    return nameOf(this.sessions.get(sessionId) ?? { label: "", sessionId });
  }
}

/** Reasons why a session ended. */
const END: Readonly<Record<number, string>> = { 1: "closed", 2: "expired", 3: "most voters restarted" };
const STEP: Readonly<Record<number, string>> = {
  1: "a participant arrived",
  2: "a participant gave up",
  3: "all participants arrived and passed",
  4: "a participant is ready to leave",
  5: "all participants left",
  6: "broken",
  7: "closed",
};

/** The label of a session, or its id. */
export function nameOf({ label, sessionId }: { readonly label: string; readonly sessionId: string }): string {
  return label ? `${label} (${sessionId})` : sessionId;
}

/** Whether the cluster itself uses a name, such as the names of services. */
export function isOwn({ path }: { readonly path: string }): boolean {
  return path.startsWith(OWN);
}

function barrierText({ path, kind, generation, broken }: v1.BarrierStep): string {
  return `barrier ${path}, generation ${generation}: ${STEP[kind] ?? "changed"}${broken ? `, ${broken}` : ""}`;
}

function keyOf({ path, sessionId }: v1.Binding): string {
  return `${path}\n${sessionId}`;
}
