/**
 * The timeline: views, quorum, recovery, changes by operators, and actions of clients. Entries come from the history of
 * the cluster database, from the views that the agent remembers, and from live events. Each event is listed once.
 *
 * @module
 */

import { durationMs, timestampDate } from "@bufbuild/protobuf/wkt";
import type * as v1 from "../src/v1.js";
import { RecoveryStage } from "../src/v1.js";
import { headline, type ViewChange } from "./changes.js";
import type { ConnectionChange } from "./connections.js";
import type { Tone } from "./elements.js";
import type { Change } from "./services.js";
import { idText, listing } from "./words.js";

/** The subject of an entry. */
export type Topic = "view" | "quorum" | "recovery" | "connection" | "operator" | "session" | "name" | "barrier";

/** An entry of the timeline. */
export interface Entry {
  readonly key: string;
  readonly at: Date;
  readonly topic: Topic;
  readonly tone: Tone;
  readonly text: string;
  /** For a change of view: everything that is known about it. */
  readonly change?: ViewChange;
  /** For a recovery: its steps, the first one first. */
  readonly steps?: readonly Step[];
  /** Further names and values. */
  readonly facts?: readonly (readonly [string, string])[];
}

/** A step of a recovery. */
export interface Step extends Change {
  readonly at: Date;
}

/** Maximum number of entries about clients, which may come fast. */
const MOST_PASSING = 300;
/** Maximum number of steps of one recovery. */
const MOST_STEPS = 200;

/** Steps of services within this time of each other are one entry. */
const QUIET_MS = 60_000;

/** Connections that change within this time of each other are one entry. */
const TOGETHER_MS = 2_000;

interface Recovering {
  readonly key: string;
  /** Missing while recovery has no leader. The next epoch then continues this entry. */
  readonly epoch: bigint | undefined;
  readonly isOver: boolean;
  /** Whether there was no change of the cluster. */
  readonly isQuiet: boolean;
  readonly last: Date;
}

/** The entries, and the facts from which they are made. */
export class Timeline {
  /** Whether older records were removed from the cluster database. */
  isCut = false;
  /** Whether the history of the cluster database was read to its end. */
  isRead = false;

  readonly #kept = new Map<string, Entry>();
  readonly #views = new Map<string, ViewChange>();
  /** The view to which each epoch was granted. */
  readonly #epochs = new Map<bigint, string>();
  /** The duration of the first recovery of each epoch. */
  readonly #recovered = new Map<bigint, number>();
  #passing: Entry[] = [];
  /** The connections that changed last. */
  #connections: { what: string; at: Date; nodes: readonly string[]; key: string } | undefined;
  #sorted: Entry[] | undefined;
  /** The keys of recoveries, the oldest first. */
  readonly #recoveries: string[] = [];
  /** The recovery to which the next steps belong. */
  #open: Recovering | undefined;
  #number = 0;

  /** All entries about these subjects, the newest first. */
  entries(topics: ReadonlySet<Topic>): Entry[] {
    this.#sorted ??= [...this.#passing, ...this.#kept.values()].sort((a, b) => b.at.getTime() - a.at.getTime());
    return this.#sorted.filter(({ topic }) => topics.has(topic));
  }

  /** Adds a view, as a node reported it. */
  hearView(view: v1.View, at: Date, teller: string): void {
    const isApart = view.missed && !view.members.some(({ nodeName }) => nodeName === teller);
    this.#hearChange(idText(view.id), { at, view, ...(isApart && { apart: view.id?.controller ?? "" }) });
  }

  /** Adds the time until all members had installed a view. */
  hearStable({ viewId, installDuration }: v1.ViewStable): void {
    if (installDuration) this.#hearChange(idText(viewId), { installMs: durationMs(installDuration) });
  }

  /** Adds the quorum of a node. */
  hearQuorum({ granted, epoch, viewId, holder, text }: v1.Quorum, at: Date, teller: string): void {
    if (!granted) {
      const facts = [["reason", text]] as const;
      this.#keep({
        key: `lost ${at.getTime()}`,
        at,
        topic: "quorum",
        tone: "bad",
        text: `${teller} lost quorum`,
        facts,
      });
    } else if (!this.#epochs.has(epoch)) {
      this.#hearGrant(epoch, idText(viewId), holder, at);
    }
  }

  /** Adds records of the cluster database. Records that are already known have no effect. */
  hearHistory(records: readonly v1.HistoryRecord[]): void {
    for (const { number, time, epoch, kind, caller } of records) {
      const at = time ? timestampDate(time) : new Date(0);
      if (kind.case === "view") {
        this.#hearChange(idText(kind.value.viewId), { at, record: kind.value });
      } else if (kind.case === "grant") {
        this.#hearGrant(epoch, idText(kind.value.viewId), kind.value.holder, at);
      } else if (kind.case === "action" && !caller) {
        const text = kind.value.text || "an event whose details are hidden from you";
        this.#keep({ key: `record ${number}`, at, topic: "recovery", tone: "plain", text });
      } else {
        this.#keep({
          key: `record ${number}`,
          at,
          topic: "operator",
          tone: "plain",
          text: operatorText(kind, caller ? callerName(caller) : "operator"),
          ...(caller && { facts: callerFacts(caller) }),
        });
      }
    }
  }

  /** Adds steps of recovery and its progress. All steps until the end of a recovery are one entry. */
  hearRecovery(steps: readonly Change[], at: Date, recovery: v1.Recovery | undefined): void {
    if (recovery?.took) {
      const recoveryMs = durationMs(recovery.took);
      this.#recovered.set(recovery.epoch, recoveryMs);
      const view = this.#epochs.get(recovery.epoch);
      if (view) this.#hearChange(view, { recoveryMs });
    }
    if (steps.length === 0) return;
    const isOver = recovery?.stage === RecoveryStage.RECOVERED;
    const open = this.#recovering(recovery?.epoch, at);
    this.#open = { ...open, epoch: recovery?.epoch, isOver, last: at };
    const before = this.#kept.get(open.key);
    const all = [...(before?.steps ?? []), ...steps.map((step) => ({ ...step, at }))].slice(-MOST_STEPS);
    this.#keep({ key: open.key, at: before?.at ?? at, topic: "recovery", ...recoveryText(all, recovery), steps: all });
  }

  /** Adds a connection of the agent that broke or works again. Connections that change together are one entry. */
  hearConnection({ network, node, isUp, why }: ConnectionChange, at: Date, teller: string): void {
    const what = `${network} ${isUp}`;
    const before = this.#connections;
    const isSame = before && before.what === what && at.getTime() - before.at.getTime() < TOGETHER_MS;
    const nodes = isSame ? [...before.nodes, node] : [node];
    if (isSame) this.#passing = this.#passing.filter(({ key }) => key !== before.key);
    const text = isUp
      ? `${teller} reaches ${listing(nodes)} again on network ${network}`
      : `${teller} does not reach ${listing(nodes)} on network ${network}${why ? ` (${why})` : ""}`;
    const key = this.pass("connection", text, isSame ? before.at : at, isUp ? "good" : "bad");
    this.#connections = { what, at: isSame ? before.at : at, nodes, key };
  }

  /** Adds an action of a client, or a message of the page itself. Returns the key of the entry. */
  pass(topic: Topic, text: string, at: Date, tone: Tone = "plain"): string {
    const key = this.#next("passing");
    this.#passing = [{ key, at, topic, tone, text }, ...this.#passing].slice(0, MOST_PASSING);
    this.#sorted = undefined;
    return key;
  }

  /**
   * Returns the entry for the next steps. A change of the cluster has one entry until everything has recovered. Later
   * steps of services have one entry until there are none for a while.
   */
  #recovering(epoch: bigint | undefined, at: Date): Recovering {
    const open = this.#open;
    if (open && (open.epoch === undefined || open.epoch === epoch)) {
      if (!open.isOver || (open.isQuiet && at.getTime() - open.last.getTime() < QUIET_MS)) return open;
    }
    const key = this.#next("recovery");
    if (this.#recoveries.push(key) > MOST_PASSING) this.#kept.delete(this.#recoveries.shift() ?? "");
    return { key, epoch, isOver: false, isQuiet: open !== undefined && open.epoch === epoch, last: at };
  }

  #hearGrant(epoch: bigint, view: string, holder: string, at: Date): void {
    this.#epochs.set(epoch, view);
    const recoveryMs = this.#recovered.get(epoch);
    this.#hearChange(view, { granted: at, ...(recoveryMs !== undefined && { recoveryMs }) });
    const facts = [
      ["view", view],
      ["primary", holder],
    ] as const;
    const text = `quorum granted, epoch ${epoch}`;
    this.#keep({ key: `epoch ${epoch}`, at, topic: "quorum", tone: "good", text, facts });
  }

  /** Adds facts about a view. It becomes an entry when its time is known. */
  #hearChange(id: string, more: ViewChange): void {
    const change = { ...this.#views.get(id), ...more };
    this.#views.set(id, change);
    if (!change.at) return;
    const text = headline(change);
    const tone = /\b(was|were) lost|did not answer/.test(text) ? "bad" : "plain";
    this.#keep({ key: `view ${id}`, at: change.at, topic: "view", tone, text, change });
  }

  #keep(entry: Entry): void {
    this.#kept.set(entry.key, entry);
    this.#sorted = undefined;
  }

  #next(what: string): string {
    this.#number += 1;
    return `${what} ${this.#number}`;
  }
}

/** A short text about a recovery: its failures and its result or progress. */
function recoveryText(
  steps: readonly Step[],
  recovery: v1.Recovery | undefined,
): { readonly text: string; readonly tone: Tone } {
  const isOver = recovery?.stage === RecoveryStage.RECOVERED;
  const failed = steps.find(({ tone }) => tone === "bad");
  const asked = steps.find(({ tone }) => tone === "busy");
  const end = isOver ? steps.findLast(({ tone }) => tone === "good") : undefined;
  const main = failed ?? asked ?? end ?? (recovery && !isOver ? { text: "recovery under way" } : steps.at(-1));
  const text = end && main !== end ? `${main?.text}; ${end.text}` : (main?.text ?? "");
  return { text, tone: failed ? "bad" : end ? "good" : isOver ? "plain" : "busy" };
}

/** The account of a caller, or its credential if it has no account. */
function callerName({ account, credential }: v1.Caller): string {
  return account === "anonymous" && credential ? credential.replace(/^os:/, "OS user ") : account;
}

function callerFacts({ account, credential, address, nodeName }: v1.Caller): [string, string][] {
  // Only root gets the credential and the address.
  return [
    ["account", account],
    ["credential", credential || (address ? "none" : "hidden")],
    ["from", address || "hidden"],
    ["at agent", nodeName],
  ];
}

function operatorText(kind: v1.HistoryRecord["kind"], who: string): string {
  switch (kind.case) {
    case "setting":
      return `${who} changed ${kind.value.name}: ${kind.value.value || "setting removed"}`;
    case "eviction": {
      const { nodeName, evicted, reason } = kind.value;
      return `${who} ${evicted ? "evicted" : "readmitted"} ${nodeName}${reason ? `: ${reason}` : ""}`;
    }
    case "action":
      return `${who}: ${kind.value.text || "an action whose details are hidden from you"}`;
    case "restore":
      return `${who} restored a backup of epoch ${kind.value.backupEpoch}`;
    case "forced":
      return `${who} formed a new cluster from the data of ${kind.value.nodeName}`;
    default:
      return `${who} made a change that this page does not know`;
  }
}
