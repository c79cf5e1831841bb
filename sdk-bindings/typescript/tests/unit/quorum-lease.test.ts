/** Leases on the quorum of the first endpoint. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "@connectrpc/connect";
import { Client, v1 } from "quorate";
import { agent, error, serving, until } from "./servers.js";

const HOUR = 3600;

const grant = (seconds: number, epoch = 1n) => ({
  quorum: { granted: true, epoch, validDuration: { seconds: BigInt(seconds) } },
});

interface Setting {
  readonly client: Client;
  /** The first agent. The second one always has quorum. */
  readonly first: { calls: number; answer: () => object | Promise<object> };
  /** Advances the wall clock, as a suspension of the machine does. */
  readonly skip: (ms: number) => void;
}

function withAgents(name: string, run: (of: Setting) => Promise<void>): void {
  test(name, { timeout: 60_000 }, async (context) => {
    const first: Setting["first"] = { calls: 0, answer: () => grant(HOUR) };
    const getQuorum = ({ probe }: v1.GetQuorumRequest) => {
      first.calls += 1;
      return probe ? {} : first.answer();
    };
    const realNow = Date.now;
    let skipped = 0;
    context.mock.method(Date, "now", () => realNow() + skipped);
    const one = agent((router) => router.service(v1.QuorumService, { getQuorum }));
    const other = agent((router) => router.service(v1.QuorumService, { getQuorum: () => grant(HOUR) }));
    await serving(one, (a) =>
      serving(other, async (b) => {
        await using client = new Client({ endpoints: [a, b], callTimeoutMs: 50_000 });
        await run({ client, first, skip: (ms) => (skipped += ms) });
      }),
    );
  });
}

withAgents("the wait outlasts errors and answers without quorum at the first endpoint", async ({ client, first }) => {
  first.answer = () => Promise.reject(error(Code.Unavailable));
  await client.quorum.get();
  await assert.rejects(client.awaitQuorum({ timeoutMs: 300 }), { name: "DeadlineExceeded" });
  const waiting = client.awaitQuorum();
  for (const answer of [first.answer, () => ({}), () => grant(0)]) {
    Object.assign(first, { answer, calls: 0 });
    await until(() => first.calls > 1);
  }
  first.answer = () => grant(HOUR, 7n);
  await using lease = await waiting;
  assert.deepEqual([lease.isValid(), lease.epoch], [true, 7n]);
});

withAgents("the wait ends with its signal, a final refusal, or its client", async ({ client, first }) => {
  first.answer = () => Promise.reject(error(Code.Unauthenticated, "BAD_KEY"));
  await assert.rejects(client.awaitQuorum(), { name: "BadKey" });
  first.answer = () => ({});
  await assert.rejects(client.awaitQuorum({ signal: AbortSignal.timeout(50) }), { name: "TimeoutError" });
  await Promise.all([assert.rejects(client.awaitQuorum(), { name: "ClientClosed" }), client.close()]);
});

withAgents("the time counts from before the request", async ({ client, first, skip }) => {
  first.answer = () => {
    skip(600_000);
    return grant(HOUR);
  };
  await using lease = await client.awaitQuorum();
  assert(lease.isValid() && lease.leftMs <= 3_000_000);
});

withAgents("a grant extends the lease, also after a failed call", async ({ client, first }) => {
  const answers = [() => grant(9), () => Promise.reject(error(Code.Unavailable)), () => grant(HOUR, 2n)];
  first.answer = () => answers.shift()?.() ?? {};
  const lease = await client.awaitQuorum();
  await until(() => lease.epoch === 2n);
  assert(lease.leftMs > 9000);
  await Promise.all([lease.waitLost(), lease.close()]);
  assert.equal(lease.leftMs, 0);
});

withAgents("answers without quorum extend nothing", async ({ client, first }) => {
  first.answer = () => grant(1);
  const lease = await client.awaitQuorum();
  first.answer = () => ({ quorum: { validDuration: { seconds: 3600n } } });
  await lease.waitLost();
  assert(!lease.isValid());
});

withAgents("an answer that comes after the end does not revive the lease", async ({ client, first, skip }) => {
  first.answer = () => grant(3);
  const lease = await client.awaitQuorum();
  first.answer = () => {
    skip(4000);
    return grant(HOUR);
  };
  await lease.waitLost();
  skip(-4000);
  await using next = await client.awaitQuorum();
  assert.deepEqual([lease.isValid(), next.isValid()], [false, true]);
});
