/**
 * Draws the cluster: each network is a line, to which nodes are connected.
 *
 * @module
 */

import { nodeDetails } from "./draw-node.js";
import { badge, draw, make } from "./elements.js";
import { layout, rowsOf } from "./layout.js";
import type { Connection, Picture, PicturedNode } from "./picture.js";
import { count, listing } from "./words.js";

/** Distance between two networks, and between the lines of one node to them. */
const RAIL = 19;
const STUB = 16;
/** Maximum number of services that are named for a node. */
const MOST_SERVICES = 4;

/** Draws the nodes within a width, with details and actions of the selected one. */
export function drawNodes(
  { networks, nodes, knowsRunning }: Picture,
  width: number,
  selected: string | undefined,
  actions: readonly Node[],
): Node[] {
  if (nodes.length === 0) return [make("p", ["Waiting for the first answer of the agent."])];
  const names = nodes.map(({ name }) => name);
  const { columns, isCompact } = layout(width, names);
  const dead = networks.filter((network) => isDead(network, nodes));
  return rowsOf(nodes, columns).flatMap((row, index) => {
    const cards = row.map((node) => make("li", [card(node, knowsRunning, isCompact, node.name === selected)]));
    while (cards.length < columns) cards.push(make("li", [], { "aria-hidden": "true" }));
    const shown = make("div", [rails(networks, dead, row, columns, isCompact), make("ul", cards, { class: "cards" })], {
      class: isCompact ? "row compact" : "row",
      "data-key": `row ${index}`,
    });
    const open = row.find(({ name }) => name === selected);
    return open ? [shown, nodeDetails(open, knowsRunning, actions)] : [shown];
  });
}

/** Whether the agent reaches no node over a network. */
function isDead(network: string, nodes: readonly PicturedNode[]): boolean {
  const all = nodes.flatMap(({ connections }) => connections).filter((one) => one.network === network);
  const others = all.filter(({ state }) => state !== "own");
  return others.length > 0 && others.every(({ state }) => state === "down");
}

/** The networks above a row of nodes, with a line down to each node. */
function rails(
  networks: readonly string[],
  dead: readonly string[],
  row: readonly PicturedNode[],
  columns: number,
  isCompact: boolean,
): SVGElement {
  const height = networks.length * RAIL + 8;
  const lines = networks.flatMap((network, index) => {
    const y = String((index + 1) * RAIL - 2);
    const rail = { x1: "0", x2: `${(row.length / columns) * 100}%`, y1: y, y2: y };
    return [
      draw("line", { ...rail, class: dead.includes(network) ? "rail dead" : "rail" }),
      draw("text", { x: "1", y: String(Number(y) - 5) }, [network]),
    ];
  });
  // Each node has its own drawing, with its origin above the node, so that no width has to be known. The names of the
  // networks need space on the left.
  const middle = isCompact ? 0.68 : 0.5;
  const stubs = row.map(({ connections }, column) => {
    const marks = connections.flatMap((one, index) => {
      const x = (index - (connections.length - 1) / 2) * STUB;
      return stub(one, x, (networks.indexOf(one.network) + 1) * RAIL - 2, height);
    });
    return draw("svg", { x: `${((column + middle) / columns) * 100}%`, overflow: "visible" }, marks);
  });
  return draw("svg", { class: "rails", height: String(height), "aria-hidden": "true" }, [...lines, ...stubs]);
}

/** A line from a network down to a node. If the connection is down, the line is broken and crossed out. */
function stub({ state }: Connection, x: number, y: number, height: number): SVGElement[] {
  const [x1, cx, cy] = [String(x), String(x), String(y)];
  const line = draw("line", { x1, x2: x1, y1: cy, y2: String(height), class: `stub ${state}` });
  if (state !== "down") return [line, draw("circle", { cx, cy, r: state === "own" ? "5" : "4", class: state })];
  const cross = `M${x - 5} ${y - 5}l10 10m0 -10l-10 10`;
  return [line, draw("path", { d: cross, class: "halo" }), draw("path", { d: cross, class: "cross" })];
}

function card(node: PicturedNode, knowsRunning: boolean, isCompact: boolean, isSelected: boolean): HTMLElement {
  const { name, tone, state, why, roles, running, connections, isSelf } = node;
  const about = [name, state, why, ...roles, knowsRunning && count(running.length, "service")]
    .filter(Boolean)
    .join(", ");
  const isAway = !isSelf && connections.every((one) => one.state === "down");
  const isHurt = running.some((one) => one.tone === "bad") || connections.some((one) => one.state === "down");
  return make("button", isCompact ? short(node) : full(node), {
    type: "button",
    class: ["node", tone, isAway ? "away" : isHurt ? "hurt" : ""].join(" ").trim(),
    "data-node": name,
    "aria-expanded": String(isSelected),
    ...(isCompact && { "aria-label": about, title: about }),
  });
}

/** Short names of states, for small nodes. */
const SHORT: Readonly<Record<string, string>> = {
  unreachable: "lost",
  "never seen": "missing",
  "looking for a cluster": "searching",
  "connected, not a member yet": "joining",
  "member, no connection": "cut off",
  "member, changing views": "changing",
  "member, no quorum": "no quorum",
};

/** The short drawing of a node. */
function short({ name, tone, state, roles, connections, running }: PicturedNode): HTMLElement[] {
  const down = connections.filter((one) => one.state === "down");
  const failing = running.filter((one) => one.tone === "bad").length;
  const note =
    tone !== "good"
      ? (SHORT[state] ?? state)
      : failing > 0
        ? `${failing} failing`
        : down.length > 0
          ? `${down.map(({ network }) => network).join(", ")} down`
          : roles.join(", ") || (running.length > 0 ? count(running.length, "service") : "member");
  const isBad = tone === "bad" || failing + down.length > 0;
  return [
    make("b", [name], { class: `sign ${isBad ? "bad" : tone}` }),
    make("small", [note], isBad ? { class: "bad" } : {}),
  ];
}

function full({ name, tone, state, why, roles, connections, running, isMember }: PicturedNode): HTMLElement[] {
  const up = connections.filter((one) => one.state === "up" || one.state === "trial");
  const down = connections.filter((one) => one.state === "down");
  const shown = running.slice(0, MOST_SERVICES);
  const more = running.slice(MOST_SERVICES).map((one) => one.name);
  return [
    make("b", [name]),
    make("span", [state], { class: `sign ${tone}` }),
    ...(why ? [make("small", [why])] : []),
    ...(roles.length > 0 ? [make("small", [roles.join(", ")])] : []),
    ...(up.length > 0 ? [make("small", [up.map(({ network, text }) => `${network} ${text}`).join(", ")])] : []),
    // A node that cannot be reached at all already has a text for that.
    ...(isMember || up.length > 0 ? down : []).map(({ network, text }) =>
      make("small", [`${network} down: ${text}`], { class: "sign bad" }),
    ),
    ...shown.map((one) => badge(one.state === "ready" ? one.name : `${one.name}: ${one.state}`, one.tone)),
    ...(more.length > 0 ? [make("small", [`and ${listing(more)}`])] : []),
  ];
}
