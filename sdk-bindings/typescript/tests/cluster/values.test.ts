/** Listings, leases and caches, with real agents. */

import assert from "node:assert/strict";
import * as q from "quorate";
import { scenario, until } from "./agents.js";

scenario("a listing shows one revision", async ({ values }) => {
  for (let block = 10; block < 22; block += 1) {
    const entries = Array.from({ length: 100 }, (_, index) => [`ledger/${block * 100 + index}`, "x"]);
    await values.change({ put: Object.fromEntries(entries) });
  }
  let total = 0;
  for await (const { value } of values.list("ledger/")) {
    if (total === 0) await values.change({ put: { "ledger/1000": "", "ledger/2199": "xx" } });
    total += value.length;
  }
  assert.equal(total, 1200);
  assert.equal((await values.deletePrefix("ledger/")).deleted, 1200);
});

scenario("the values of a lease leave a cache together", async ({ values }) => {
  const { id } = await values.grantLease(600_000);
  await using cache = await values.cache("leased/");
  await values.change({ put: { "leased/a": "", "leased/b": "" }, lease: id });
  await cache.waitChanged({ version: 1 });
  assert.deepEqual([cache.entries().size, cache.get("leased/a")?.leaseId], [2, id]);
  await values.revokeLease(id);
  await cache.waitChanged({ version: 2 });
  assert.equal(cache.entries().size, 0);
  await assert.rejects(values.renewLease(id), q.LeaseNotFound);
});

scenario("a cache has all bindings of a shared name", async (client) => {
  await using first = await client.openSession();
  await using second = await client.openSession();
  await first.bind("cached/a", "", { shared: true });
  await using cache = await client.names.cache("cached/");
  const holders = () => cache.get("cached/a")?.map(({ sessionId }) => sessionId);
  await second.bind("cached/a", "", { shared: true });
  await until(() => holders()?.length === 2, "both hold the name");
  await first.close();
  await until(() => holders()?.join() === second.id, "one is left");
  await second.close();
  await until(() => cache.entries().size === 0, "the name is free");
});
