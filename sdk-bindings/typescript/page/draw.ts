/**
 * Draws the page. Every change draws everything again, and unchanged elements stay as they are.
 *
 * @module
 */

import type * as v1 from "../src/v1.js";
import { ViewState } from "../src/v1.js";
import { nodeActions } from "./actions.js";
import { drawCoordination } from "./draw-coordination.js";
import { drawNodes } from "./draw-nodes.js";
import { drawServices } from "./draw-services.js";
import { drawSites } from "./draw-sites.js";
import { drawTimeline, type Shown } from "./draw-timeline.js";
import { drawValues } from "./draw-values.js";
import { badge, make, part, put, type Tone } from "./elements.js";
import type { Cluster } from "./model.js";
import { picture } from "./picture.js";
import { allIsWell, knowsProblems, problems } from "./problems.js";
import { drawAccess } from "./sign-in.js";
import { idText, zone } from "./words.js";

/** What the user has selected. */
export interface Choice extends Shown {
  /** The selected node. */
  readonly node: string | undefined;
}

/** Draws everything. */
export function draw(cluster: Cluster, choice: Choice): void {
  drawAccess(cluster.access);
  if (!cluster.access.maySee) {
    document.title = cluster.access.known?.header?.clusterId || "Quorate";
    put("cluster", document.title);
    return;
  }
  const now = new Date();
  const drawn = picture(cluster);
  const wrong = problems(cluster, drawn);
  const grave = wrong.filter(({ tone }) => tone === "bad").length;
  document.title = `${grave > 0 ? `(${grave}) ` : ""}${cluster.clusterId || "Quorate"} - ${cluster.teller || "?"}`;
  put("cluster", cluster.clusterId || "…");
  put("teller", `seen from ${cluster.teller || "…"}`);
  put("view", viewBadge(cluster));
  put("quorum", quorumBadge(cluster.quorum));
  const texts = wrong.map(({ tone, text }) => make("li", [text], { class: `sign ${tone}` }));
  if (texts.length === 0) {
    const [text, tone] = knowsProblems(cluster)
      ? [allIsWell(cluster), "good"]
      : ["Problems are not known yet", "plain"];
    texts.push(make("li", [text], { class: `sign ${tone}` }));
  }
  put("problems", make("ul", texts));
  const nodes = part("nodes");
  put(
    "nodes",
    ...drawNodes(drawn, nodes.clientWidth, choice.node, choice.node ? nodeActions(cluster, choice.node) : []),
  );
  drawServices(cluster.services, cluster.access, now);
  drawCoordination(cluster);
  drawValues(cluster.values);
  drawSites(cluster.sites, now);
  put("zone", zone(now));
  put("timeline", ...drawTimeline(cluster.timeline, choice));
}

/** Shows how long the agent has not responded, or removes this text. */
export function drawSilence(teller: string, seconds: number | undefined): void {
  const warning = part("silence");
  warning.hidden = seconds === undefined;
  const text = `No answer from ${teller || "the agent"} for ${seconds ?? 0} s. This page shows the last known state, and goes on by itself when the agent answers.`;
  if (seconds !== undefined) warning.textContent = text;
  document.body.classList.toggle("silent", seconds !== undefined);
}

const STATE: Readonly<Record<number, string>> = {
  [ViewState.FORMING]: "forming",
  [ViewState.TRANSITION]: "in transition",
  [ViewState.INSTALLED]: "installed",
  [ViewState.STABLE]: "stable",
};

function viewBadge({ nodes, view, state }: Cluster): Node {
  if (nodes.size === 0) return badge("view unknown", "plain");
  return badge(`view ${idText(view?.id)}, ${STATE[state] ?? "unknown"}`, stateTone(state));
}

function stateTone(state: ViewState): Tone {
  return state === ViewState.STABLE ? "good" : state === ViewState.FORMING ? "bad" : "busy";
}

function quorumBadge(quorum: v1.Quorum | undefined): Node {
  if (!quorum) return badge("quorum unknown", "plain");
  return quorum.granted ? badge(`quorum, epoch ${quorum.epoch}`, "good") : badge("no quorum", "bad");
}
