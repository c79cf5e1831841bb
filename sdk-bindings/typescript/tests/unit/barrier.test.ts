/** Results and errors of barriers. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Code, type ServiceImpl } from "@connectrpc/connect";
import { type Barrier, Client, type MeetOptions, OptionsError, type Session, v1 } from "quorate";
import { agent, error, recorder, serving } from "./servers.js";

const ID = "1-2";
const SHORT = { timeoutMs: 200 };
const ABSENT = [
  { name: "one", nodeName: "n1", sessionId: "1-9", reason: v1.AbsenceReason.LATE },
  { nodeName: "n2", sessionId: "1-9", reason: v1.AbsenceReason.DIED },
  { sessionId: "1-9", reason: v1.AbsenceReason.LEFT },
];
const NAMED = "one, n2 (died), 1-9 (left)";

const silence = () => new Promise<never>(() => {});
const passed = () => ({ generation: 7n });
const broken = () => Promise.reject(error(Code.Aborted, "BARRIER_BROKEN"));

/** Runs a function with a double barrier at an agent that has these methods. */
function at(
  methods: Partial<ServiceImpl<typeof v1.BarrierService>>,
  work: (gate: Barrier, entries: v1.EnterBarrierRequest[], session: Session) => Promise<void> | void,
): Promise<void> {
  const server = agent((router) => {
    const openSession = () => ({ session: "s", sessionId: ID, ttl: { seconds: 3600n } });
    router.service(v1.SessionService, { openSession, closeSession: () => ({}) });
    router.service(v1.BarrierService, methods);
  });
  return serving(server, async (endpoint) => {
    const [entries, record] = recorder(v1.EnterBarrierRequestSchema);
    await using client = new Client({ endpoints: [endpoint], interceptors: [record] });
    await using session = await client.openSession();
    await work(session.barrier("a", { count: 4, double: true }), entries, session);
  });
}

test("a barrier has one kind of plan, and only a rendezvous has a last call", () =>
  at({}, (_gate, _entries, session) => {
    assert.throws(() => session.barrier("a", { count: 2, most: 3 }), OptionsError);
    assert.throws(() => session.barrier("a", { count: 2, lastCallMs: 5 }), OptionsError);
  }));

test("only meet needs the result of a barrier", () =>
  at({ enterBarrier: passed }, async (gate, entries) => {
    assert.equal(await gate.enter(), 7n);
    await assert.rejects(gate.meet(), { name: "NotSupported", message: /was passed.*0\.5\.0/ });
    assert.deepEqual(
      entries.map((one) => one.withParticipants),
      [false, true],
    );
  }));

test("the pending id of a barrier belongs to one value and one kind of result", () =>
  at({ enterBarrier: silence }, async (gate, entries) => {
    const meet = (options: MeetOptions) => assert.rejects(gate.meet({ ...options, timeoutMs: 50, keepPlace: true }));
    const value = Buffer.from("x");
    await meet({ value });
    await meet({ value: "x" });
    await meet({ value: value.fill("y") });
    await meet({ value, rankOnly: true });
    const ids = entries.map((one) => one.requestId);
    assert.deepEqual(
      ids.map((id) => ids.indexOf(id)),
      [0, 0, 2, 3],
    );
  }));

test("a timeout at a barrier names the missing", () =>
  at({ enterBarrier: silence, leaveBarrier: () => ({ absent: ABSENT }) }, async (gate) => {
    const message = `barrier "a" was not granted within 200 ms: not all were there; missing: ${NAMED}`;
    await assert.rejects(gate.enter(SHORT), { name: "NotGranted", message });
    assert.equal((await gate.leaveWithResult()).absent.length, 3);
  }));

test("the withdrawal from a barrier passes on that the generation was broken", () =>
  at({ enterBarrier: silence, leaveBarrier: broken }, (gate) =>
    assert.rejects(gate.enter(SHORT), { name: "BarrierBroken" }),
  ));

test("a timeout of leaving a barrier blames the others only if the session is known to leave", () => {
  const barrier = { arrivedSessionIds: [ID], leavingSessionIds: [ID], absent: ABSENT };
  return at({ leaveBarrier: silence, getBarrier: () => ({ barrier }) }, async (gate) => {
    const message = `barrier "a" was not granted within 200 ms: not all participants have left; still inside: ${NAMED}`;
    await assert.rejects(gate.leave(SHORT), { name: "NotGranted", message, outcomeUnknown: false });
    barrier.leavingSessionIds = [];
    await assert.rejects(gate.leave(SHORT), { name: "DeadlineExceeded", outcomeUnknown: true });
  });
});

test("a failure inside a barrier aborts it once, without the text of the error", () => {
  const calls: string[] = [];
  const note = (what: string) => {
    calls.push(what);
    return {};
  };
  return at(
    { enterBarrier: passed, leaveBarrier: () => note("leave"), abortBarrier: ({ reason }) => note(reason) },
    async (gate) => {
      await assert.rejects(
        gate.run(() => Promise.reject(new RangeError("secret"))),
        RangeError,
      );
      await gate.enter();
      await gate.abort("own");
      await gate[Symbol.asyncDispose]();
      assert.deepEqual(calls, ["failed with RangeError", "own"]);
    },
  );
});

test("a failed abort of a barrier does not hide the error of the work", () =>
  at({ enterBarrier: passed, abortBarrier: broken }, (gate) =>
    assert.rejects(
      gate.run(() => Promise.reject(new RangeError())),
      RangeError,
    ),
  ));

test("the end of a block tells that its barrier was broken", () =>
  at({ enterBarrier: passed, leaveBarrier: broken }, async (gate) => {
    await gate.enter();
    await assert.rejects(gate[Symbol.asyncDispose](), { name: "BarrierBroken" });
  }));
