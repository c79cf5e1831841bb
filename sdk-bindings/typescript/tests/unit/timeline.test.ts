import assert from "node:assert/strict";
import { test } from "node:test";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { v1 } from "quorate";
import { causes, headline, phases } from "../../page/changes.js";
import { connectionChanges } from "../../page/connections.js";
import { Cluster } from "../../page/model.js";
import type { Change } from "../../page/services.js";
import { Timeline, type Topic } from "../../page/timeline.js";

const ALL = new Set<Topic>(["view", "quorum", "recovery", "connection", "operator", "session", "name", "barrier"]);
const { CauseKind, ChannelState, RecoveryStage } = v1;
const id = { incarnation: 2n, controller: "n1" };

/** A time in seconds and milliseconds, as the schema has it. */
function time(ms: number) {
  return { seconds: BigInt(Math.floor(ms / 1000)), nanos: (ms % 1000) * 1_000_000 };
}

function lost(init: { readonly incarnation?: bigint; readonly missed?: boolean } = {}): v1.View {
  const observations = [
    { observer: "n1", network: "front", text: "silent for 1.0 s" },
    { observer: "n2", network: "", text: "it left" },
  ];
  const text = "n3 was lost: n1: silent for 1.0 s on 'front'; n2: it left";
  const found = { kind: CauseKind.LOST, nodeName: "n3", text, observations };
  const transition = { causes: [found], settleDuration: time(50), prepareDuration: time(30), attempts: 1 };
  const members = [{ nodeName: "n1" }, { nodeName: "n2" }];
  const { incarnation = id.incarnation, missed = false } = init;
  return create(v1.ViewSchema, { id: { ...id, incarnation }, members, transition, commitTime: time(5000), missed });
}

function records(...init: MessageInitShape<typeof v1.HistoryRecordSchema>[]): v1.HistoryRecord[] {
  return init.map((one) => create(v1.HistoryRecordSchema, one));
}

function recovery(epoch: bigint, stage = RecoveryStage.RECOVERED, tookMs?: number): v1.Recovery {
  return create(v1.RecoverySchema, { epoch, stage, ...(tookMs !== undefined && { took: time(tookMs) }) });
}

function texts(timeline: Timeline, topics: ReadonlySet<Topic> = ALL): string[] {
  return timeline.entries(topics).map(({ text }) => text);
}

test("a view is one entry, whoever tells of it and in whatever order", () => {
  const viewRecord = {
    number: 3n,
    time: time(5000),
    epoch: 2n,
    kind: { case: "view" as const, value: { viewId: id, memberCount: 2, causes: ["n3 was lost: n1: silent"] } },
  };
  const grant = {
    number: 4n,
    time: time(5040),
    epoch: 2n,
    kind: { case: "grant" as const, value: { viewId: id, holder: "n1" } },
  };
  const timeline = new Timeline();
  timeline.hearStable(create(v1.ViewStableSchema, { viewId: id, installDuration: time(20) }));
  assert.deepEqual(texts(timeline), [], "its time is not known yet");
  timeline.hearHistory(records(viewRecord, grant));
  timeline.hearView(lost(), new Date(5000), "n1");
  timeline.hearHistory(records(viewRecord, grant));
  timeline.hearRecovery([], new Date(7000), recovery(2n, RecoveryStage.RECOVERED, 900));
  assert.deepEqual(texts(timeline), ["quorum granted, epoch 2", "n3 was lost"]);
  const { change } = timeline.entries(new Set<Topic>(["view"]))[0] ?? {};
  assert.deepEqual(change && phases(change), [
    { name: "Agree on members", startMs: 0, ms: 50 },
    { name: "Leave the old view", startMs: 50, ms: 30 },
    { name: "Install the new view", startMs: 80, ms: 20 },
    { name: "Grant quorum", startMs: 80, ms: 40 },
    { name: "Recover services", startMs: 120, ms: 900 },
  ]);
});

test("causes say who saw what, over which network", () => {
  const seen = ["n1 saw: silent for 1.0 s, on network front", "n2 saw: it left"];
  assert.deepEqual(causes({ view: lost() }), [{ text: "n3 was lost", seen }]);
  const record = create(v1.HistoryViewSchema, { causes: ["n3 was lost: n1: silent; n2: reset", "n4 joined"] });
  assert.deepEqual(causes({ record }), [
    { text: "n3 was lost", seen: ["n1: silent", "n2: reset"] },
    { text: "n4 joined", seen: [] },
  ]);
});

test("what happened to several nodes is said once", () => {
  const of = (...causes: string[]) => headline({ record: create(v1.HistoryViewSchema, { causes, memberCount: 3 }) });
  assert.equal(of("n1 joined", "n2 joined"), "n1 and n2 joined");
  assert.equal(of("n1 was lost: n2: reset", "n3 was lost", "n4 came back"), "n1 and n3 were lost; n4 came back");
  assert.equal(of(...[1, 2, 3, 4, 5, 6].map((one) => `n${one} joined`)), "n1, n2, n3, n4 and 2 more joined");
  assert.equal(of(), "the view has 3 members");
  assert.equal(headline({ view: lost(), apart: "n2" }), "on the other side, at n2: n3 was lost");
});

test("a view of another side is told as such", () => {
  const timeline = new Timeline();
  timeline.hearView(lost({ missed: true }), new Date(5000), "n3");
  timeline.hearView(lost({ missed: true, incarnation: 1n }), new Date(4000), "n1");
  assert.deepEqual(texts(timeline), ["on the other side, at n1: n3 was lost", "n3 was lost"]);
});

test("the view of a snapshot that comes once more is listed once, and stays stable", () => {
  const cluster = new Cluster();
  const [view, at] = [lost(), new Date(5000)];
  const event = { kind: { case: "view" as const, value: view } };
  cluster.hearHistory([create(v1.EventSchema, event)], () => at);
  const snapshot = { case: "snapshot" as const, value: { view, state: v1.ViewState.STABLE } };
  for (const message of [snapshot, event.kind]) {
    cluster.hearMembership(create(v1.WatchMembershipResponseSchema, { message }), at);
  }
  cluster.hearEvent(create(v1.WatchEventsResponseSchema, { message: { case: "event", value: event } }), at);
  assert.deepEqual([texts(cluster.timeline), cluster.state], [["n3 was lost"], v1.ViewState.STABLE]);
});

test("the recovery from a change is one entry, and what services do later is another", () => {
  const timeline = new Timeline();
  const tell = (text: string, tone: Change["tone"], ms: number, now?: v1.Recovery) =>
    timeline.hearRecovery([{ text, tone }], new Date(ms), now);
  tell("nobody leads", "plain", 1000);
  tell("db is gone", "plain", 1010, recovery(2n, RecoveryStage.LEVEL));
  assert.equal(timeline.entries(ALL)[0]?.tone, "busy");
  tell("finished after 1 s", "good", 2000, recovery(2n));
  assert.deepEqual(texts(timeline), ["finished after 1 s"]);
  assert.equal(timeline.entries(ALL)[0]?.steps?.length, 3);
  tell("db failed", "bad", 3000, recovery(2n, RecoveryStage.LEVEL));
  tell("finished", "good", 4000, recovery(2n));
  tell("db failed", "bad", 5000, recovery(2n, RecoveryStage.LEVEL));
  assert.deepEqual(texts(timeline), ["db failed", "finished after 1 s"], "a service that fails again and again");
  tell("nobody leads", "plain", 6000);
  tell("finished after 2 s", "good", 7000, recovery(3n));
  assert.deepEqual(texts(timeline), ["finished after 2 s", "db failed", "finished after 1 s"]);
});

test("an action without a caller is no operator's", () => {
  const timeline = new Timeline();
  const kind = { case: "action", value: { text: "service db/0 failed on n1" } } as const;
  timeline.hearHistory(records({ number: 1n, time: time(2000), kind }));
  assert.deepEqual(texts(timeline, new Set<Topic>(["recovery"])), ["service db/0 failed on n1"]);
});

test("entries are in the order of time, and of the topics that are asked for", () => {
  const timeline = new Timeline();
  timeline.pass("name", "n holds a", new Date(3000));
  timeline.hearQuorum(create(v1.QuorumSchema, { granted: false, text: "alone" }), new Date(4000), "n1");
  const eviction = { nodeName: "n3", evicted: true, reason: "old" };
  timeline.hearHistory(records({ number: 1n, time: time(2000), kind: { case: "eviction", value: eviction } }));
  assert.deepEqual(texts(timeline), ["n1 lost quorum", "n holds a", "operator evicted n3: old"]);
  assert.deepEqual(texts(timeline, new Set<Topic>(["name"])), ["n holds a"]);
  for (let one = 0; one < 400; one++) timeline.pass("name", "n", new Date(5000));
  assert.equal(timeline.entries(ALL).length, 302, "what clients do does not fill the memory, nor drop the rest");
});

test("connections that break together are one entry", () => {
  const timeline = new Timeline();
  const node = (nodeName: string, ...up: string[]) => {
    const channels = ["front", "storage"].map((network) => {
      const isUp = up.includes(network);
      return { network, state: isUp ? ChannelState.UP : ChannelState.DOWN, lastFailure: isUp ? "" : "reset" };
    });
    return create(v1.NodeSchema, { nodeName, link: { channels } });
  };
  const tell = (ms: number, before: v1.Node, now: v1.Node) => {
    for (const change of connectionChanges(before, now)) timeline.hearConnection(change, new Date(ms), "n1");
  };
  tell(1000, node("n2", "front", "storage"), node("n2", "front"));
  tell(1500, node("n3", "front", "storage"), node("n3", "front"));
  tell(1600, node("n3", "front"), node("n3", "front"));
  assert.deepEqual(texts(timeline), ["n1 does not reach n2 and n3 on network storage (reset)"]);
  tell(9000, node("n2", "front"), node("n2", "front", "storage"));
  assert.equal(texts(timeline)[0], "n1 reaches n2 again on network storage");
});
