/** Signing in, actions and hidden paths on the page. The cluster has n1 with db and web, and n2, which is drained. */

import assert from "node:assert/strict";
import { userInfo } from "node:os";
import type { Locator, Page } from "playwright-core";
import type { Client, v1 } from "quorate";
import { OwnAgent } from "../cluster/own-agent.js";

/** A browser whose user may not see the cluster gets a text and the sign-in, which works over HTTPS. */
export async function checkRefusal(page: Page): Promise<void> {
  await using agent = new OwnAgent();
  await agent.startWithOwnCa();
  // The agent's own user has every right until it has an account.
  const rules = `accounts.app.may = ["see"]\naccounts.guest = { shows = ["os:${userInfo().uid}"], may = [] }`;
  await agent.command("access", "apply", "--yes", agent.write("rules", rules));
  const key = await agent.command("access", "key", "create", "app");
  for (const scheme of ["http", "https"]) {
    await page.goto(`${scheme}://${agent.httpAddress}/`);
    await page.getByText("The account guest may not see this cluster").waitFor();
    await page.locator("main").waitFor({ state: "hidden" });
  }
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByLabel("Access key").fill(key.trim());
  await page.getByRole("dialog").getByRole("button", { name: "Sign in" }).click();
  await page.locator("#account", { hasText: "app" }).waitFor();
  await page.locator('#nodes [data-node="n1"]').getByText("member, has quorum").waitFor();
  await page.close();
}

/** Runs the checks as the agents' user. A screenshot of a confirmation goes to `screenshot`. */
export async function checkAccess(page: Page, client: Client, screenshot: string | undefined): Promise<void> {
  const rules = (bob: string[]) => ({
    accounts: [
      { name: "alice", may: ["see", "operate"] },
      { name: "bob", may: bob },
    ],
    spaces: [{ path: "page/lock", owner: "alice" }],
  });
  const allowBob = (...rights: string[]) =>
    client.call(({ access }, how) => access.applyAccessRules({ rules: rules(rights) }, how));
  await allowBob();
  const keyOf = (account: string): Promise<v1.CreateAccessKeyResponse> =>
    client.call(({ access }, how) => access.createAccessKey({ account }, how));
  const [alice, bob] = [await keyOf("alice"), await keyOf("bob")];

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

  await shows("account", "root");
  assert.equal(await page.locator("[data-verb]").count(), 0, "actions need a key, also for root");
  await signIn("wrong");
  await dialog.getByText(/not an access key|BAD_KEY/).waitFor();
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
  await button("Sign out").click();
  await shows("account", "root");
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);
  // Only root sees the credentials in the history.
  await page
    .locator("#timeline .entry", { hasText: /alice changed.*n2/ })
    .first()
    .click();
  await shows("timeline", `key:${alice.key?.keyId}`);

  // The open page follows changes of the rules.
  await shows("locks", "page/lock");
  await allowBob("see");
  await signIn(bob.secret);
  await shows("access", "Some paths are hidden from bob");
  await allowBob();
  await shows("access", "bob may not see this cluster");
  await page.locator("main").waitFor({ state: "hidden" });
  await allowBob("see", "operate:web");
  await shows("access", "Some paths are hidden from bob");
  await page.locator("#locks", { hasText: "page/other", hasNotText: "page/lock" }).waitFor();

  await act("Stop", "web", "stay stopped");
  await service("web").getByText("stopped").waitFor();
  await page.locator('[data-node="n2"]').click();
  assert.deepEqual(await page.locator("[data-verb]").allTextContents(), ["Start"], "bob may control only web");
  await act("Start", "web", "starts web");
  await service("web").getByText("on n1, ready").waitFor();
  await client.call(({ access }, how) => access.revokeAccessKey({ keyId: bob.key?.keyId ?? "" }, how));
  await shows("access", "You were signed out");
  await shows("locks", "page/lock");
  await page.getByText("Some paths are hidden").waitFor({ state: "detached" });
}
