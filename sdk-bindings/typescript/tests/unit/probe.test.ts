/** The probe that the watches and waiting calls of a connection share. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { Code } from "@connectrpc/connect";
import { Client, type Stubs, v1 } from "quorate";
import { Probe } from "#dist/core/silence.js";
import { agent, error, recorder, serving, until } from "./servers.js";

const LIMIT = { timeout: 60_000 };
const silence = () => new Promise<never>(() => {});

/** A probe on a clock that the test advances. */
function onFakeClock(context: TestContext, answer: () => Promise<object>, mostCalls?: number) {
  let now = 0;
  context.mock.method(performance, "now", () => now);
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const sent: number[] = [];
  const silences: number[] = [];
  const getQuorum = ({ probe }: v1.GetQuorumRequest) => {
    assert(probe);
    sent.push(now);
    return answer();
  };
  const probe = new Probe({ quorum: { getQuorum } } as unknown as Stubs, () => silences.push(now), mostCalls);
  const listen = () => {
    const done = new AbortController();
    probe.listen(done.signal, (state) => state === "silent" && done.abort());
    return done;
  };
  /** Advances the clock. The program runs after each step. */
  const runTo = async (end: number, stepMs = 50) => {
    while (now < end) {
      now += stepMs;
      context.mock.timers.tick(stepMs);
      await setImmediate();
    }
  };
  return { probe, sent, silences, listen, runTo };
}

test("listeners share one probe, which runs only for those that have waited", async (context) => {
  const { sent, silences, listen, runTo } = onFakeClock(context, () => Promise.reject(error(Code.Internal)));
  const fast = listen();
  await runTo(450);
  const slow = [listen(), listen(), listen()];
  fast.abort();
  await runTo(2000);
  for (const one of slow) one.abort();
  await runTo(5000);
  assert.deepEqual([sent, silences], [[950, 1450, 1950], []]);
});

test("silence ends all waits within 2 s", async (context) => {
  const { sent, silences, listen, runTo } = onFakeClock(context, silence);
  const waits = [listen(), listen()];
  await runTo(5000);
  assert.deepEqual([sent, silences], [[500], [1750]]);
  assert(waits.every(({ signal }) => signal.aborted));
});

test("a program that was paused probes again", async (context) => {
  const { sent, silences, listen, runTo } = onFakeClock(context, silence);
  listen();
  await runTo(500);
  await runTo(2050, 1550);
  await runTo(5000);
  assert.deepEqual([sent, silences], [[500, 2050], [3300]]);
});

for (const [mostCalls, silentAt] of [
  [6, 2750],
  [undefined, 1750],
] as const) {
  test(`a message is an answer only where probes may wait for a connection: ${mostCalls}`, async (context) => {
    const { probe, silences, listen, runTo } = onFakeClock(context, silence, mostCalls);
    listen();
    await runTo(1500);
    probe.heard();
    await runTo(5000);
    assert.deepEqual(silences, [silentAt]);
  });
}

test("watches that take all connections of a browser are not blamed for it", async (context) => {
  const { silences, listen, runTo } = onFakeClock(context, silence, 6);
  for (let watch = 0; watch < 6; watch++) listen();
  await runTo(10_000);
  assert.deepEqual(silences, []);
});

/** An agent whose watches send bookmarks all the time, so that only a probe can make a client leave it. */
function chatty(state: { answers: boolean; isMute?: boolean }, cursors: string[] = []) {
  return agent((router) => {
    router.service(v1.QuorumService, { getQuorum: () => (state.answers ? {} : silence()) });
    router.service(v1.NameService, {
      async *watchNames({ cursor }, { signal }) {
        cursors.push(cursor);
        while (!signal.aborted) {
          if (!state.isMute) yield { cursor: "c", message: { case: "snapshot" as const, value: { first: true } } };
          await setTimeout(50);
        }
      },
    });
  });
}

test("a watch leaves a silent agent with its cursor", LIMIT, async () => {
  const state = { answers: true };
  const cursors: string[] = [];
  await serving(chatty(state), (first) =>
    serving(chatty({ answers: true }, cursors), async (second) => {
      await using client = new Client([first, second]);
      await using watch = client.names.watch();
      await watch.next();
      state.answers = false;
      while (watch.endpoint !== second) await watch.next();
      assert.deepEqual([cursors[0], watch.stale], ["c", false]);
    }),
  );
});

test("with nowhere to go, a watch and a cache are stale, and come back on a new connection", LIMIT, async () => {
  const state = { answers: true, isMute: false };
  let connections = 0;
  const server = chatty(state).on("connection", () => connections++);
  await serving(server, async (endpoint) => {
    await using client = new Client({ endpoints: [endpoint], callTimeoutMs: 50_000 });
    await using unread = client.names.watch();
    await using cache = await client.names.cache();
    await unread.next();
    Object.assign(state, { answers: false, isMute: true });
    await until(() => unread.stale && cache.stale);
    Object.assign(state, { answers: true, isMute: false });
    await until(() => !cache.stale);
    await unread.next();
    assert(!unread.stale && connections > 1);
  });
});

test("a watch that opens is probed only in the first round", LIMIT, async () => {
  const state = { answers: false, isMute: true };
  const [probes, recordProbes] = recorder(v1.GetQuorumRequestSchema);
  const cursors: string[] = [];
  await serving(chatty(state, cursors), async (endpoint) => {
    await using client = new Client({ endpoints: [endpoint], interceptors: [recordProbes] });
    await using watch = client.names.watch();
    const first = watch.next();
    await until(() => watch.stale && cursors.length > 1);
    const before = probes.length;
    await setTimeout(1000);
    assert(before > 0);
    assert.equal(probes.length, before);
    state.isMute = false;
    await first;
    await until(() => probes.length > before);
  });
});

test("no timer is left after the client is closed", LIMIT, async () => {
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
  const [probes, record] = recorder(v1.GetQuorumRequestSchema);
  const server = agent((router) => {
    router.service(v1.QuorumService, {
      getQuorum: () => ({ quorum: { granted: true, validDuration: { seconds: 3600n } } }),
      async *watchQuorum() {
        yield {};
        await silence();
      },
    });
  });
  await serving(server, async (endpoint) => {
    const client = new Client({ endpoints: [endpoint], interceptors: [record] });
    await client.quorum.watch().next();
    const lease = await client.awaitQuorum();
    await until(() => probes.some(({ probe }) => probe));
    await client.close();
    assert(!lease.isValid());
    await until(() => timers() === 0);
  });
});

test("watches ask for missed views only with the option", LIMIT, async () => {
  const asked: boolean[] = [];
  async function* watch({ withMissedViews }: { withMissedViews: boolean }) {
    asked.push(withMissedViews);
    yield {};
  }
  const server = agent((router) => {
    router.service(v1.MembershipService, { watchMembership: watch });
    router.service(v1.EventService, { watchEvents: watch });
  });
  await serving(server, async (endpoint) => {
    await using client = new Client([endpoint]);
    for (const options of [{}, { withMissedViews: true }]) {
      for (const service of [client.membership, client.events]) for await (const _ of service.watch(options)) break;
    }
    assert.deepEqual(asked, [false, false, true, true]);
  });
});
