import assert from "node:assert/strict";
import { test } from "node:test";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { v1 } from "quorate";
import { replicaText, replicationProblem, Services, stateOf } from "../../page/services.js";
import { age, partiesText, span } from "../../page/words.js";

const AT = new Date(0);
const { InstanceState, RecoveryStage, ServiceIntent } = v1;

function recovery(init: MessageInitShape<typeof v1.RecoverySchema>): v1.WatchRecoveryResponse {
  const value = { epoch: 1n, stage: RecoveryStage.RECOVERED, leader: "n1", ...init };
  return create(v1.WatchRecoveryResponseSchema, { message: { case: "recovery", value } });
}

function nobody(): v1.WatchRecoveryResponse {
  return create(v1.WatchRecoveryResponseSchema, { message: { case: "noRecovery", value: {} } });
}

function web(nodeName: string, state: v1.InstanceState, wanted = true) {
  return { service: "web", nodeName, state, wanted, level: 1 };
}

/** The state of the service `web` in one word. */
function stateOfWeb(
  told: MessageInitShape<typeof v1.RecoverySchema>,
  defined?: { readonly intent?: v1.ServiceIntent; readonly version?: bigint },
): string {
  const services = new Services();
  services.hear(recovery(told), AT);
  const listed = defined ? [{ service: { name: "web" }, level: 1, intent: ServiceIntent.RUN, ...defined }] : [];
  services.hearDefined(create(v1.ListServicesResponseSchema, { services: listed }));
  const [standing] = services.standings();
  assert.ok(standing);
  return stateOf(standing);
}

test("a service stands as its instances and operators have it", () => {
  const { READY, STARTING, STOPPING, FAILED } = InstanceState;
  assert.equal(stateOfWeb({ instances: [web("n1", READY)] }, {}), "ready");
  assert.equal(stateOfWeb({ instances: [web("n1", READY)] }), "ready", "the listing is not there yet");
  assert.equal(stateOfWeb({ instances: [web("n1", READY)] }, { version: 2n }), "waiting", "of an earlier definition");
  assert.equal(stateOfWeb({ instances: [web("n1", FAILED, false), web("n2", STARTING)] }, {}), "starting");
  assert.equal(stateOfWeb({ instances: [web("n1", STOPPING, false)] }), "stopping", "it was removed");
  assert.equal(stateOfWeb({}, { intent: ServiceIntent.DISABLED }), "disabled");
  assert.equal(stateOfWeb({ blocked: [{ service: "web", requires: "db" }] }, {}), "blocked");
  assert.equal(stateOfWeb({ unplaced: [{ service: "web" }] }, {}), "unplaced");
  assert.equal(stateOfWeb({ standby: ["web"] }, {}), "standby");
});

test("each plan of a barrier has a text", () => {
  const shown = (parties: NonNullable<MessageInitShape<typeof v1.BarrierPlanSchema>["parties"]>) =>
    partiesText(create(v1.BarrierPlanSchema, { parties }));
  assert.equal(shown({ case: "count", value: 3 }), "3 sessions");
  assert.equal(shown({ case: "members", value: {} }), "all members");
  assert.equal(shown({ case: "members", value: { labels: { role: "db" } } }), "members with role=db");
  assert.equal(shown({ case: "group", value: { name: "web" } }), "group web");
  assert.equal(shown({ case: "rendezvous", value: { least: 2, most: 2 } }), "rendezvous of 2 sessions");
  const value = { least: 2, most: 8, lastCall: { seconds: 5n } };
  assert.equal(shown({ case: "rendezvous", value }), "rendezvous of 2 to 8 sessions, last call 5.0 s");
});

test("a promoted role has a state of its own, and its service has the scores", () => {
  const services = new Services();
  const listed = [
    { service: { name: "web", promoted: {} }, level: 1, intent: ServiceIntent.RUN },
    { service: { name: "vip", placement: { with: "web:promoted" } }, level: 3, intent: ServiceIntent.RUN },
  ];
  services.hearDefined(create(v1.ListServicesResponseSchema, { services: listed }));
  assert.deepEqual(services.dependents("web"), ["vip"]);
  const shown = () =>
    services.standings().map((one) => [one.name, one.level, stateOf(one), ...one.replicas.map(replicaText)].join(" "));
  const replica = web("n1", InstanceState.READY);
  const waiting = { service: "web", nodeName: "n1" };
  services.hear(recovery({ instances: [replica], unplaced: [{ service: "web:promoted" }], replicas: [waiting] }), AT);
  assert.deepEqual(shown().slice(0, 2), ["web 1 ready n1: unpromoted, no score", "web:promoted 2 unplaced"]);
  const role = { ...replica, service: "web:promoted", level: 2, version: 5n };
  services.hear(recovery({ instances: [replica, role], replicas: [{ ...waiting, promoted: true, score: 0n }] }), AT);
  assert.deepEqual(shown().slice(0, 2), ["web 1 ready n1: promoted, score 0", "web:promoted 2 ready"]);
});

test("a primary whose replicas cannot take over is a problem", () => {
  const services = new Services();
  const service = { name: "web", promoted: { score: ["score"], minReady: 2 } };
  services.hearDefined(create(v1.ListServicesResponseSchema, { services: [{ service, intent: ServiceIntent.RUN }] }));
  const problem = (...states: MessageInitShape<typeof v1.ReplicaSchema>[]) => {
    const replicas = [{ promoted: true }, ...states].map((state, index) =>
      create(v1.ReplicaSchema, { ...create(v1.ReplicaSchema, state), service: "web", nodeName: `n${index + 1}` }),
    );
    services.hear(recovery({ replicas }), AT);
    return services.standings().flatMap((one) => replicationProblem(one) ?? []);
  };
  const lagging = { score: 1n, outOfSync: true };
  assert.deepEqual(problem({ score: 2n }, lagging), []);
  assert.deepEqual(problem(lagging, lagging), ["Service web cannot fail over: no replica is in sync"]);
  assert.deepEqual(problem({ score: 2n }, {}), ["Service web cannot fail over: no usable score comes from n3"]);
  assert.deepEqual(problem({ score: 2n }, { score: 1n, stalled: true }), ["Service web does not replicate to n3"]);
});

test("what changes is told, and what was so before the page was opened is not", () => {
  const services = new Services();
  const tell = (message: v1.WatchRecoveryResponse) => services.hear(message, AT).map(({ text }) => text);
  assert.deepEqual(tell(recovery({ instances: [web("n3", InstanceState.READY)] })), []);
  assert.equal(services.since, undefined);
  assert.deepEqual(tell(nobody()), ["recovery has no leader: there is no quorum, or the cluster is changing"]);
  assert.deepEqual(tell(nobody()), []);
  assert.equal(services.isLed, false);
  const nodes = [{ nodeName: "n1" }, { nodeName: "n2" }];
  const level = { epoch: 2n, stage: RecoveryStage.LEVEL, level: 1, nodes };
  assert.deepEqual(tell(recovery({ ...level, instances: [web("n1", InstanceState.WAITING)] })), [
    "epoch 2: n1 leads the recovery of 2 members",
    "web/0 on n3: gone",
    "recovery: level 1",
  ]);
  assert.equal(services.since, AT);
  assert.deepEqual(tell(recovery({ ...level, instances: [web("n1", InstanceState.READY)] })), ["web/0 on n1: ready"]);
  const took = { seconds: 1n, nanos: 600_000_000 };
  const done = { epoch: 2n, took, instances: [web("n1", InstanceState.READY)] };
  const drained = [{ nodeName: "n1" }, { nodeName: "n2", drained: true, reason: "a new disk" }];
  assert.deepEqual(tell(recovery({ ...done, nodes })), ["recovery finished after 1.6 s"]);
  assert.deepEqual(tell(recovery({ ...done, nodes: drained })), ["n2 is drained: a new disk"]);
});

test("services are listed anew when their definitions have changed", () => {
  const services = new Services();
  assert.equal(services.isOutdated, false);
  services.hear(recovery({ revision: 4n }), AT);
  assert.equal(services.isOutdated, true);
  services.hearDefined(create(v1.ListServicesResponseSchema, { revision: 4n }));
  assert.equal(services.isOutdated, false);
});

test("services are those of all pages, and listed anew when they change between two", () => {
  const services = new Services();
  services.hear(recovery({ revision: 5n }), AT);
  const page = (name: string, revision: bigint) =>
    create(v1.ListServicesResponseSchema, {
      revision,
      services: [{ service: { name } }],
      drained: [{ nodeName: "n2" }],
    });
  services.hearDefined(page("db", 5n), page("web", 5n));
  assert.deepEqual(
    [services.standings().map(({ name }) => name), [...services.drained.keys()]],
    [["db", "web"], ["n2"]],
  );
  assert.equal(services.isOutdated, false);
  services.hearDefined(page("db", 4n), page("web", 5n));
  assert.equal(services.isOutdated, true);
});

test("times are for people", () => {
  assert.deepEqual([2.04, 250, 1_600, 61_000].map(span), ["2.0 ms", "250 ms", "1.6 s", "1 min 1 s"]);
  assert.deepEqual([999, 59_999, 3_660_000, 90_000_000].map(age), ["0 s", "59 s", "1 h 1 min", "1 d 1 h"]);
});
