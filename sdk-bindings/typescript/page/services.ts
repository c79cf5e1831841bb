/**
 * The state of services and of their recovery, and their changes. They come from a watch and a listing. This module
 * uses neither the page nor the network.
 *
 * @module
 */

import { durationMs } from "@bufbuild/protobuf/wkt";
import type * as v1 from "../src/v1.js";
import { InstanceState, RecoveryStage, ServiceIntent } from "../src/v1.js";
import type { Tone } from "./elements.js";
import { listing, span } from "./words.js";

/** Text while recovery has no leader. */
export const NOBODY_LEADS = "recovery has no leader: there is no quorum, or the cluster is changing";

/** The end of the name of a promoted role. Recovery lists a role as a service of its own, which has no definition. */
const ROLE = ":promoted";

/** The service that a role belongs to. Other names stay as they are. */
export function withoutRole(name: string): string {
  return name.endsWith(ROLE) ? name.slice(0, -ROLE.length) : name;
}

/** Names of the states of an instance. */
export const INSTANCE: Readonly<Record<number, readonly [string, Tone]>> = {
  [InstanceState.WAITING]: ["waiting", "busy"],
  [InstanceState.CLAIMING]: ["waiting for lock", "busy"],
  [InstanceState.STARTING]: ["starting", "busy"],
  [InstanceState.READY]: ["ready", "good"],
  [InstanceState.BACKOFF]: ["failed, starts again", "bad"],
  [InstanceState.STOPPING]: ["stopping", "busy"],
  [InstanceState.FROZEN]: ["frozen", "bad"],
  [InstanceState.FAILED]: ["failed", "bad"],
};

/** A change. */
export interface Change {
  readonly text: string;
  /** `bad` for failures, `busy` for commands of operators, `good` for the end of a recovery. */
  readonly tone: Tone;
}

/** The state of a service. */
export interface Standing {
  readonly name: string;
  readonly level: number;
  /** The definition; missing for a role, if it was removed and the service is ending, or if there is no listing yet. */
  readonly defined: v1.DefinedService | undefined;
  /** The instances, with those that are ending. */
  readonly instances: readonly v1.ServiceInstance[];
  /** The instances that no node can run. */
  readonly unplaced: readonly v1.UnplacedInstance[];
  /** Whether it does not run here because another site has its ticket, or none. */
  readonly isStandby: boolean;
  /** Required services that run nowhere. */
  readonly blockedBy: readonly string[];
  /** Number of instances that should run. */
  readonly wanted: number;
  /** Number of these instances that are ready, with the current definition. */
  readonly ready: number;
  /** The running instances with their scores, if the service has a promoted role. */
  readonly replicas: readonly v1.Replica[];
}

/** Services and their recovery, as one agent knows them. */
export class Services {
  /** The last known state of recovery. */
  recovery: v1.Recovery | undefined;
  /** Whether recovery has a leader; `undefined` before the first message. */
  isLed: boolean | undefined;
  /**
   * Since when recovery has its current stage and level, or has no leader; missing if that was before the page was
   * opened.
   */
  since: Date | undefined;
  /** The definitions of the services. */
  defined: readonly v1.DefinedService[] = [];
  /** The drained nodes, with the reasons. */
  readonly drained = new Map<string, string>();
  /** Services and nodes in maintenance. */
  maintenance: readonly v1.Maintenance[] = [];

  #heard: Date | undefined;
  #listed: bigint | undefined;

  /** Whether there are services that the listing does not have. */
  get isOutdated(): boolean {
    return this.recovery !== undefined && this.recovery.revision !== this.#listed;
  }

  /** Whether a listing of the definitions has arrived. */
  get isListed(): boolean {
    return this.#listed !== undefined;
  }

  /** How long recovery has been in its epoch, in milliseconds. */
  inEpochMs(now: Date): number {
    const then = this.recovery?.since ? durationMs(this.recovery.since) : 0;
    return then + now.getTime() - (this.#heard ?? now).getTime();
  }

  /** Handles a message of the watch. Returns the changes. */
  hear({ message }: v1.WatchRecoveryResponse, at: Date): Change[] {
    if (message.case === "recovery") return this.#hearRecovery(message.value, at);
    if (message.case !== "noRecovery") return [];
    if (this.isLed === false) return [];
    const told = this.isLed ? [{ text: NOBODY_LEADS, tone: "plain" } as const] : [];
    this.since = this.isLed ? at : undefined;
    this.isLed = false;
    return told;
  }

  /** Handles the listing, with all its pages. It is as old as its first page, so later changes need another listing. */
  hearDefined(...pages: readonly v1.ListServicesResponse[]): void {
    this.#listed = pages[0]?.revision;
    this.defined = pages.flatMap((page) => page.services);
    this.maintenance = pages.at(-1)?.maintenance ?? [];
    this.drained.clear();
    for (const { nodeName, reason } of pages.at(-1)?.drained ?? []) this.drained.set(nodeName, reason);
  }

  /** The wanted services that require a service or run with it, directly or through others. */
  dependents(name: string): string[] {
    const found = new Set([name]);
    for (const needed of found) {
      for (const { service, intent } of this.defined) {
        const named = [...(service?.requires ?? []), service?.placement?.with ?? ""];
        if (service && named.map(withoutRole).includes(needed) && intent === ServiceIntent.RUN) found.add(service.name);
      }
    }
    return [...found].slice(1);
  }

  /** The state of all services and their promoted roles, by level and name. */
  standings(): Standing[] {
    const defined = new Map(this.defined.map((one) => [one.service?.name ?? "", one]));
    const instances = byService(this.recovery?.instances);
    const unplaced = byService(this.recovery?.unplaced);
    const blocked = byService(this.recovery?.blocked);
    const standby = new Set(this.recovery?.standby);
    const replicas = byService(this.recovery?.replicas);
    const names = new Set([defined, instances, unplaced, blocked].flatMap((known) => [...known.keys()]));
    return [...names]
      .map((name) =>
        standing(name, defined.get(name), instances.get(name) ?? [], unplaced.get(name) ?? [], blocked.get(name) ?? []),
      )
      .map((one) => ({ ...one, replicas: replicas.get(one.name) ?? [] }))
      .map((one) => (withoutRole(one.name) === one.name ? one : asRole(one, defined.get(withoutRole(one.name)))))
      .map((one) => (standby.has(one.name) ? { ...one, isStandby: true, wanted: 0 } : one))
      .sort((a, b) => a.level - b.level || a.name.localeCompare(b.name));
  }

  #hearRecovery(now: v1.Recovery, at: Date): Change[] {
    const before = this.recovery;
    const isSame = this.isLed === true && before !== undefined && isAsFar(before, now);
    if (!isSame) this.since = this.isLed === undefined ? undefined : at;
    [this.recovery, this.isLed, this.#heard] = [now, true, at];
    return before ? changes(before, now, isSame) : [];
  }
}

/** Whether a service runs as it should. */
export function runs({ wanted, ready, unplaced, blockedBy }: Standing): boolean {
  return wanted > 0 && ready >= wanted && unplaced.length === 0 && blockedBy.length === 0;
}

/** The state of a service in one word. */
export function stateOf(standing: Standing): string {
  const { defined, instances, unplaced, blockedBy, ready } = standing;
  const any = (...states: InstanceState[]) => instances.some(({ state }) => states.includes(state));
  if (defined ? defined.intent !== ServiceIntent.RUN : standing.wanted === 0) {
    if (instances.length > 0) return "stopping";
    return defined?.intent === ServiceIntent.DISABLED ? "disabled" : "stopped";
  }
  if (standing.isStandby) return instances.length > 0 ? "stopping" : "standby";
  if (blockedBy.length > 0) return "blocked";
  if (runs(standing)) return "ready";
  if (any(InstanceState.FROZEN)) return "frozen";
  if (ready > 0 && (unplaced.length > 0 || any(InstanceState.FAILED))) return "degraded";
  if (any(InstanceState.STARTING, InstanceState.BACKOFF, InstanceState.CLAIMING)) return "starting";
  if (any(InstanceState.FAILED)) return "failed";
  return unplaced.length > 0 ? "unplaced" : "waiting";
}

/** A short text about the stage of recovery. */
export function stageText({ stage, level }: v1.Recovery): string {
  return stage === RecoveryStage.LEVEL ? `level ${level}` : (STAGE[stage] ?? `stage ${stage}`);
}

/** A short text about something that recovery waits for. */
export function waitText({ what, nodeName, reason }: v1.RecoveryWait): string {
  return `${what ? `${what} on ` : ""}${nodeName}: ${reason}`;
}

/** The role and the score of an instance. */
export function replicaText({ nodeName, promoted, score, outOfSync }: v1.Replica): string {
  const role = promoted ? "promoted" : outOfSync ? "out of sync" : "unpromoted";
  return `${nodeName}: ${role}, ${score === undefined ? "no score" : `score ${score}`}`;
}

/** What keeps the replicas of a primary from taking over; `undefined` if they can. */
export function replicationProblem({ name, defined, replicas }: Standing): string | undefined {
  const others = replicas.filter(({ promoted }) => !promoted);
  if (others.length === 0 || replicas.length - others.length !== 1) return undefined;
  const nodes = (found: readonly v1.Replica[]) => listing(found.map(({ nodeName }) => nodeName));
  const { score: command = [], minReady = 0 } = defined?.service?.promoted ?? {};
  const unfit = others.filter(({ score }) => command.length > 0 && (score === undefined || score < 0n));
  if (unfit.length > 0 && others.length - unfit.length < Math.max(minReady, 1)) {
    return `Service ${name} cannot fail over: no usable score comes from ${nodes(unfit)}`;
  }
  if (others.every(({ outOfSync }) => outOfSync)) return `Service ${name} cannot fail over: no replica is in sync`;
  const stalled = others.filter((replica) => replica.stalled);
  return stalled.length > 0 ? `Service ${name} does not replicate to ${nodes(stalled)}` : undefined;
}

/** Why no node can run an instance. */
export function obstaclesText({ obstacles }: v1.UnplacedInstance): string {
  return obstacles.map(({ nodeName, reason }) => `${nodeName}: ${reason}`).join("; ") || "there is no node";
}

const STAGE: Readonly<Record<number, string>> = {
  [RecoveryStage.PREPARE]: "prepare",
  [RecoveryStage.RESUME]: "resume",
  [RecoveryStage.RECOVERED]: "recovered",
};
/** States that appear in the timeline. */
const TOLD: Readonly<Record<number, Change>> = {
  [InstanceState.STARTING]: { text: "starting", tone: "plain" },
  [InstanceState.READY]: { text: "ready", tone: "plain" },
  [InstanceState.BACKOFF]: { text: "failed, and is started again", tone: "bad" },
  [InstanceState.FROZEN]: { text: "frozen", tone: "bad" },
  [InstanceState.FAILED]: { text: "failed too often", tone: "bad" },
};

function byService<T extends { readonly service: string }>(all: readonly T[] = []): Map<string, T[]> {
  const found = new Map<string, T[]>();
  for (const one of all) {
    const others = found.get(one.service);
    if (others) others.push(one);
    else found.set(one.service, [one]);
  }
  return found;
}

function standing(
  name: string,
  defined: v1.DefinedService | undefined,
  instances: readonly v1.ServiceInstance[],
  unplaced: readonly v1.UnplacedInstance[],
  blocked: readonly v1.BlockedService[],
): Standing {
  const placed = instances.filter(({ wanted }) => wanted);
  const isPresent = ({ version }: v1.ServiceInstance) => defined === undefined || version === defined.version;
  return {
    name,
    level: defined?.level ?? instances[0]?.level ?? 0,
    defined,
    instances,
    unplaced,
    blockedBy: blocked.map(({ requires }) => requires),
    isStandby: false,
    replicas: [],
    wanted: wantedOf(defined, placed.length),
    ready: placed.filter((one) => one.state === InstanceState.READY && isPresent(one)).length,
  };
}

/** Completes the state of a role with the definition of its service. */
function asRole(role: Standing, owner: v1.DefinedService | undefined): Standing {
  const promoted = owner?.service?.promoted;
  if (!owner || !promoted) return role;
  const wanted = owner.intent === ServiceIntent.RUN ? Math.max(promoted.count, 1) : 0;
  return { ...role, wanted, level: Math.max(role.level, owner.level + 1) };
}

/** Number of instances that should run; without a definition, those that do run. */
function wantedOf(defined: v1.DefinedService | undefined, placed: number): number {
  if (!defined) return placed;
  if (defined.intent !== ServiceIntent.RUN) return 0;
  const count = defined.service?.placement?.count;
  if (count?.case === "everyMember") return placed;
  return count?.case === "instances" ? count.value : 1;
}

function isAsFar(before: v1.Recovery, now: v1.Recovery): boolean {
  return before.epoch === now.epoch && before.stage === now.stage && before.level === now.level;
}

function changes(before: v1.Recovery, now: v1.Recovery, isSame: boolean): Change[] {
  const told: Change[] = [];
  if (before.epoch !== now.epoch) {
    told.push({
      text: `epoch ${now.epoch}: ${now.leader} leads the recovery of ${now.nodes.length} members`,
      tone: "plain",
    });
  }
  told.push(...drainChanges(before, now), ...instanceChanges(before, now));
  if (!isSame) told.push(stageChange(before, now));
  return told;
}

function drainChanges(before: v1.Recovery, now: v1.Recovery): Change[] {
  const was = new Map(before.nodes.map(({ nodeName, drained }) => [nodeName, drained]));
  return now.nodes
    .filter(({ nodeName, drained }) => (was.get(nodeName) ?? drained) !== drained)
    .map(({ nodeName, drained, reason }) => ({
      text: drained ? `${nodeName} is drained: ${reason}` : `${nodeName} is no longer drained`,
      tone: "busy",
    }));
}

function instanceChanges(before: v1.Recovery, now: v1.Recovery): Change[] {
  const was = new Map(before.instances.map((one) => [placeOf(one), one.state]));
  const present = new Set(now.instances.map(placeOf));
  const told: Change[] = [];
  for (const one of now.instances) {
    const how = TOLD[one.state];
    if (!how || was.get(placeOf(one)) === one.state) continue;
    const reason = one.reason ? ` (${one.reason})` : "";
    told.push({ text: `${placeOf(one)}: ${how.text}${reason}`, tone: how.tone });
  }
  for (const place of was.keys()) if (!present.has(place)) told.push({ text: `${place}: gone`, tone: "plain" });
  const nowhere = new Set(before.unplaced.map(labelOf));
  for (const one of now.unplaced) {
    if (!nowhere.has(labelOf(one))) {
      told.push({ text: `${labelOf(one)} can run nowhere: ${obstaclesText(one)}`, tone: "bad" });
    }
  }
  return told;
}

function stageChange(before: v1.Recovery, now: v1.Recovery): Change {
  if (now.stage !== RecoveryStage.RECOVERED) return { text: `recovery: ${stageText(now)}`, tone: "plain" };
  const isFirst = before.epoch !== now.epoch || before.took === undefined;
  const took = isFirst && now.took ? ` after ${span(durationMs(now.took))}` : "";
  return { text: `recovery finished${took}`, tone: "good" };
}

function labelOf({ service, instance }: { readonly service: string; readonly instance: number }): string {
  return `${service}/${instance}`;
}

function placeOf(one: v1.ServiceInstance): string {
  return `${labelOf(one)} on ${one.nodeName}`;
}
