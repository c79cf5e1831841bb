/** Key files and TLS files that are renewed while a client lives. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import * as q from "quorate";
import { LIMIT_MS, until } from "./agents.js";
import { OwnAgent } from "./own-agent.js";

/** Waits until a keepalive that is sent from now on is answered. */
async function renewed(session: q.Session): Promise<void> {
  const since = performance.now();
  await until(() => {
    assert(session.isValid(), "the session lives");
    return session.leftMs > session.ttlMs - (performance.now() - since) + 10;
  }, "the session is renewed");
}

for (const when of ["at once", "later"]) {
  test(`locks and watches go on with a new key, when the old one is revoked ${when}`, {
    timeout: LIMIT_MS,
  }, async () => {
    await using agent = new OwnAgent();
    await agent.start();
    await agent.addAccount();
    const old = await agent.newKey();
    await using client = new q.Client({ endpoints: [agent.endpoint], keyFile: join(agent.folder, "key"), rounds: 1 });
    const session = await client.openSession({ ttlMs: 3000 });
    const other = await client.openSession({ ttlMs: LIMIT_MS });
    const lock = session.lock("a/lock");
    await lock.acquire();
    await using watch = client.names.watch("a/name");
    await watch.next();
    const waiting = other.lock("a/lock").acquire({ timeoutMs: LIMIT_MS });
    await renewed(session);

    const current = await agent.newKey();
    if (when === "later") {
      await until(async () => (await client.caller()).shows.includes(`key:${current}`), "the new key is shown");
    }
    await agent.command("access", "key", "revoke", old);
    await session.bind("a/name");
    for await (const { message } of watch) {
      if (message.case === "bound" || (message.case === "snapshot" && message.value.bindings.length > 0)) break;
    }
    await renewed(session);
    assert.equal((await client.locks.get("a/lock")).holders[0]?.sessionId, session.id);
    await lock.release();
    await waiting;
    await Promise.all([session.close(), other.close()]);

    await agent.command("access", "key", "revoke", current);
    await assert.rejects(client.caller(), q.BadKey);
    await agent.newKey();
    await client.caller();
  });
}

test("renewed TLS files are used for the next connection", { timeout: LIMIT_MS }, async () => {
  await using agent = new OwnAgent();
  const [old, next] = [agent.authority("old"), agent.authority("new")];
  const read = (folder: string, name: string) => readFileSync(join(folder, name), "utf8");
  const fromWindows = (name: string) => `\ufeff${read(next, name).replaceAll("\n", "\r\n")}`;
  const copy = (name: string) => agent.write(name, read(old, name));
  const tls = { ca: copy("ca.pem"), certificate: copy("alice.pem"), key: copy("alice.key") };
  await agent.start(old);
  await using client = new q.Client({ endpoints: [agent.endpoint], tls });
  const restart = async (authority: string) => {
    await agent.start(authority);
    await until(() => client.agent().catch(() => false), "the client connects again");
  };
  await client.agent();

  agent.write("alice.pem", fromWindows("alice.pem"));
  await restart(old);

  agent.write("alice.key", fromWindows("alice.key"));
  agent.write("ca.pem", read(next, "ca.pem").repeat(2).slice(0, -100));
  await restart(old);

  agent.write("ca.pem", fromWindows("ca.pem"));
  // The connection stays.
  await client.agent();
  await restart(next);

  const both = agent.write("both.pem", fromWindows("alice.key") + fromWindows("alice.pem"));
  await using joined = new q.Client({ endpoints: [agent.endpoint], tls: { ca: tls.ca, certificate: both, key: both } });
  await joined.agent();
});

test("the file of the cluster's own CA serves as CA, certificate and key", { timeout: LIMIT_MS }, async () => {
  await using agent = new OwnAgent();
  await agent.startWithOwnCa();
  const file = join(agent.folder, "app.pem");
  await agent.command("access", "certificate", "create", "app", file, "--may=see");
  await using client = new q.Client({ endpoints: [agent.endpoint], tls: { ca: file, certificate: file, key: file } });
  assert.equal((await client.caller()).caller?.account, "app");

  await agent.command("access", "certificate", "create", "next", file, "--may=see", "--force");
  await agent.startWithOwnCa();
  await until(() => client.agent().catch(() => false), "the client connects again");
  assert.equal((await client.caller()).caller?.account, "next");
});
