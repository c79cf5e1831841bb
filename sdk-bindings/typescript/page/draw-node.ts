/**
 * Draws the details of the selected node.
 *
 * @module
 */

import { durationMs } from "@bufbuild/protobuf/wkt";
import type * as v1 from "../src/v1.js";
import { ChannelState } from "../src/v1.js";
import { badge, type Cell, facts, make, table } from "./elements.js";
import type { PicturedNode } from "./picture.js";
import { age, idText } from "./words.js";

/** The state of a node, its connections and its services. */
export function nodeDetails(
  { name, tone, state, why, roles, running, node, isSelf }: PicturedNode,
  knowsRunning: boolean,
  actions: readonly Node[],
): HTMLElement {
  const rows: [string, Cell][] = [["state", [badge(state, tone), why]]];
  if (roles.length > 0) rows.push(["roles", roles.join(", ")]);
  if (node?.viewId) rows.push(["last view", idText(node.viewId)]);
  const addresses = node?.addresses.map(({ network, address }) => `${network} ${address}`) ?? [];
  if (addresses.length > 0) rows.push(["addresses", addresses.join(", ")]);
  const instances = running.map((one) => [one.name, badge(one.state, one.tone), one.reason]);
  return make(
    "div",
    [
      make("h3", [name]),
      ...actions,
      facts(rows),
      ...(isSelf ? [] : [channels(node)]),
      table(
        ["service", "state", "note"],
        instances,
        knowsRunning ? "No service runs on this node." : "Its services are not known yet.",
      ),
    ],
    { class: "details", "data-key": "details", role: "region", "aria-label": `Details of ${name}` },
  );
}

function channels(node: v1.Node | undefined): Node {
  const rows = (node?.link?.channels ?? []).map((one) => [
    one.relayedBy ? `through ${one.relayedBy}` : one.network,
    badge(...stateOf(one)),
    one.state === ChannelState.UP && one.roundTripTime ? `${durationMs(one.roundTripTime).toFixed(1)} ms` : "",
    `${(one.loss * 100).toFixed(0)} %`,
    one.lastFailure ? `${one.lastFailure}${one.failures > 1 ? ` (${one.failures} times lately)` : ""}` : "",
  ]);
  return table(["network", "connection", "round trip", "loss", "last failure"], rows, "There is no connection.");
}

function stateOf({ state, trusted, hold, relayedBy }: v1.Channel): ["up" | "down" | string, "good" | "busy" | "bad"] {
  if (state !== ChannelState.UP) return ["down", "bad"];
  if (trusted) return ["up", "good"];
  if (relayedBy) return ["up, relayed", "busy"];
  return [hold ? `up, stable in ${age(durationMs(hold))}` : "up, unstable", "busy"];
}
