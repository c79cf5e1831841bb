/** Where the page offers sign-in, and whom it offers actions. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { v1 } from "quorate";
import { Access, isSafeForKeys } from "../../page/access.js";

test("keys are sent only to this machine, or with TLS", () => {
  for (const url of ["http://localhost:7601", "http://127.0.0.2", "http://[::1]", "https://n1.example"]) {
    assert.equal(isSafeForKeys(new URL(url)), true, url);
  }
  for (const url of ["http://n1:7601", "http://192.0.2.1", "http://localhost.example", "http://127.0.0.1.example"]) {
    assert.equal(isSafeForKeys(new URL(url)), false, url);
  }
});

test("a caller without the right to see is told what helps", () => {
  const refusal = (account: string, credential: string): string =>
    Object.assign(new Access(), { known: create(v1.GetCallerResponseSchema, { caller: { account, credential } }) })
      .refusal;
  assert.match(refusal("anonymous", ""), /^This cluster is not public\. Sign in [^:]*$/);
  assert.match(refusal("anonymous", "os:eve"), /^The OS user eve may not see .* grant os:eve see$/);
  assert.match(refusal("jobs", "key:1"), /^The account jobs may not see .* grant jobs see$/);
});

test("actions need a key and a right", () => {
  const offered = (isSignedIn: boolean, right: string): boolean[] => {
    const access = Object.assign(new Access(), {
      isSignedIn,
      known: create(v1.GetCallerResponseSchema, { may: [right] }),
    });
    return [undefined, "web", "web2"].map((service) => access.mayOperate(service));
  };
  assert.deepEqual(offered(true, "root"), [true, true, true]);
  assert.deepEqual(offered(true, "operate:web"), [false, true, false]);
  assert.deepEqual(offered(true, "use"), [false, false, false]);
  assert.deepEqual(offered(false, "operate"), [false, false, false]);
});
