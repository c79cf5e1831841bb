/** Watches and caches whose streams break, and the requests for values. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { Code, ConnectError, type ConnectRouter } from "@connectrpc/connect";
import * as q from "quorate";
import { agent, error, serving, until } from "./servers.js";

type Message = MessageInitShape<typeof q.v1.WatchValuesResponseSchema>;

const CUT = error(Code.Unavailable);

function snapshot(paths: string[], cursor = "", first = true): Message {
  const value = { values: paths.map((path) => ({ path })), more: !cursor, first };
  return { cursor, header: { revision: BigInt(cursor) }, message: { case: "snapshot", value } };
}

function put(path: string, cursor = "", stale = false): Message {
  return { cursor, header: { revision: BigInt(cursor), stale }, message: { case: "put", value: { path } } };
}

/** An agent whose watches send what a test adds to the script. */
class ScriptedAgent {
  readonly script: (Message | ConnectError)[] = [];
  readonly watches: q.v1.WatchValuesRequest[] = [];
  readonly puts: q.v1.PutValueRequest[] = [];

  route(router: ConnectRouter): void {
    router.service(q.v1.ValueService, {
      watchValues: (request, { signal }) => this.#watch(request, signal),
      putValue: (request) => ({ modifiedRevision: BigInt(this.puts.push(request)) }),
    });
  }

  async *#watch(request: q.v1.WatchValuesRequest, signal: AbortSignal): AsyncGenerator<Message> {
    this.watches.push(request);
    for (;;) {
      await until(() => signal.aborted || this.script.length > 0);
      const step = signal.aborted ? undefined : this.script.shift();
      if (!step) return;
      if (step instanceof ConnectError) throw step;
      yield step;
    }
  }
}

function scenario(name: string, work: (client: q.Client, scripted: ScriptedAgent) => Promise<void>): void {
  test(name, { timeout: 60_000 }, async () => {
    const scripted = new ScriptedAgent();
    const server = agent((router) => scripted.route(router));
    await serving(server, async (endpoint) => {
      await using client = new q.Client({ endpoints: [endpoint], callTimeoutMs: 30_000 });
      await work(client, scripted);
    });
  });
}

/** Reads up to a cursor. Returns the paths of each message, with `!` for `first`, and the cursor of the watch. */
async function read(watch: q.Watch<q.v1.WatchValuesResponse>, last: string): Promise<string[]> {
  const seen: string[] = [];
  for await (const { message, cursor } of watch) {
    const values = message.case === "snapshot" ? message.value.values : message.case === "put" ? [message.value] : [];
    const mark = message.case === "snapshot" && message.value.first ? "!" : "";
    seen.push(`${mark}${values.map(({ path }) => path)}@${watch.cursor}`);
    if (cursor === last) break;
  }
  return seen;
}

scenario("a broken transaction arrives once", async ({ values }, { script, watches }) => {
  script.push(put("a", "2"), put("b"), CUT, put("b"), put("c", "3"));
  assert.deepEqual(await read(values.watch("", { afterRevision: 1n }), "3"), ["a@2", "b@2", "c@3"]);
  assert.deepEqual(
    watches.map((one) => `${one.afterRevision}@${one.cursor}`),
    ["1@", "0@2"],
  );
});

scenario("a broken snapshot is discarded", async ({ values }, { script }) => {
  script.push(snapshot(["x"]), CUT, snapshot(["a"]), snapshot(["b"], "1", false));
  script.push(snapshot(["y"]), snapshot(["c"], "2"));
  assert.deepEqual(await read(values.watch(), "2"), ["!a@", "b@1", "!c@2"]);
});

scenario("a cache applies whole changes, and is stale without a current stream", async ({ values }, { script }) => {
  script.push(snapshot(["a"], "1"));
  await using cache = await values.cache();
  const state = () => [[...cache.entries().keys()].join(), cache.revision, cache.stale];
  const before = cache.entries();
  assert.deepEqual(state(), ["a", 1n, false]);
  script.push(put("b"), CUT);
  await until(() => cache.stale);
  assert.equal(await cache.waitChanged({ timeoutMs: 300 }), false);
  assert.deepEqual(state(), ["a", 1n, true]);
  script.push(put("b"), put("c", "2", true));
  await cache.waitChanged();
  assert.deepEqual(state(), ["a,b,c", 2n, true]);
  script.push(snapshot(["d"]), snapshot(["e"], "3", false));
  await cache.waitChanged();
  assert.deepEqual(state(), ["d,e", 3n, false]);
  assert(await cache.waitChanged({ version: 1 }));
  await Promise.all([assert.rejects(cache.waitChanged(), q.CacheClosed), cache.close()]);
  assert.deepEqual([...state(), before.size], ["d,e", 3n, true, 1]);
});

scenario("a final error ends a cache", async ({ values }, { script }) => {
  script.push(snapshot(["a"], "1"), error(Code.PermissionDenied, "ACCESS_DENIED"));
  await using cache = await values.cache();
  await assert.rejects(cache.waitChanged(), q.AccessDenied);
  assert(cache.stale && cache.error instanceof q.AccessDenied && cache.get("a"));
});

scenario("closing the client ends a cache", async (client, { script }) => {
  script.push(snapshot([], "1"));
  const cache = await client.values.cache();
  await client.close();
  assert(cache.stale);
  await assert.rejects(cache.waitChanged(), q.ClientClosed);
});

scenario("a cache does not open with half a snapshot", async ({ values }, { script }) => {
  script.push(snapshot(["a"]));
  await assert.rejects(values.cache("", { timeoutMs: 200 }), q.DeadlineExceeded);
});

scenario("a deletion refuses an empty prefix or bound", async ({ values }) => {
  await assert.rejects(values.deletePrefix(""), q.OptionsError);
  await assert.rejects(values.deletePrefix("log/", { end: "" }), q.OptionsError);
  await assert.rejects(values.deletePrefix("", { end: "m" }), q.OptionsError);
});

scenario("firstInPeriod sends the period and the age", async ({ values }, { puts }) => {
  await values.firstInPeriod("a", 100_000, "me");
  const sent = puts[0]?.conditions[0];
  assert(sent?.condition.case === "olderThan");
  assert.deepEqual([puts[0]?.period?.seconds, sent.condition.value.seconds], [100n, 90n]);
});
