/** Signing in, actions and hidden paths on the page. The cluster has n1 with db and web, and n2, which is drained. */

import assert from "node:assert/strict";
import type { Locator, Page } from "playwright-core";
import { Client, v1 } from "quorate";

/** Runs the checks, and leaves the cluster in the mode `open`. A screenshot of a confirmation goes to `screenshot`. */
export async function checkAccess(page: Page, client: Client, screenshot: string | undefined): Promise<void> {
  const rules = (anonymous: string[]) => ({
    accounts: [
      { name: "admin", may: ["root"] },
      { name: "alice", may: ["see", "operate"] },
      { name: "anonymous", may: anonymous },
      { name: "bob", may: ["see", "operate:web"] },
    ],
    spaces: [{ path: "page/lock", owner: "alice" }],
  });
  await client.call(({ access }, how) => access.applyAccessRules({ rules: rules([]) }, how));
  const keyOf = (account: string): Promise<v1.CreateAccessKeyResponse> =>
    client.call(({ access }, how) => access.createAccessKey({ account }, how));
  const [root, alice, bob] = [await keyOf("admin"), await keyOf("alice"), await keyOf("bob")];
  await using admin = new Client({ endpoints: client.endpoints, key: root.secret });

  const dialog = page.getByRole("dialog");
  const button = (name: string, within: Page | Locator = page): Locator =>
    within.getByRole("button", { name, exact: true });
  const shows = (part: string, text: string | RegExp): Promise<void> =>
    page.locator(`#${part}`, { hasText: text }).waitFor();
  const service = (name: string): Locator =>
    page.locator("#services tr", { has: page.getByRole("rowheader", { name }) });
  const signIn = async (key: string): Promise<void> => {
    await button("Sign in").click();
    await dialog.getByLabel("Access key").fill(key);
    await button("Sign in", dialog).click();
  };
  const act = async (verb: string, target: string, says: string): Promise<void> => {
    await button(`${verb} ${target}`).click();
    await dialog.getByText(says).waitFor();
    if (screenshot && verb === "Move") await page.screenshot({ path: screenshot });
    await button(verb, dialog).click();
    await dialog.waitFor({ state: "detached" });
  };

  await shows("account", "anonymous");
  assert.equal(await page.locator("[data-verb]").count(), 0, "actions need a key, also in the mode open");
  await signIn("wrong");
  await dialog.getByText("not an access key").waitFor();
  await button("Cancel").click();
  await signIn(alice.secret.slice(0, -1));
  await dialog.getByText("BAD_KEY").waitFor();
  await button("Cancel").click();
  await signIn(alice.secret);
  await shows("account", "alice");

  let sent = 0;
  page.on("request", (request) => {
    if (request.url().endsWith("/ControlService")) sent += 1;
  });
  await button("Stop db").click();
  await dialog.getByText("stop, too: web").waitFor();
  await button("Cancel").click();
  assert.equal(sent, 0, "nothing is sent without a confirmation");
  await page.locator('[data-node="n2"]').click();
  await act("Undrain", "n2", "may run on n2 again");
  await button("Drain n2").waitFor();
  await act("Move", "db", "unavailable in between");
  await service("web").getByText("on n2, ready").waitFor();
  await act("Drain", "n2", "It now runs db");
  await service("web").getByText("on n1, ready").waitFor();
  await page
    .locator("#timeline .entry", { hasText: /alice.*n2/ })
    .first()
    .click();
  await shows("timeline", `key:${alice.key?.keyId}`);
  await button("Sign out").click();
  await shows("account", "anonymous");
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);

  // The open page follows changes of the rules.
  await shows("locks", "page/lock");
  await admin.call(({ access }, how) => access.setAccessMode({ mode: v1.AccessMode.ENFORCED }, how));
  await shows("access", "anonymous may not see this cluster");
  await page.locator("main").waitFor({ state: "hidden" });
  await admin.call(({ access }, how) => access.applyAccessRules({ rules: rules(["see"]) }, how));
  await shows("access", "Some paths are hidden");
  await page.locator("#locks", { hasText: "page/other", hasNotText: "page/lock" }).waitFor();

  await signIn(bob.secret);
  await act("Stop", "web", "stay stopped");
  await service("web").getByText("stopped").waitFor();
  await page.locator('[data-node="n2"]').click();
  assert.deepEqual(await page.locator("[data-verb]").allTextContents(), ["Start"], "bob may control only web");
  await act("Start", "web", "starts web");
  await service("web").getByText("on n1, ready").waitFor();
  await admin.call(({ access }, how) => access.revokeAccessKey({ keyId: bob.key?.keyId ?? "" }, how));
  await shows("access", "You were signed out");
  await shows("access", "Some paths are hidden from anonymous");

  await admin.call(({ access }, how) => access.setAccessMode({ mode: v1.AccessMode.OPEN }, how));
  await shows("locks", "page/lock");
  await page.getByText("Some paths are hidden").waitFor({ state: "detached" });
}
