/** Agents that accept a request and do not answer, and callbacks that fail. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { Code, ConnectError, type Interceptor } from "@connectrpc/connect";
import { Client, type Logger, type Stubs, v1 } from "quorate";
import { keepAlive } from "#dist/core/keep-alive.js";
import { Scopes } from "#dist/core/scope.js";
import { Probe } from "#dist/core/silence.js";
import { agent, recorder, serving, until } from "./servers.js";

const LIMIT = { timeout: 60_000 };
const OPENED = { session: "1-2.s", sessionId: "1-2", ttl: { seconds: 3600n } };
/** A refusal as an agent sends it. */
function refusal(reason: string): ConnectError {
  const error = new ConnectError("no", Code.FailedPrecondition);
  const info = new BinaryWriter().tag(1, WireType.LengthDelimited).string(reason);
  const value = info.tag(2, WireType.LengthDelimited).string("quorate.v1").finish();
  error.details = [{ type: "google.rpc.ErrorInfo", value }];
  return error;
}

const silence = () => new Promise<never>(() => {});

test("a call that waits leaves an agent that is silent, and only such a one", LIMIT, async () => {
  const asked: string[] = [];
  const silent = agent((router) => {
    router.service(v1.SessionService, { openSession: () => OPENED, closeSession: () => ({}) });
    router.service(v1.LockService, {
      acquireLock: ({ requestId }) => {
        asked.push(requestId);
        return silence();
      },
    });
    router.service(v1.QuorumService, { getQuorum: silence });
  });
  const other = agent((router) => {
    router.service(v1.SessionService, { closeSession: () => ({}) });
    router.service(v1.LockService, {
      acquireLock: async ({ requestId }) => {
        asked.push(requestId);
        while (questions < 4) await new Promise((resolve) => setTimeout(resolve, 20));
        return { token: { epoch: 1n, counter: 2n } };
      },
    });
    router.service(v1.QuorumService, {
      getQuorum: () => {
        questions += 1;
        return {};
      },
    });
  });
  let questions = 0;
  await serving(silent, (first) =>
    serving(other, async (second) => {
      await using client = new Client([first, second]);
      await using session = await client.openSession();
      await session.lock("a").acquire();
      assert.equal(asked.length, 2);
      assert.equal(asked[0], asked[1], "it is the same request");
    }),
  );
});

test("a request that may still come is made known to agents, and withdrawn after that", LIMIT, async () => {
  const [requests, record] = recorder(v1.AcquireLockRequestSchema);
  const asked: string[] = [];
  const silent = agent((router) => {
    router.service(v1.SessionService, { openSession: () => OPENED });
    router.service(v1.LockService, { acquireLock: silence, releaseLock: silence });
  });
  let isHeld = false;
  const other = agent((router) => {
    router.service(v1.SessionService, { closeSession: () => ({}) });
    router.service(v1.LockService, {
      acquireLock: () => {
        asked.push("acquired");
        isHeld = true;
        return { token: { epoch: 1n, counter: 2n } };
      },
      releaseLock: () => {
        asked.push(isHeld ? "released" : "not held");
        if (!isHeld) throw refusal("NAME_NOT_HELD");
        isHeld = false;
        return {};
      },
    });
  });
  await serving(silent, (first) =>
    serving(other, async (second) => {
      await using client = new Client({ endpoints: [first, second], interceptors: [record] });
      await using session = await client.openSession();
      await assert.rejects(session.lock("a").acquire({ timeoutMs: 200 }), { name: "DeadlineExceeded" });
      while (!asked.includes("released")) await new Promise((resolve) => setTimeout(resolve, 20));
      assert.deepEqual([...new Set(asked)], ["not held", "acquired", "released"]);
      assert(requests.length > 1);
      assert.equal(new Set(requests.map((one) => one.requestId)).size, 1, "all attempts are one request");
    }),
  );
});

for (const [name, holders] of [
  ["DeadlineExceeded", []],
  ["NotGranted", [{ sessionId: "1-3" }]],
] as const) {
  test(`a repeated request without an answer is ${name} at a lock with ${holders.length} holders`, LIMIT, async () => {
    let releases = 0;
    const late = () => {
      throw new ConnectError("too late", Code.DeadlineExceeded);
    };
    const server = agent((router) => {
      router.service(v1.SessionService, { openSession: () => OPENED, closeSession: () => ({}) });
      router.service(v1.LockService, {
        acquireLock: late,
        releaseLock: () => {
          if (++releases === 1) throw refusal("NAME_NOT_HELD");
          return {};
        },
        getLock: () => ({ holders: [...holders] }),
      });
    });
    await serving(server, async (endpoint) => {
      await using client = new Client([endpoint]);
      await using session = await client.openSession();
      await assert.rejects(session.lock("a").acquire({ timeoutMs: 200 }), { name });
      assert.equal(releases, 2);
    });
  });
}

test("a barrier that is passed at the very moment when its time is over is passed", LIMIT, async () => {
  const [requests, record] = recorder(v1.EnterBarrierRequestSchema);
  let hasLeft = false;
  const server = agent((router) => {
    router.service(v1.SessionService, { openSession: () => OPENED, closeSession: () => ({}) });
    router.service(v1.BarrierService, {
      enterBarrier: () => (hasLeft ? { generation: 7n } : silence()),
      leaveBarrier: () => {
        hasLeft = true;
        throw refusal("BARRIER_NOT_THERE");
      },
    });
  });
  await serving(server, async (endpoint) => {
    await using client = new Client({ endpoints: [endpoint], interceptors: [record] });
    await using session = await client.openSession();
    assert.equal(await session.barrier("a", { count: 2 }).enter({ timeoutMs: 200 }), 7n);
    assert.equal(requests.length, 2);
    assert.equal(requests[0]?.requestId, requests[1]?.requestId);
    hasLeft = false;
    const signal = AbortSignal.timeout(200);
    await assert.rejects(session.barrier("a", { count: 2 }).enter({ signal }), { name: "TimeoutError" });
    assert(hasLeft);
    assert.equal(requests.length, 3, "who has told it to stop does not want to pass");
  });
});

test("a sign of life leaves a silent agent long before the next one is due", LIMIT, async () => {
  const silent = agent((router) => {
    router.service(v1.SessionService, {
      async *keepAlive() {
        yield await silence();
      },
    });
    router.service(v1.QuorumService, { getQuorum: silence });
  });
  await serving(silent, async (endpoint) => {
    await using client = new Client([endpoint]);
    const scope = new Scopes().open();
    const keep = (stubs: Stubs) => keepAlive(stubs, new Probe(stubs, () => {}), "1-2.s", 600_000, () => {}, scope);
    await assert.rejects(client.call(keep, { repeat: false }), /silent/);
  });
});

test("what a program passes in does no harm when it fails", LIMIT, async () => {
  const server = agent((router) => {
    router.service(v1.SessionService, {
      openSession: () => ({ ...OPENED, ttl: { seconds: 1n } }),
      closeSession: () => ({}),
    });
    router.service(v1.AdminService, { getAgent: () => ({}) });
  });
  await serving(server, async (endpoint) => {
    const messages: string[] = [];
    const log = (message: string) => {
      messages.push(message);
      throw new Error("no disk");
    };
    const logger: Logger = { debug: log, info: log, warn: log, error: log };
    let isBroken = false;
    const seen: string[] = [];
    const interceptor: Interceptor = (next) => (request) => {
      if (isBroken) throw new SyntaxError("wrong");
      seen.push(request.method.name);
      return next(request);
    };
    await using client = new Client({ endpoints: [endpoint], logger, interceptors: [interceptor], rounds: 1 });
    await using session = await client.openSession();
    session.onLost(() => {
      throw new RangeError("wrong");
    });
    isBroken = true;
    await assert.rejects(client.agent(), SyntaxError);
    await session.waitLost();
    await until(() => messages.some((message) => /callback .* has failed: RangeError: wrong/.test(message)));
    isBroken = false;
    await client.agent();
    assert.deepEqual(seen.slice(0, 1), ["OpenSession"]);
  });
});
