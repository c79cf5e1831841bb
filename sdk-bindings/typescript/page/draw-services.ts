/**
 * Draws the progress of recovery, the services by level with their instances, and the participants.
 *
 * @module
 */

import { durationMs } from "@bufbuild/protobuf/wkt";
import type * as v1 from "../src/v1.js";
import { InstanceState, Phase, RecoveryStage } from "../src/v1.js";
import type { Access } from "./access.js";
import { serviceActions } from "./actions.js";
import {
  badge,
  type Cell,
  type Child,
  cell,
  facts,
  head,
  MOST_ROWS,
  make,
  part,
  put,
  type Tone,
  table,
} from "./elements.js";
import {
  INSTANCE,
  NOBODY_LEADS,
  obstaclesText,
  replicaText,
  runs,
  type Services,
  type Standing,
  stageText,
  stateOf,
  waitText,
  withoutRole,
} from "./services.js";
import { age, byName, emptyText, listing, span, UNKNOWN } from "./words.js";

/** Text while recovery has no leader. */
const PAST = "What is shown of services and programs was so before.";
/** Maximum number of badges for instances without problems. */
const MOST_INSTANCES = 12;
/** Maximum number of named obstacles. */
const MOST_WAITS = 12;

/** Draws recovery, services and participants. */
export function drawServices(services: Services, access: Access, now: Date): void {
  const standings = services.standings();
  put("stage", stageBadge(services));
  put("recovery", recovery(services, standings, now));
  put("services", tree(services, standings, access));
  put("programs", programs(services.recovery));
  for (const id of ["services", "programs"]) part(id).classList.toggle("past", services.isLed === false);
}

const SERVICE: Readonly<Record<string, Tone>> = {
  ready: "good",
  starting: "busy",
  waiting: "busy",
  stopping: "busy",
  standby: "plain",
  stopped: "plain",
  disabled: "plain",
};
const PHASE: Readonly<Record<number, string>> = {
  [Phase.PREPARE]: "prepare",
  [Phase.RECOVER]: "recover",
  [Phase.RESUME]: "resume",
};

function stageBadge({ recovery, isLed }: Services): Child {
  if (isLed === false) return badge("recovery has no leader", "bad");
  if (!recovery) return badge("recovery unknown", "plain");
  const isOver = recovery.stage === RecoveryStage.RECOVERED;
  return badge(isOver ? "recovered" : `recovery: ${stageText(recovery)}`, isOver ? "good" : "busy");
}

function recovery(services: Services, standings: readonly Standing[], now: Date): Node {
  const { recovery, isLed, since, drained } = services;
  const lasts = since ? `, for ${age(now.getTime() - since.getTime())}` : "";
  if (isLed === false) {
    const nobody = make("p", [`${NOBODY_LEADS}${lasts}`], { class: "bad" });
    return make("div", recovery ? [nobody, make("p", [PAST])] : [nobody]);
  }
  if (!recovery) return make("p", [UNKNOWN]);
  const took = recovery.took ? `recovered after ${span(durationMs(recovery.took))}` : "not recovered yet";
  const rows: [string, Cell][] = [
    ["stage", [steps(recovery, standings), lasts && make("small", [lasts.slice(2)])]],
    ["epoch", `${recovery.epoch}, led by ${recovery.leader || "?"}, for ${age(services.inEpochMs(now))}; ${took}`],
    ["definitions", `revision ${recovery.revision}`],
  ];
  if (recovery.waits.length > 0) rows.push(["waits for", list(recovery.waits.map(waitText), MOST_WAITS)]);
  const nodes = [...drained].sort().map(([name, reason]) => `${name}: ${reason}`);
  if (nodes.length > 0) rows.push(["drained", list(nodes, MOST_ROWS)]);
  return facts(rows);
}

/** The stages in their order, with the current one marked. */
function steps({ stage, level, nodes }: v1.Recovery, standings: readonly Standing[]): Node {
  const programs = nodes.flatMap(({ participants }) => participants);
  const levels = [...standings, ...programs].map((one) => one.level);
  const highest = Math.max(level, ...levels);
  const isAtLevel = stage === RecoveryStage.LEVEL;
  const range = highest > 0 ? `levels 0 to ${highest}` : "level 0";
  const stages: [RecoveryStage, string][] = [
    [RecoveryStage.PREPARE, "prepare"],
    [RecoveryStage.LEVEL, isAtLevel && highest > 0 ? `level ${level} (0 to ${highest})` : range],
    [RecoveryStage.RESUME, "resume"],
    [RecoveryStage.RECOVERED, "recovered"],
  ];
  const shown = stages.map(([step, text]) => {
    if (step !== stage) return make("li", [badge(text, step < stage ? "good" : "plain")]);
    const tone = stage === RecoveryStage.RECOVERED ? "good" : "busy";
    return make("li", [badge(text, tone)], { "aria-current": "step" });
  });
  return make("ol", shown, { class: "steps" });
}

function tree({ recovery, isLed, isListed }: Services, standings: readonly Standing[], access: Access): Node {
  if (standings.length === 0) return make("p", [emptyText(isListed, "No service is defined.")]);
  const kept = standings.length > MOST_ROWS ? foremost(standings) : standings;
  const levels = [...new Set(kept.map(({ level }) => level))];
  const bodies = levels.map((level) => {
    const services = kept.filter((one) => one.level === level).map((one) => row(one, serviceActions(access, one)));
    return make("tbody", [levelRow(level, isLed ? recovery : undefined), ...services]);
  });
  const shown = make("table", [head(["service", "state", "instances"]), ...bodies], { class: "stacks" });
  const left = standings.length - kept.length;
  return left > 0 ? make("div", [shown, make("p", [`and ${left} more`])]) : shown;
}

/** The services to show. Those with problems come first. */
function foremost(standings: readonly Standing[]): Standing[] {
  const kept = new Set([...standings].sort((a, b) => Number(runs(a)) - Number(runs(b))).slice(0, MOST_ROWS));
  return standings.filter((one) => kept.has(one));
}

function levelRow(level: number, recovery: v1.Recovery | undefined): Node {
  const isHere = recovery?.stage === RecoveryStage.LEVEL && recovery.level === level;
  const words = [`level ${level} `, ...(isHere ? [badge("under way", "busy")] : [])];
  const named = make("th", words, { scope: "rowgroup", colspan: "3" });
  return make("tr", [named], isHere ? { class: "level", "aria-current": "step" } : { class: "level" });
}

function row(standing: Standing, actions: readonly Node[]): Node {
  const { name, defined, wanted, ready } = standing;
  const state = stateOf(standing);
  const owner = withoutRole(name);
  const kind = owner === name ? KIND[defined?.service?.kind.case ?? ""] : `promoted role of ${owner}`;
  const about = [defined?.service?.description, kind].filter(Boolean).join(" - ");
  const items = [...notes(standing), ...instances(standing), ...scores(standing)];
  const count = wanted > 1 || ready > 1 ? ` ${ready} of ${wanted} ready` : "";
  return make("tr", [
    make("th", [name, ...(about ? [make("small", [about])] : [])], { scope: "row" }),
    cell([badge(state, SERVICE[state] ?? "bad"), ...(count ? [make("small", [count])] : [])]),
    cell([...actions, items.length > 0 ? make("ul", items, { class: "instances" }) : ""]),
  ]);
}

const KIND: Readonly<Record<string, string>> = { task: "task", systemd: "unit of systemd", ocf: "OCF resource agent" };

/** What keeps the whole service from running. */
function notes({ defined, blockedBy, instances, unplaced, wanted, isStandby }: Standing): Node[] {
  const texts = blockedBy.map((other) => `requires ${other}, which does not run`);
  if (isStandby) texts.push(`ticket ${defined?.service?.ticket}: another site has it, or none`);
  if (defined?.reason) texts.push(defined.reason);
  if (wanted > 0 && instances.length + unplaced.length + blockedBy.length === 0) texts.push("runs nowhere yet");
  return texts.map((text) => make("li", [text], { class: "note" }));
}

function instances({ instances, unplaced, defined }: Standing): Node[] {
  const isNumbered = [...instances, ...unplaced].some(({ instance }) => instance > 0);
  const isWell = (one: v1.ServiceInstance) => one.state === InstanceState.READY && remarks(one, defined).length === 0;
  const well = instances.filter(isWell).map(({ nodeName }) => nodeName);
  const isLong = well.length > MOST_INSTANCES;
  const many = isLong ? [instance(badge(`on ${listing(well.sort(byName))}, ready`, "good"), [])] : [];
  const shown = isLong ? instances.filter((one) => !isWell(one)) : instances;
  const placed = shown.map((one) => {
    const [state, tone] = INSTANCE[one.state] ?? ["unknown", "plain"];
    const number = isNumbered ? `${one.instance} ` : "";
    return instance(badge(`${number}on ${one.nodeName}, ${state}`, tone), remarks(one, defined));
  });
  // Instances with the same obstacle are shown together.
  const nowhere = new Map<string, number[]>();
  for (const one of unplaced) {
    const why = obstaclesText(one);
    nowhere.set(why, [...(nowhere.get(why) ?? []), one.instance]);
  }
  const named = [...nowhere].map(([why, numbers]) =>
    instance(badge(`${isNumbered ? `${numbers.join(", ")} ` : ""}nowhere`, "bad"), [why]),
  );
  return [...many, ...placed, ...named];
}

/** The roles and scores of the instances. The promoted ones come first. */
function scores({ replicas }: Standing): Node[] {
  const texts = [...replicas].sort((a, b) => Number(b.promoted) - Number(a.promoted)).map(replicaText);
  const shown = texts.slice(0, MOST_INSTANCES);
  if (texts.length > shown.length) shown.push(`and ${texts.length - shown.length} more`);
  return shown.map((text) => make("li", [text], { class: "note" }));
}

/** An instance with remarks has its own line. */
function instance(shown: HTMLElement, remarks: readonly string[]): Node {
  return remarks.length === 0 ? make("li", [shown]) : make("li", [shown, remarks.join(", ")], { class: "note" });
}

function remarks(one: v1.ServiceInstance, defined: v1.DefinedService | undefined): string[] {
  const isEarlier = one.state === InstanceState.READY && defined !== undefined && one.version !== defined.version;
  return [
    ...(one.wanted || one.state === InstanceState.FAILED ? [] : ["should not run here"]),
    ...(one.wanted && isEarlier ? ["is of an earlier definition"] : []),
    ...(one.tries > 0 ? [`started again ${one.tries === 1 ? "once" : `${one.tries} times`}`] : []),
    ...(one.reason ? [one.reason] : []),
  ];
}

function programs(recovery: v1.Recovery | undefined): Node {
  const rows = (recovery?.nodes ?? []).flatMap(({ nodeName, participants }) =>
    participants.map((one) => [one.name, nodeName, String(one.level), badge(...progress(one))]),
  );
  return table(
    ["program", "node", "level", "phase"],
    rows,
    emptyText(recovery !== undefined, "No program takes part."),
  );
}

function progress({ phase, done, isolated }: v1.ParticipantStatus): [string, Tone] {
  const word = PHASE[phase] ?? `phase ${phase}`;
  if (isolated) return [`${word}: late, nobody waits for it`, "bad"];
  return done ? [`${word}: done`, "good"] : [`${word}: under way`, "busy"];
}

/** A list of texts, with the number of those that are left out. */
function list(texts: readonly string[], most: number): Node {
  const shown = texts.slice(0, most);
  if (texts.length > most) shown.push(`and ${texts.length - most} more`);
  return make(
    "ul",
    shown.map((text) => make("li", [text])),
  );
}
