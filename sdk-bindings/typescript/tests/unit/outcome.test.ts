/** Errors and retries of calls whose attempts may have changed something. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { durationMs } from "@bufbuild/protobuf/wkt";
import { Code, type ConnectError, type ConnectRouter, type HandlerContext } from "@connectrpc/connect";
import * as q from "quorate";
import { agent, error, recorder, serving, until } from "./servers.js";

const LIMIT = { timeout: 60_000 };
const CUT = error(Code.Unavailable);
const NO_QUORUM = error(Code.Unavailable, "QUORUM_LOST", "no quorum; nothing was changed");
const FULL = error(Code.ResourceExhausted, "LIMIT_REACHED", "full: nothing was changed");

/** Runs a client whose attempts fail with these errors in turn. Later attempts get no answer. */
function failing(
  errors: readonly ConnectError[],
  work: (client: q.Client) => Promise<void>,
  options: Partial<q.ClientOptions> = {},
): Promise<void> {
  const left = [...errors];
  const fail = async (_: unknown, { signal }: HandlerContext) => {
    throw left.shift() ?? (await once(signal, "abort").then(() => error(Code.Canceled)));
  };
  const routes = (router: ConnectRouter) => {
    router.service(q.v1.ValueService, { putValue: fail, getValue: fail, renewLease: fail });
    router.service(q.v1.MembershipService, { readmitNode: fail });
    router.service(q.v1.LockService, { acquireLock: fail, releaseLock: () => ({}), getLock: () => ({}) });
    router.service(q.v1.ElectionService, { campaign: () => ({ token: { epoch: 1n, counter: 7n } }), resign: fail });
    router.service(q.v1.SessionService, {
      openSession: () => ({ session: "1-2.s", sessionId: "1-2", ttl: { seconds: 3600n } }),
      closeSession: () => ({}),
      keepAlive: () => {
        throw CUT;
      },
    });
  };
  return serving(agent(routes), async (endpoint) => {
    const times = { rounds: errors.length || 1, callTimeoutMs: 30_000, connectTimeoutMs: 30_000 };
    await using client = new q.Client({ endpoints: [endpoint], ...times, ...options });
    await work(client);
  });
}

for (const [what, errors, name, reason, outcomeUnknown] of [
  ["refusals only", [NO_QUORUM, NO_QUORUM], "Unavailable", "QUORUM_LOST", false],
  ["a cut, then refusals", [CUT, NO_QUORUM, NO_QUORUM], "Unavailable", "OUTCOME_UNKNOWN", true],
  ["a lost leader", [error(Code.Unavailable, "OUTCOME_UNKNOWN"), NO_QUORUM], "Unavailable", "OUTCOME_UNKNOWN", true],
  [
    "the text of a failed connection",
    [error(Code.Unavailable, "", "failed to connect")],
    "Unavailable",
    undefined,
    true,
  ],
  ["an unknown method", [error(Code.Unimplemented)], "Refused", undefined, false],
  ["a cut, then an unknown method", [CUT, error(Code.Unimplemented)], "Refused", undefined, true],
  ["a limit", [FULL], "LimitReached", "LIMIT_REACHED", false],
  ["a cut, then a limit", [CUT, FULL], "OutcomeUnknown", "OUTCOME_UNKNOWN", true],
  ["a failed condition", [CUT, error(Code.Aborted, "VALUE_CHANGED")], "ValueChanged", "VALUE_CHANGED", false],
  ["a bad request", [CUT, error(Code.InvalidArgument, "BAD_REQUEST")], "BadRequest", "BAD_REQUEST", false],
  ["a fault of the agent", [error(Code.Internal, "INTERNAL")], "Internal", "INTERNAL", true],
  [
    "a late retry",
    [CUT, error(Code.FailedPrecondition, "REQUEST_FORGOTTEN")],
    "RequestForgotten",
    "REQUEST_FORGOTTEN",
    true,
  ],
] as const) {
  test(`the outcome of a change is ${outcomeUnknown ? "unknown" : "known"} after ${what}`, LIMIT, () =>
    failing(errors, async ({ values }) => {
      const put = values.put("a", "");
      await assert.rejects(put, { name, reason, outcomeUnknown });
      const { message, stack } = await put.catch((thrown) => thrown);
      for (const text of [message, stack]) {
        assert.equal(text.includes("the change may have been made"), outcomeUnknown);
        assert(!(outcomeUnknown && text.includes("nothing was changed")));
      }
    }),
  );
}

test("only methods that change something have unknown outcomes", LIMIT, async () => {
  const calls: [(client: q.Client) => Promise<unknown>, boolean][] = [
    [(client) => client.values.get("a"), false],
    [(client) => client.values.renewLease(1n), false],
    [(client) => client.resumeSession("1-2.s"), false],
    [(client) => client.call((stubs, how) => stubs.values.getValue({}, how)), false],
    [(client) => client.call((stubs, how) => stubs.membership.readmitNode({}, how), { repeat: false }), true],
  ];
  for (const [call, outcomeUnknown] of calls)
    await failing([CUT], (client) => assert.rejects(call(client), { outcomeUnknown }));
});

test("a change without a connection has a known outcome", LIMIT, async () => {
  const server = agent(() => {});
  await serving(server, async (endpoint) => {
    server.close();
    await once(server, "close");
    await using client = new q.Client({ endpoints: [endpoint], rounds: 1 });
    await assert.rejects(client.values.put("a", ""), { name: "Unavailable", outcomeUnknown: false });
  });
});

test("retries keep the id, and count the age from the first uncertain attempt", LIMIT, async (context) => {
  context.mock.method(Math, "random", () => 0);
  const [requests, record] = recorder(q.v1.PutValueRequestSchema);
  await failing([NO_QUORUM, CUT, CUT, NO_QUORUM], ({ values }) => assert.rejects(values.put("a", "")), {
    interceptors: [record],
  });
  assert.equal(new Set(requests.map((one) => one.requestId)).size, 1);
  const [first, second, third = 0, fourth = 0] = requests.map(({ requestAge }) => requestAge && durationMs(requestAge));
  assert.deepEqual([first, second], [undefined, undefined]);
  // Without jitter, the pauses before these attempts are 100 and 200 ms.
  assert(third >= 90 && fourth >= third + 190, `${third}, ${fourth}`);
});

test("closing the client leaves the outcome of a change unknown", LIMIT, async () => {
  const [requests, record] = recorder(q.v1.PutValueRequestSchema);
  const work = async (client: q.Client) => {
    const failed = assert.rejects(client.values.put("a", ""), { name: "ClientClosed", outcomeUnknown: true });
    await until(() => requests.length > 0);
    await client.close();
    await failed;
    await assert.rejects(client.values.put("a", ""), { name: "ClientClosed", outcomeUnknown: false });
  };
  await failing([], work, { interceptors: [record] });
});

test("a forgotten release continues as a new request", LIMIT, async () => {
  const [requests, record] = recorder(q.v1.ResignRequestSchema);
  const work = async (client: q.Client) => {
    await using session = await client.openSession();
    const election = session.election("a", "");
    await election.campaign();
    await assert.rejects(election.resign(), { name: "RequestForgotten", outcomeUnknown: true });
    assert(!election.isLeader());
    await election.campaign();
    const ages = requests.map(({ requestAge }) => requestAge !== undefined);
    assert.deepEqual(ages.slice(0, 3), [false, true, false]);
    assert.equal(new Set(requests.map(({ requestId }) => requestId)).size, 3);
  };
  const forgotten = error(Code.FailedPrecondition, "REQUEST_FORGOTTEN");
  const notHeld = error(Code.FailedPrecondition, "NAME_NOT_HELD");
  await failing([CUT, forgotten, forgotten, notHeld], work, { interceptors: [record] });
});

test("an acquisition with an unknown outcome is withdrawn", LIMIT, async () => {
  const [releases, record] = recorder(q.v1.ReleaseLockRequestSchema);
  const work = async (client: q.Client) => {
    await using session = await client.openSession();
    await assert.rejects(session.lock("a").acquire(), q.OutcomeUnknown);
    await until(() => releases.length > 0);
    const late = session.lock("b").acquire({ timeoutMs: 500, keepPlace: true });
    await assert.rejects(late, { name: "DeadlineExceeded", outcomeUnknown: true });
  };
  await failing([CUT, FULL], work, { interceptors: [record] });
});
