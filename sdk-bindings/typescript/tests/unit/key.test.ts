/** Renewed key files, and keys that must stay on this machine. */

import assert from "node:assert/strict";
import dgram from "node:dgram";
import dns from "node:dns";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { BadKey, Client, type ClientOptions, Unavailable, v1 } from "quorate";
import { loadKey } from "#dist/node/key.js";
import { areLocal } from "#dist/node/plaintext.js";
import { agent, serving } from "./servers.js";

test("the last good key stays while its file cannot be used", (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-"));
  context.after(() => rmSync(folder, { recursive: true }));
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  context.mock.method(Date, "now", () => nowMs);
  const file = join(folder, "key");
  writeFileSync(file, "first-key");
  const key = loadKey(undefined, file);
  for (const content of ["", "second", "two words\n"]) {
    writeFileSync(file, content);
    assert.equal(key?.reload(), "first-key");
  }
  rmSync(file);
  assert.equal(key?.reload(), "first-key");
  writeFileSync(file, "short\n");
  assert.equal(key?.get(), "first-key");
  nowMs = 1001;
  assert.equal(key?.get(), "short");
});

test("which addresses are local", async () => {
  const source = async (to: string) => (to.includes(":") ? "2001:db8::1" : "192.0.2.1");
  const own = ["127.0.0.2", "::1", "::ffff:127.0.0.1", "0.0.0.0", "::", "192.0.2.1", "2001:DB8:0::1"];
  assert(await areLocal(own, source));
  for (const other of ["192.0.2.2", "2001:db8::2", "::2"]) assert(!(await areLocal([...own, other], source)), other);
  assert(!(await areLocal(["192.0.2.1"], async () => undefined)));
});

test("without TLS, a key is not sent to another machine", async (context) => {
  // Node alone would find the server at localhost.
  let addresses: string[] = [];
  context.mock.method(dns.promises, "lookup", async (host: string) => {
    if (addresses.length === 0) throw new Error("unknown");
    return (host === "localhost" ? addresses : [host]).map((address) => ({ address, family: 4 }));
  });
  context.mock.method(dgram.Socket.prototype, "connect", () => assert.fail("no route"));
  let calls = 0;
  const server = agent((router) => {
    router.service(v1.AccessService, { getCaller: () => ({ shows: [String(++calls)] }) });
  });
  await serving(server, async (near) => {
    const far = near.replace("127.0.0.1", "localhost");
    const call = async (options: ClientOptions) => {
      await using client = new Client(options);
      await client.caller();
    };
    await using client = new Client({ endpoints: [far, far], key: "qk.secret", rounds: 1 });
    await assert.rejects(client.caller(), Unavailable);
    addresses = ["127.0.0.1", "192.0.2.2"];
    const withheld = (error: unknown) =>
      error instanceof BadKey && !error.outcomeUnknown && error.message.includes(`key is not sent to ${far}, because`);
    await assert.rejects(client.values.put("a", ""), withheld);
    await assert.rejects(client.names.watch().next(), withheld);
    const program = { prepare() {}, recover() {}, resume() {} };
    await assert.rejects(client.participate({ name: "a" }, program), withheld);
    assert.equal(calls, 0);

    await call({ endpoints: [far, near], key: "qk.secret" });
    await call({ endpoints: [far] });
    process.env.QUORATE_ALLOW_PLAINTEXT_KEY = "1";
    await call({ endpoints: [far], key: "qk.secret" }).finally(() => delete process.env.QUORATE_ALLOW_PLAINTEXT_KEY);
    addresses = ["127.0.0.1"];
    await client.caller();
  });
});

test("an endpoint may be an IPv6 address", async () => {
  const server = agent((router) => {
    router.service(v1.AccessService, { getCaller: (_, { url }) => ({ shows: [new URL(url).hostname] }) });
  });
  await serving(server, async (endpoint) => {
    await using client = new Client({
      endpoints: [endpoint.replace("127.0.0.1", "[::ffff:7f00:1]")],
      key: "qk.secret",
    });
    assert.deepEqual((await client.caller()).shows, ["[::ffff:7f00:1]"]);
  });
});
