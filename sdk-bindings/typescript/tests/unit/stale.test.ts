/** Agents that are cut off, and proxies that cut calls. */

import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { type TestContext, test } from "node:test";
import { Code, type ConnectRouter, type HandlerContext } from "@connectrpc/connect";
import { Client, type ClientOptions, v1 } from "quorate";
import * as web from "quorate/web";
import { Failure, notConnected } from "#dist/core/failure.js";
import { settings } from "#dist/core/options.js";
import { Plan, Resume } from "#dist/core/plan.js";
import { Route } from "#dist/core/route.js";
import { agent, error, serving, until } from "./servers.js";

const LIMIT = { timeout: 60_000 };
const CUTS = [Code.Unavailable, Code.Canceled, Code.Internal, Code.Unknown, Code.DeadlineExceeded];
const TOKEN = { epoch: 1n, counter: 2n };

const failure = (code: Code, reason?: string) => Failure.of("a", error(code, reason));
const STALE = failure(Code.Unavailable, "STALE");

/** Replaces the clock of plans. Returns a function that advances it. */
function fakeClock(context: TestContext): (ms: number) => void {
  let now = 0;
  context.mock.method(performance, "now", () => now);
  return (ms) => {
    now += ms;
  };
}

/** An agent that can be cut off. */
class MockAgent {
  /** The calls, without probes. `!` marks those that require quorum, `@` the cursor. */
  readonly calls: string[] = [];
  readonly requestIds = new Set<string>();
  /** Codes with which the next calls are cut. */
  cuts: Code[] = [];
  probes = 0;
  stale = false;
  hasQuorum = true;
  isSilent = false;
  isLockFree = false;
  readonly #ticks = new EventEmitter().setMaxListeners(0);

  /** Changes the state, and has each watch send a bookmark. */
  tick(state: Partial<Pick<MockAgent, "stale" | "isLockFree">> = {}): void {
    Object.assign(this, state);
    this.#ticks.emit("tick");
  }

  route(router: ConnectRouter): void {
    const read = (name: string) => (_: unknown, context: HandlerContext) => {
      this.#begin(name, context);
      return this.#response(context);
    };
    router.service(v1.QuorumService, {
      getQuorum: async (_, { signal }) => {
        this.probes += 1;
        if (this.isSilent) await once(signal, "abort");
        return { header: { stale: this.stale }, quorum: { granted: this.hasQuorum } };
      },
    });
    router.service(v1.MembershipService, {
      getView: read("view"),
      watchMembership: (_, context) => this.#watch("membership", context, false),
    });
    router.service(v1.NameService, { watchNames: ({ cursor }, context) => this.#watch(`names@${cursor}`, context) });
    router.service(v1.SessionService, {
      openSession: () => ({ session: "1-2.s", sessionId: "1-2", ttl: { seconds: 3600n } }),
      closeSession: () => ({}),
    });
    router.service(v1.LockService, {
      acquireLock: async ({ requestId }, context) => {
        this.requestIds.add(requestId);
        this.#begin("acquire", context);
        while (this.#response(context) && !this.isLockFree) await once(this.#ticks, "tick", context);
        return { token: TOKEN };
      },
      releaseLock: () => {
        this.calls.push("release");
        return {};
      },
    });
  }

  async *#watch(name: string, context: HandlerContext, refuses = true) {
    this.#begin(name, context);
    for (;;) {
      const tick = once(this.#ticks, "tick", context).catch(() => {});
      yield { ...(refuses ? this.#response(context) : { header: { stale: this.stale } }), cursor: "c" };
      await tick;
      if (context.signal.aborted) return;
    }
  }

  #begin(name: string, context: HandlerContext): void {
    this.calls.push(requiresQuorum(context) ? `${name}!` : name);
  }

  #response(context: HandlerContext): { header: { stale: boolean } } {
    const cut = this.cuts.shift();
    if (cut !== undefined) throw error(cut);
    if (this.stale && requiresQuorum(context)) throw error(Code.Unavailable, "STALE");
    return { header: { stale: this.stale } };
  }
}

function requiresQuorum({ requestHeader }: HandlerContext): boolean {
  return requestHeader.get("quorate-require-quorum") === "true";
}

interface Cluster {
  readonly client: Client;
  readonly a: MockAgent;
  readonly b: MockAgent;
  readonly c: MockAgent;
  readonly warnings: string[];
}

/** Defines a test with a client of the first `size` agents. */
function withAgents(name: string, size: number, options: Partial<ClientOptions>, run: (of: Cluster) => Promise<void>) {
  const [a, b, c] = [new MockAgent(), new MockAgent(), new MockAgent()];
  const start = async (endpoints: string[]): Promise<void> => {
    const next = [a, b, c].slice(0, size)[endpoints.length];
    if (next) return serving(agent(next.route.bind(next)), (endpoint) => start([...endpoints, endpoint]));
    const warnings: string[] = [];
    const logger = { debug() {}, info() {}, error() {}, warn: (text: string) => warnings.push(text) };
    await using client = new Client({ endpoints, logger, callTimeoutMs: 20_000, ...options });
    await run({ client, a, b, c, warnings });
  };
  test(name, LIMIT, () => start([]));
}

withAgents("a refused call moves to the current agent at no cost", 3, { rounds: 1 }, async ({ client, a, b, c }) => {
  a.stale = b.stale = true;
  const { header } = await client.call((stubs, how) => stubs.membership.getView({}, how), { repeat: false });
  assert.equal(header?.stale, false);
  await client.membership.view();
  assert.deepEqual([a.calls, b.calls, c.calls], [["view!"], [], ["view!", "view!"]]);
});

withAgents("a call without a current agent falls back", 3, { rounds: 1 }, async ({ client, a, b, c }) => {
  a.stale = b.isSilent = true;
  c.hasQuorum = false;
  assert.equal((await client.membership.view()).header?.stale, true);
  assert.deepEqual([a.calls, a.probes, b.calls, c.calls], [["view!", "view"], 0, [], []]);
});

withAgents("one endpoint gives stale data, with one warning per change", 1, {}, async ({ client, a, warnings }) => {
  a.stale = true;
  await client.quorum.get();
  assert.equal(warnings.length, 0);
  for (const stale of [true, true, false, true]) {
    a.stale = stale;
    await client.membership.view();
  }
  assert.deepEqual(a.calls, ["view", "view", "view", "view"]);
  assert.equal(warnings.filter((text) => text.includes(`${client.endpoints[0]} gives stale data`)).length, 2);
});

withAgents("requireQuorum never falls back", 1, { requireQuorum: true, rounds: 2 }, async ({ client, a }) => {
  a.stale = true;
  const refused = { name: "Unavailable", reason: "STALE" };
  await assert.rejects(client.membership.view(), refused);
  assert.deepEqual(a.calls, ["view!", "view!"]);
  await assert.rejects(client.names.watch("", { giveUpAfterMs: 200 }).next(), refused);
  assert.deepEqual([...new Set(a.calls)], ["view!", "names@!"]);
});

withAgents("a wait that ends as stale leaves the queue", 1, { requireQuorum: true }, async ({ client, a }) => {
  await using session = await client.openSession();
  const acquired = session.lock("x").acquire({ timeoutMs: 30_000 });
  await until(() => a.calls.length > 0);
  a.tick({ stale: true });
  await assert.rejects(acquired, { name: "Unavailable", reason: "STALE" });
  await until(() => a.calls.includes("release"));
});

withAgents("a watch moves with its cursor, and membership stays", 2, {}, async ({ client, a, b }) => {
  await using names = client.names.watch();
  await using members = client.membership.watch();
  await Promise.all([names.next(), members.next()]);
  a.tick({ stale: true });
  await names.next();
  await members.next();
  assert.deepEqual([names.stale, members.stale], [false, true]);
  await client.membership.view();
  assert.deepEqual(a.calls.sort(), ["membership!", "names@!"]);
  assert.deepEqual(b.calls, ["names@c!", "view!"], "a stale message does not make its agent the preferred one");
});

withAgents("a watch keeps a stale stream until an agent is current", 2, {}, async ({ client, a, b, warnings }) => {
  a.stale = b.stale = true;
  await using watch = client.names.watch("", { giveUpAfterMs: 0 });
  const begun = performance.now();
  await watch.next();
  const reading = (async () => {
    for await (const _ of watch) if (!watch.stale) return;
  })();
  await until(() => {
    a.tick();
    return b.probes >= 3;
  });
  assert(performance.now() - begun >= 2000, "searches are a second apart");
  assert.deepEqual([watch.stale, a.calls, warnings.length], [true, ["names@!", "names@"], 1]);
  b.stale = false;
  await until(() => {
    a.tick();
    return !watch.stale;
  });
  await reading;
  assert.deepEqual([a.calls.length, b.calls], [2, ["names@c!"]]);
});

withAgents("a wait stays at a stale agent until an agent is current", 2, { rounds: 1 }, async ({ client, a, b }) => {
  await using session = await client.openSession();
  const acquired = session.lock("x").acquire({ timeoutMs: 50_000 });
  await until(() => a.calls.length > 0);
  b.stale = true;
  a.tick({ stale: true });
  await until(() => b.probes >= 2);
  b.tick({ stale: false, isLockFree: true });
  assert.equal((await acquired).counter, TOKEN.counter);
  assert.deepEqual([a.calls, b.calls], [["acquire!", "acquire"], ["acquire!"]]);
  assert.deepEqual(a.requestIds, b.requestIds);
});

withAgents("calls, waits and watches survive each kind of cut", 1, { rounds: 6 }, async ({ client, a }) => {
  await using session = await client.openSession();
  await using watch = client.names.watch();
  a.isLockFree = true;
  for (const run of [() => client.membership.view(), () => session.lock("x").acquire(), () => watch.next()]) {
    a.cuts = [...CUTS];
    await run();
    assert.deepEqual(a.cuts, []);
  }
  assert.equal(a.requestIds.size, 1);
});

test("a session survives each kind of cut", LIMIT, async () => {
  const cuts = [...CUTS];
  let streams = 0;
  const server = agent((router) => {
    router.service(v1.SessionService, {
      openSession: () => ({ session: "1-2.s", sessionId: "1-2", ttl: { seconds: 3n } }),
      closeSession: () => ({}),
      async *keepAlive(requests) {
        streams += 1;
        for await (const _ of requests) {
          yield {};
          const cut = cuts.shift();
          if (cut !== undefined) throw error(cut);
        }
      },
    });
  });
  await serving(server, async (endpoint) => {
    await using client = new Client([endpoint]);
    await using session = await client.openSession();
    await until(() => streams > CUTS.length);
    assert(session.isValid());
  });
});

test("a browser requires quorum only with several endpoints or the option", async (context) => {
  const sent: (string | null)[] = [];
  context.mock.method(globalThis, "fetch", async (_: unknown, { headers }: RequestInit) => {
    sent.push(new Headers(headers).get("quorate-require-quorum"));
    return new Response(null, { status: 403 });
  });
  const [one, two] = [["http://a.invalid"], ["http://a.invalid", "http://b.invalid"]];
  for (const options of [one, two, { endpoints: one, requireQuorum: true }]) {
    await assert.rejects(new web.Client(options).membership.view(), web.Refused);
  }
  assert.deepEqual(sent, [null, "true", "true"]);
  assert.throws(() => new web.Client({ endpoints: one, requireQuorum: "no" as never }), web.OptionsError);
});

test("the search ends after as many refusals as there are endpoints", () => {
  const route = new Route(2, 0, false);
  route.step();
  assert(route.failed(STALE).search);
  route.moveTo(1);
  assert(route.step().requireQuorum);
  assert(!route.failed(STALE).search);
  assert.deepEqual(route.step(), { index: 1, pauseMs: 0, roundsDone: 0, isMove: true, requireQuorum: false });
  const { index, requireQuorum } = route.step();
  assert.deepEqual([index, requireQuorum], [0, false]);
});

test("a search leaves time for the fallback", (context) => {
  fakeClock(context);
  const searchMs = (limitMs?: number) => new Plan(settings(["a", "b"], {}), 0, { limitMs }).searchMs;
  assert.deepEqual([searchMs(), searchMs(5000), searchMs(400)], [1000, 1000, 200]);
});

test("a watch requires quorum again after another failure, and searches in each outage", () => {
  const watch = new Resume(2, 0, "");
  for (let outage = 0; outage < 3; outage++) {
    assert(watch.step().requireQuorum);
    assert(watch.failed(STALE));
    assert(!watch.step().requireQuorum);
    watch.received("c");
    watch.failed(failure(Code.Unavailable));
  }
});

test("a cut after a while costs no round and no pause", (context) => {
  const advance = fakeClock(context);
  for (const share of [false, true]) {
    const plan = new Plan(settings(["a"], { rounds: 1 }), 0, { limitMs: 60_000, share });
    for (const code of [...CUTS, ...CUTS]) {
      assert.equal(plan.step().pauseMs, 0);
      advance(3000);
      plan.failed(failure(code));
    }
  }
});

test("timeouts, refusals, failed connections and quick cuts still cost rounds", (context) => {
  const advance = fakeClock(context);
  const cases: [number, Failure][] = [
    [5000, failure(Code.DeadlineExceeded)],
    [3000, failure(Code.Unavailable, "NOT_SERVED")],
    [3000, Failure.of("a", notConnected("refused"))],
    [10, failure(Code.Internal)],
  ];
  for (const [lastedMs, failed] of cases) {
    const plan = new Plan(settings(["a"], { rounds: 1, attemptTimeoutMs: 5000 }), 0, { limitMs: 60_000 });
    plan.step();
    advance(lastedMs);
    plan.failed(failed);
    assert.throws(() => plan.step(), { name: "Unavailable" });
  }
  const unsafe = new Plan(settings(["a"], {}), 0, { repeat: false });
  assert.throws(() => unsafe.failed(failure(Code.Internal)), { name: "Refused" });
});
