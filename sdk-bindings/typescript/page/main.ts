/**
 * The page that an agent serves: a live view of its cluster. It watches members, events and recovery through that
 * agent.
 *
 * @module
 */

import { timestampDate } from "@bufbuild/protobuf/wkt";
import { pages } from "../src/core/services.js";
import type * as v1 from "../src/v1.js";
import { Consistency, EventKind } from "../src/v1.js";
import { AccessDenied, BadKey, BarrierNotThere, Client } from "../src/web/index.js";
import { operate, type Verb } from "./actions.js";
import { Asking } from "./ask.js";
import { type Choice, draw, drawSilence } from "./draw.js";
import { part } from "./elements.js";
import { Cluster } from "./model.js";
import { restoreKey, signIn, signOut } from "./sign-in.js";
import type { Topic } from "./timeline.js";

/** Interval at which the agent sends the figures of its links. They also show that the agent responds. */
const FIGURES_MS = 1000;
/** Minimum time between two drawings. */
const PAUSE_MS = 200;
/** Time without any message after which the agent counts as not responding. */
const SILENT_MS = 3000;
/** Number of timeline entries at first, and of those that are added at a time. */
const ENTRIES = 50;
/** Maximum number of durable values that are shown. There may be a million. */
const MOST_VALUES = 100;

/** The watched kinds of events. Recovery has its own watch. */
const KINDS = [
  EventKind.VIEW,
  EventKind.TRANSITION_STARTED,
  EventKind.VIEW_STABLE,
  EventKind.QUORUM,
  EventKind.SESSION,
  EventKind.NAME,
  EventKind.BARRIER,
];

const cluster = new Cluster();
const { access } = cluster;
const accessKey = restoreKey(access);
const client = new Client({ key: accessKey });
/** The same agent, asked about the cluster of clusters. */
let above: Client | undefined;
const asking = new Asking(client, cluster, changed);
const topics = new Set<Topic>();
const choice: { -readonly [K in keyof Choice]: Choice[K] } = {
  topics,
  most: ENTRIES,
  selected: undefined,
  node: undefined,
};
let heard = Date.now();
let isWatching = true;
let drawing = false;
let drawn = 0;
let listing = false;
/** The position of the event watch. */
let cursor = "";
/** Aborted when the page is hidden. */
let looked = new AbortController();
if (document.hidden) looked.abort();

/** Schedules one drawing for all changes until then, because many nodes send new figures all the time. */
function changed(): void {
  if (drawing) return;
  drawing = true;
  setTimeout(
    () =>
      requestAnimationFrame(() => {
        drawing = false;
        drawn = Date.now();
        draw(cluster, choice);
      }),
    Math.min(Math.max(drawn + PAUSE_MS - Date.now(), 0), PAUSE_MS),
  );
}

/** Reads the account and its rights once; `keep` repeats it. Signs out if the key is no longer accepted. */
async function readCaller(): Promise<void> {
  try {
    access.known = await client.caller();
    isWatching &&= access.maySee;
    if (!isWatching) heard = Date.now();
  } catch (error) {
    if (error instanceof BadKey && access.isSignedIn) signOut({ isRefused: true });
  }
  changed();
}

async function watchMembers(signal: AbortSignal): Promise<void> {
  for await (const message of client.membership.watch({ figuresIntervalMs: FIGURES_MS, signal })) {
    heard = Date.now();
    isWatching = true;
    cluster.hearMembership(message, new Date());
    changed();
  }
}

async function watchEvents(signal: AbortSignal): Promise<void> {
  if (!cursor) {
    const known = await client.call((stubs, how) => stubs.events.listEvents({ pageSize: 1000 }, how));
    cluster.hearHistory(known.events, timeOf);
  }
  const watch = client.events.watch({ kinds: KINDS, withMissedViews: true, cursor, signal });
  try {
    for await (const message of watch) {
      const event = message.message.case === "event" ? message.message.value : undefined;
      const barrier = cluster.hearEvent(message, event ? timeOf(event) : new Date());
      if (barrier !== undefined) void lookAt(barrier);
      if (event?.kind.case === "view" || event?.kind.case === "quorum") asking.soon();
      changed();
    }
  } finally {
    cursor = signal.aborted ? watch.cursor : "";
  }
}

async function watchRecovery(signal: AbortSignal): Promise<void> {
  for await (const message of client.recovery.watch({ signal })) {
    cluster.hearRecovery(message, new Date());
    if (cluster.services.isOutdated) void listServices();
    changed();
  }
}

/** Lists the services after a change. If there is no response, the next message about recovery repeats this. */
async function listServices(): Promise<void> {
  if (listing) return;
  listing = true;
  try {
    const listed: v1.ListServicesResponse[] = [];
    const found = pages((page) => client.call((stubs, how) => stubs.recovery.listServices(page, how)));
    for await (const page of found) listed.push(page);
    cluster.services.hearDefined(...listed);
    asking.soon();
    changed();
  } catch {
    // There is no quorum, or no agent. The watch of recovery shows this.
  } finally {
    listing = false;
  }
}

/** Lists the first values once; `keep` repeats it. A watch would send all values with their bytes. */
async function listValues(signal: AbortSignal): Promise<void> {
  // The page shows the agent's own copy, also without quorum.
  const request = { consistency: Consistency.LOCAL, pathsOnly: true, pageSize: MOST_VALUES };
  try {
    cluster.values = await client.call((stubs, how) => stubs.values.listValues(request, how), { signal });
  } catch {
    if (signal.aborted) return;
    cluster.values = undefined;
  }
  changed();
}

/** Lists the sites once; `keep` repeats it. A watch would need one more connection. */
async function listSites(signal: AbortSignal): Promise<void> {
  const [, level] = await client.sites.levels();
  if (level === undefined) {
    // Only a restart of the agent changes this.
    await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    return;
  }
  above ??= new Client({ at: level, key: accessKey });
  const listed = above.sites.list().catch(() => undefined);
  cluster.sites = { level, all: await listed };
  changed();
}

/** Reads the state of a barrier after an event there. */
async function lookAt(path: string): Promise<void> {
  try {
    cluster.hearBarrier(path, await client.barriers.get(path, { latest: false }));
  } catch (error) {
    if (!(error instanceof BarrierNotThere)) return;
    cluster.hearBarrier(path, undefined);
  }
  changed();
}

function timeOf(event: v1.Event): Date {
  const time = event.kind.case === "view" ? event.kind.value.commitTime : event.observedTime;
  return time ? timestampDate(time) : new Date();
}

/**
 * Runs a watch while the page is visible. A browser has only six connections to an agent, for all its pages, so hidden
 * pages must close theirs. If all agents refuse the watch, the page shows their error, and tries again. It makes no
 * calls without the right for them, because agents record refusals.
 */
async function keep(
  watch: (signal: AbortSignal) => Promise<void>,
  isAllowed = (): boolean => access.maySee,
): Promise<void> {
  for (;;) {
    const { signal } = looked;
    if (signal.aborted) {
      await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
      continue;
    }
    try {
      if (isAllowed()) await watch(signal);
    } catch (error) {
      if (signal.aborted) continue;
      if (error instanceof AccessDenied || error instanceof BadKey) await readCaller();
      if (access.maySee) cluster.timeline.pass("view", `this page: ${error}`, new Date(), "bad");
      changed();
    }
    await new Promise((resolve) => setTimeout(resolve, SILENT_MS));
  }
}

document.addEventListener("visibilitychange", () => {
  if (document.hidden) {
    looked.abort();
    return;
  }
  looked = new AbortController();
  heard = Date.now();
});
for (const box of document.querySelectorAll<HTMLInputElement>("input[data-topic]")) {
  const choose = () => {
    const topic = box.dataset.topic as Topic;
    if (box.checked) topics.add(topic);
    else topics.delete(topic);
    draw(cluster, choice);
  };
  box.addEventListener("change", choose);
  choose();
}
document.addEventListener("click", ({ target }) => {
  const button = target instanceof Element ? target.closest("button") : null;
  if (!button) return;
  const { node, entry, verb, target: subject } = button.dataset;
  if (verb && subject) operate(client, cluster, verb as Verb, subject);
  if (button.id === "sign-in") signIn();
  if (button.id === "sign-out") signOut({ isRefused: false });
  if (node) choice.node = choice.node === node ? undefined : node;
  if (entry) choice.selected = choice.selected === entry ? undefined : entry;
  if (button.id === "older") choice.most += ENTRIES;
  draw(cluster, choice);
});
document.addEventListener("keydown", ({ key }) => {
  if (key !== "Escape" || document.querySelector("dialog")) return;
  choice.node = undefined;
  choice.selected = undefined;
  draw(cluster, choice);
});
part("timeline").addEventListener("scroll", ({ currentTarget }) => {
  const { scrollTop, scrollHeight, clientHeight } = currentTarget as HTMLElement;
  if (scrollTop + clientHeight < scrollHeight - 100 || !document.getElementById("older")) return;
  choice.most += ENTRIES;
  draw(cluster, choice);
});
new ResizeObserver(changed).observe(part("nodes"));
setInterval(() => {
  const silent = Date.now() - heard;
  // Without watches, only the polls of the account are answered.
  const limit = isWatching ? SILENT_MS : 3 * SILENT_MS;
  drawSilence(cluster.teller, silent > limit ? Math.round(silent / 1000) : undefined);
}, 500);
await readCaller();
void keep(readCaller, () => true);
void keep(watchMembers);
void keep(watchEvents);
void keep(watchRecovery);
void keep(listValues);
void keep(listSites);
void keep((signal) => asking.run(signal));
