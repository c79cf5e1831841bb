/**
 * What is drawn of each node: its state, its roles, its connections on each network, and its services. An agent knows
 * only its own connections.
 *
 * @module
 */

import { durationMs } from "@bufbuild/protobuf/wkt";
import type * as v1 from "../src/v1.js";
import { ChannelState, LinkState, NodeState, ViewState } from "../src/v1.js";
import type { Tone } from "./elements.js";
import type { Cluster } from "./model.js";
import { INSTANCE } from "./services.js";
import { byName, clock } from "./words.js";

/** The connection between the answering agent and a node over one network. */
export interface Connection {
  readonly network: string;
  /** `trial`: the connection works again, but does not count yet. `own`: this is the answering agent itself. */
  readonly state: "up" | "trial" | "down" | "own";
  /** The round-trip time, or the error. */
  readonly text: string;
}

/** An instance of a service on a node. */
export interface Running {
  readonly name: string;
  readonly tone: Tone;
  readonly state: string;
  readonly reason: string;
}

/** A node in the drawing. */
export interface PicturedNode {
  readonly name: string;
  readonly isSelf: boolean;
  readonly isMember: boolean;
  readonly tone: Tone;
  readonly state: string;
  /** Since when the node cannot be reached, and why; empty if it can be reached. */
  readonly why: string;
  readonly roles: readonly string[];
  readonly connections: readonly Connection[];
  readonly running: readonly Running[];
  /** Everything that the agent knows about the node; missing for a voter that it has not met. */
  readonly node: v1.Node | undefined;
}

/** The whole drawing. */
export interface Picture {
  readonly networks: readonly string[];
  readonly nodes: readonly PicturedNode[];
  /** Whether it is known which services run where. */
  readonly knowsRunning: boolean;
}

/** All nodes, sorted by name, so that each keeps its place. */
export function picture(cluster: Cluster): Picture {
  const networks = networksOf([...cluster.nodes.values()]);
  const running = runningOn(cluster);
  // The voters may arrive before the nodes, which always include the agent itself. They are not "never seen" then.
  const voters = cluster.nodes.size > 0 ? cluster.voters : [];
  const names = new Set([...cluster.nodes.keys(), ...voters.map(({ nodeName }) => nodeName)]);
  const nodes = [...names].sort(byName).map((name) => pictured(cluster, name, networks, running.get(name) ?? []));
  return { networks, nodes, knowsRunning: cluster.services.recovery !== undefined };
}

/** The networks in the order of the agent's configuration, followed by any others. */
function networksOf(nodes: readonly v1.Node[]): string[] {
  const own = nodes.filter(({ isSelf }) => isSelf).flatMap(({ addresses }) => addresses);
  const others = nodes.flatMap(({ link }) => link?.channels ?? []);
  return [...new Set([...own, ...others].map(({ network }) => network).filter(Boolean))];
}

function pictured(
  cluster: Cluster,
  name: string,
  networks: readonly string[],
  running: readonly Running[],
): PicturedNode {
  const node = cluster.nodes.get(name);
  const isMember = cluster.members.has(name);
  const isSelf = node?.isSelf ?? false;
  const state = stateOf(cluster, name, node, isMember);
  const isLost = state.tone === "bad" && !isSelf && node?.link?.state !== LinkState.UP;
  const since = cluster.linkedSince.get(name);
  const failure = node?.link?.channels.find(({ lastFailure }) => lastFailure)?.lastFailure;
  const why = isLost ? [since ? `since ${clock(since)}` : "", failure ?? ""].filter(Boolean).join(", ") : "";
  // A node that left or was evicted has no connections.
  const connections = node && state.tone !== "plain" ? networks.map((network) => connection(node, network)) : [];
  return { name, isSelf, isMember, ...state, why, roles: roles(cluster, name, isSelf), connections, running, node };
}

function stateOf(
  cluster: Cluster,
  name: string,
  node: v1.Node | undefined,
  isMember: boolean,
): { readonly tone: Tone; readonly state: string } {
  if (!node) return { tone: "bad", state: "never seen" };
  if (node.state === NodeState.EVICTED) return { tone: "plain", state: "evicted" };
  if (node.state === NodeState.LEAVING) {
    return isMember ? { tone: "busy", state: "leaving" } : { tone: "plain", state: "left" };
  }
  const isUp = node.isSelf || node.link?.state === LinkState.UP;
  if (!isMember) {
    if (node.isSelf) return { tone: "busy", state: "looking for a cluster" };
    if (isUp) return { tone: "busy", state: "connected, not a member yet" };
    return cluster.departed.has(name) ? { tone: "plain", state: "left" } : { tone: "bad", state: "unreachable" };
  }
  if (!isUp) return { tone: "bad", state: "member, no connection" };
  if (cluster.state === ViewState.TRANSITION) return { tone: "busy", state: "member, changing views" };
  if (!cluster.quorum) return { tone: "busy", state: "member" };
  return cluster.quorum.granted
    ? { tone: "good", state: "member, has quorum" }
    : { tone: "bad", state: "member, no quorum" };
}

function roles(cluster: Cluster, name: string, isSelf: boolean): string[] {
  const voter = cluster.voters.find(({ nodeName }) => nodeName === name);
  return [
    ...(isSelf ? ["this agent"] : []),
    ...(voter ? [voter.witness ? "witness" : "voter"] : []),
    ...(cluster.quorum?.granted && cluster.quorum.holder === name ? ["primary"] : []),
    ...(cluster.services.drained.has(name) ? ["drained"] : []),
    ...(cluster.nodes.get(name)?.selfDistrust ? ["overloaded"] : []),
  ];
}

function connection(node: v1.Node, network: string): Connection {
  if (node.isSelf) return { network, state: "own", text: "" };
  const channels = (node.link?.channels ?? []).filter((one) => one.network === network && !one.relayedBy);
  const up = channels.find(({ state }) => state === ChannelState.UP);
  if (!up) return { network, state: "down", text: channels[0]?.lastFailure || "no connection" };
  const lost = up.loss >= 0.01 ? `, ${(up.loss * 100).toFixed(0)} % lost` : "";
  const trip = up.roundTripTime ? `${durationMs(up.roundTripTime).toFixed(1)} ms${lost}` : "up";
  return up.trusted ? { network, state: "up", text: trip } : { network, state: "trial", text: `${trip}, unstable` };
}

/** The instances on each node. Those with problems come first. */
function runningOn({ services }: Cluster): Map<string, Running[]> {
  const found = new Map<string, Running[]>();
  if (services.isLed === false) return found;
  for (const one of services.recovery?.instances ?? []) {
    const [state, tone] = INSTANCE[one.state] ?? ["unknown", "plain"];
    const running = { name: one.service, tone, state, reason: one.reason };
    found.set(one.nodeName, [...(found.get(one.nodeName) ?? []), running]);
  }
  const rank = ({ tone }: Running) => (tone === "bad" ? 0 : tone === "busy" ? 1 : 2);
  for (const all of found.values()) all.sort((a, b) => rank(a) - rank(b) || byName(a.name, b.name));
  return found;
}
