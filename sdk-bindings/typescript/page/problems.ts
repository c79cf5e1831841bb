/**
 * The problems of the cluster, the worst first. They are at the top of the page.
 *
 * @module
 */

import type * as v1 from "../src/v1.js";
import { FenceStage, RecoveryStage, ViewState } from "../src/v1.js";
import type { Tone } from "./elements.js";
import type { Cluster } from "./model.js";
import type { Picture, PicturedNode } from "./picture.js";
import {
  obstaclesText,
  replicationProblem,
  runs,
  type Standing,
  stageText,
  stateOf,
  waitText,
  withoutRole,
} from "./services.js";
import { byName, count, listing } from "./words.js";

/** A problem. */
export interface Problem {
  readonly tone: Tone;
  readonly text: string;
}

/** Maximum number of services and nodes that are named. */
const MOST_NAMED = 5;

/** The problems, the worst first, followed by decisions of operators that keep something from running. */
export function problems(cluster: Cluster, picture: Picture): Problem[] {
  const found = [...quorum(cluster), ...nodes(picture.nodes), ...networks(picture), ...services(cluster)];
  const rank = ({ tone }: Problem) => ["bad", "busy", "plain"].indexOf(tone);
  return found.sort((a, b) => rank(a) - rank(b));
}

/** Whether all has arrived that {@link problems} needs, so that an empty list means that there are none. */
export function knowsProblems({ view, quorum, outlook, services }: Cluster): boolean {
  return Boolean(view && quorum && outlook) && services.recovery !== undefined && services.isListed;
}

/** The text if there are no problems. */
export function allIsWell({ members, outlook, services }: Cluster): string {
  const defined = services.standings().filter(({ name, wanted }) => wanted > 0 && withoutRole(name) === name).length;
  return [
    `No problems: ${count(members.size, "member")}`,
    ...(outlook
      ? [outlook.spare > 0 ? `quorum survives the loss of ${count(outlook.spare, "voter")}` : "quorum needs all voters"]
      : []),
    ...(defined > 0 ? [defined === 1 ? "the service runs" : `all ${defined} services run`] : []),
  ].join("; ");
}

function quorum({ state, quorum, voters, outlook, teller, view, nodes }: Cluster): Problem[] {
  // Another watch may name the agent before the membership has arrived.
  if (nodes.size === 0) return [];
  if (!view) return [{ tone: "bad", text: `${teller} has not joined a cluster yet: it looks for other nodes` }];
  const found: Problem[] = [];
  const missing = voters.filter(({ present }) => !present).map(({ nodeName }) => nodeName);
  const isMissing = missing.length > 0 && `${missing.length} of ${voters.length} voters missing: ${listing(missing)}`;
  if (state === ViewState.TRANSITION) {
    found.push({ tone: "busy", text: "The members are changing views: no quorum until they agree" });
  } else if (quorum && !quorum.granted) {
    found.push({ tone: "bad", text: `No quorum at ${teller}: ${isMissing || quorum.text}` });
  } else if (isMissing) {
    found.push({ tone: "bad", text: `${isMissing}${outlook ? `; ${spareText(outlook)}` : ""}` });
  }
  return found;
}

function nodes(all: readonly PicturedNode[]): Problem[] {
  const wrong = all.filter(({ tone, isSelf, state }) => tone === "bad" && !isSelf && state !== "member, no quorum");
  const waiting = all.filter(({ tone, isMember }) => tone === "busy" && !isMember);
  const late = all.filter(({ node }) => node?.selfDistrust).map(({ name }) => name);
  return [
    ...(wrong.length > MOST_NAMED
      ? [
          {
            tone: "bad",
            text: `${wrong.length} nodes unreachable: ${listing(wrong.map(({ name }) => name))}`,
          } as const,
        ]
      : wrong.map(
          ({ name, state, why }) => ({ tone: "bad", text: `${name}: ${state}${why ? ` ${why}` : ""}` }) as const,
        )),
    ...waiting.map(({ name, state }) => ({ tone: "busy", text: `${name}: ${state}` }) as const),
    ...(late.length > 0 ? [{ tone: "busy", text: `Overloaded, timers run late: ${listing(late)}` } as const] : []),
  ];
}

/** Networks that are down between nodes that reach each other over another network. */
function networks({ networks, nodes }: Picture): Problem[] {
  const self = nodes.find(({ isSelf }) => isSelf)?.name ?? "this agent";
  const others = nodes.filter(
    ({ isSelf, connections }) => !isSelf && connections.some(({ state }) => state !== "down"),
  );
  const found: Problem[] = [];
  for (const network of networks) {
    const cut = others.filter(({ connections }) =>
      connections.some((one) => one.network === network && one.state === "down"),
    );
    if (cut.length === 0) continue;
    const isAll = cut.length === others.length && cut.length > 1;
    const names = isAll ? "any other node" : listing(cut.map(({ name }) => name));
    const why = cut[0]?.connections.find((one) => one.network === network)?.text;
    found.push({ tone: "bad", text: `Network ${network}: no connection from ${self} to ${names} (${why})` });
  }
  return found;
}

/** Nodes that wait for a proof, faults of fence devices, failed stops, and storage without fencing. */
function fencing({ fencing: all, failedStops, warnings }: v1.Recovery): Problem[] {
  const found: Problem[] = [];
  for (const { nodeName, stage, reason, instances } of all) {
    const waiting = instances.length > 0 ? `; it may still run ${listing(instances)}` : "";
    if (stage === FenceStage.PENDING) found.push({ tone: "busy", text: `Fencing of ${nodeName}: ${reason}${waiting}` });
    if (stage === FenceStage.BLOCKED) found.push({ tone: "bad", text: `${nodeName} is unfenced: ${reason}${waiting}` });
  }
  for (const { service, nodeName, reason } of failedStops) {
    found.push({ tone: "bad", text: `${service} fails to stop on ${nodeName}: ${reason}` });
  }
  for (const node of all) {
    if (node.problems[0]) found.push({ tone: "bad", text: `Fencing of ${node.nodeName}: ${node.problems[0]}` });
  }
  return [...found, ...warnings.map((text) => ({ tone: "plain", text }) as const)].slice(0, 2 * MOST_NAMED);
}

function services({ services }: Cluster): Problem[] {
  const { recovery, isLed, drained, maintenance } = services;
  const found: Problem[] = [];
  if (isLed !== false) {
    if (recovery) found.push(...fencing(recovery));
    const standings = services.standings();
    const wrong = standings.filter((one) => (one.wanted > 0 || one.unplaced.length > 0) && !runs(one));
    found.push(...wrong.slice(0, MOST_NAMED).map(service));
    if (wrong.length > MOST_NAMED) {
      found.push({ tone: "bad", text: `${count(wrong.length - MOST_NAMED, "more service")} not running as defined` });
    }
    const risks = standings.flatMap((one) => replicationProblem(one) ?? []);
    found.push(...risks.slice(0, MOST_NAMED).map((text) => ({ tone: "bad", text }) as const));
    if (recovery && recovery.stage !== RecoveryStage.RECOVERED) found.push(recovering(recovery));
  }
  for (const [name, reason] of [...drained].sort(([a], [b]) => byName(a, b))) {
    found.push({ tone: "plain", text: `${name} is drained, so no service runs there${reason ? `: ${reason}` : ""}` });
  }
  for (const { nodeName, service, reason } of maintenance) {
    const what = nodeName ? `services on ${nodeName}` : service ? `service ${service}` : "all services";
    found.push({
      tone: "plain",
      text: `Maintenance of ${what}: not started, stopped or checked${reason ? `: ${reason}` : ""}`,
    });
  }
  return found;
}

function service(standing: Standing): Problem {
  const { name, blockedBy, unplaced, instances, ready } = standing;
  const state = unplaced.length > 0 && ready === 0 ? "runs nowhere" : stateOf(standing);
  const failed = instances.find(({ reason }) => reason)?.reason;
  const why = blockedBy[0] ? `it requires ${blockedBy[0]}` : unplaced[0] ? obstaclesText(unplaced[0]) : failed;
  const isBusy = ["starting", "waiting"].includes(state) && instances.every(({ tries }) => tries === 0);
  return { tone: isBusy ? "busy" : "bad", text: `Service ${name}: ${state}${why ? `, ${why}` : ""}` };
}

function recovering(recovery: v1.Recovery): Problem {
  const [first] = recovery.waits;
  return {
    tone: "busy",
    text: `Services recover: ${stageText(recovery)}${first ? `, waits for ${waitText(first)}` : ""}`,
  };
}

function spareText({ kept, spare }: v1.ExplainQuorumResponse): string {
  if (!kept) return "quorum cannot be kept";
  return spare > 0 ? `quorum survives the loss of ${count(spare, "more voter")}` : "quorum is lost if one more fails";
}
