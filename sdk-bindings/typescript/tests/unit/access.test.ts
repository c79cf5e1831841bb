/** Keys, Unix sockets, and agents that refuse a client. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { inspect } from "node:util";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { Code, ConnectError, type HandlerContext } from "@connectrpc/connect";
import {
  AccessDenied,
  BadKey,
  Client,
  type ClientOptions,
  type Interceptor,
  NotGranted,
  OptionsError,
  v1,
} from "quorate";
import { agent, serving } from "./servers.js";

const folder = mkdtempSync(join(tmpdir(), "quorate-"));
after(() => rmSync(folder, { recursive: true }));

function refusal(code: Code, reason: string): ConnectError {
  const info = new BinaryWriter().tag(1, WireType.LengthDelimited).string(reason);
  const error = new ConnectError(reason, code);
  error.details = [
    { type: "google.rpc.ErrorInfo", value: info.tag(2, WireType.LengthDelimited).string("quorate.v1").finish() },
  ];
  return error;
}

test("the key of the options or of the variable goes over a socket without TLS, and nowhere else", async (context) => {
  const server = agent((router) => {
    router.service(v1.AccessService, {
      getCaller: (_, { requestHeader }) => ({ shows: [requestHeader.get("authorization") ?? "nothing"] }),
    });
  });
  await once(server.listen(join(folder, "socket")), "listening");
  const keyFile = join(folder, "key");
  process.env.QUORATE_KEY_FILE = keyFile;
  context.after(() => {
    server.close();
    delete process.env.QUORATE_KEY_FILE;
  });
  const traced: Headers[] = [];
  const trace: Interceptor = (next) => (request) => {
    traced.push(request.header);
    return next(request);
  };
  const shown = async (options: Partial<ClientOptions>): Promise<string | undefined> => {
    const endpoints = [`unix:${folder}/missing`, `unix://${folder}/socket`];
    await using client = new Client({ endpoints, tls: { ca: "ca.pem" }, interceptors: [trace], ...options });
    assert.doesNotMatch(inspect(client, { depth: null }), /secret/);
    return (await client.caller()).shows[0];
  };
  const fails = (options: Partial<ClientOptions>, why: string): Promise<void> =>
    assert.rejects(
      shown(options),
      (error) => error instanceof OptionsError && error.message.includes(why) && !error.message.includes("secret"),
    );

  assert.equal(await shown({}), "nothing");
  await fails({ keyFile }, "cannot read");
  writeFileSync(keyFile, "\ufeff secret\r\n");
  for (const options of [{}, { keyFile }]) assert.equal(await shown(options), "Bearer secret");
  assert.equal(await shown({ key: "secret2" }), "Bearer secret2");
  assert.ok(traced.every((header) => !header.has("authorization")));
  await fails({ key: "secret", keyFile }, "not both");
  for (const [content, why] of [
    ["\r\n", "empty"],
    [Buffer.from("\ufeffsecret", "utf16le"), "UTF-16"],
    ["secret\nsecret", "malformed"],
    ["secret\u00e4", "malformed"],
    ["x".repeat(513), "malformed"],
    ["secret".repeat(1000), "malformed"],
  ] as const) {
    writeFileSync(keyFile, content);
    for (const options of [{}, { keyFile }]) await fails(options, why);
  }
  for (const one of ["unix:", "unix:api.sock", "unix://run/api.sock"]) await fails({ endpoints: [one] }, "absolute");
});

for (const [code, reason, kind] of [
  [Code.PermissionDenied, "ACCESS_DENIED", AccessDenied],
  [Code.Unauthenticated, "BAD_KEY", BadKey],
] as const) {
  test(`${reason} ends calls, watches and sessions`, async () => {
    const shown: (string | null)[] = [];
    const refuse = (_: unknown, { requestHeader }: HandlerContext): never => {
      shown.push(requestHeader.get("authorization"));
      throw refusal(code, reason);
    };
    const server = agent((router) => {
      router.service(v1.NameService, { getName: refuse, watchNames: refuse });
      router.service(v1.SessionService, { openSession: () => ({ ttl: { seconds: 3n } }), keepAlive: refuse });
      router.service(v1.LockService, { acquireLock: () => new Promise(() => {}) });
    });
    await serving(server, async (endpoint) => {
      await using client = new Client({ endpoints: [endpoint], key: "secret" });
      await assert.rejects(client.names.get("a"), kind);
      await assert.rejects(client.names.watch().next(), kind);
      assert.deepEqual(shown, ["Bearer secret", "Bearer secret"]);
      await using session = await client.openSession();
      await assert.rejects(session.lock("a").acquire(), kind);
      assert.equal(session.isValid(), false);
    });
  });
}

test("a wait that keeps its place needs no right to see", async () => {
  const refuse = (): Promise<never> => Promise.reject(refusal(Code.PermissionDenied, "ACCESS_DENIED"));
  const wait = (): Promise<never> => new Promise(() => {});
  const server = agent((router) => {
    router.service(v1.SessionService, { openSession: () => ({ ttl: { seconds: 600n } }), closeSession: () => ({}) });
    router.service(v1.QuorumService, { getQuorum: () => ({ quorum: { granted: true } }) });
    router.service(v1.LockService, { acquireLock: wait, getLock: refuse });
    router.service(v1.BarrierService, { enterBarrier: wait, getBarrier: refuse });
  });
  await serving(server, async (endpoint) => {
    await using client = new Client([endpoint]);
    await using session = await client.openSession();
    const options = { timeoutMs: 50, keepPlace: true };
    await assert.rejects(session.lock("a").acquire(options), NotGranted);
    await assert.rejects(session.barrier("b", { count: 2 }).enter(options), NotGranted);
  });
});
