/**
 * The page in a real browser, with the agents that QUORATE_ENDPOINTS names: it shows what the cluster has and runs, and what
 * happens to it. It drains the second agent and kills the third. With a file as its argument, a screenshot is left there.
 * A second file gets one of a confirmation.
 *
 * The browser is CHROMIUM, or what `chromium` is. With QUORATE_PAGE, a folder, the files of the page are those there, and not
 * those that the agents were built with.
 */

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type Browser, chromium, type Page } from "playwright-core";
import { Client, type v1 } from "quorate";
import { checkAccess, checkRefusal } from "./access.js";
import { checkEmptyTexts } from "./empty.js";
import { Program } from "./program.js";

/** Generous: machines are busy. How long it took is printed. */
const LIMIT_MS = 60_000;
const ARGUMENTS = ["--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking"];

const endpoints = (process.env.QUORATE_ENDPOINTS ?? "").split(",");
assert.equal(endpoints.length, 3, "QUORATE_ENDPOINTS must name three agents");
const [first, , third] = await Promise.all(endpoints.map(agentAt));
assert.ok(first && third);

// The cluster is still empty.
{
  await using browser = await launch();
  await checkEmptyTexts(() => newPage(browser), `http://${first.httpAddress}/`);
  await checkRefusal(await newPage(browser));
}

await using client = new Client(endpoints);
await using own = new Client([endpoints[0] ?? ""]);
await using session = await client.openSession({ label: "page test", ttlMs: 30_000 });
await session.lock("page/lock").acquire();
await session.election("page/election", "the boss").campaign();
await session.bind("page/name", "10.0.0.1");
const gate = session.barrier("page/gate", { least: 2, most: 3 });
const waiting = gate.enter();

// What runs at the third agent, while that is there.
const brief = { seconds: 0n, nanos: 100_000_000 };
const single = { grace: brief, lossTimeout: brief };
const program = { case: "program" as const, value: { command: ["sleep", "600"] } };
const placement = { preferred: ["n3"] };
await client.call(({ recovery }, how) =>
  recovery.applyServices(
    {
      services: [
        { name: "db", description: "What the shop knows", kind: program, placement, ...single },
        { name: "web", kind: program, requires: ["db"], placement: { with: "db" }, ...single },
        { name: "metrics", kind: program, placement: { count: { case: "everyMember", value: {} } } },
        { name: "report", kind: program },
      ],
    },
    how,
  ),
);
await control({ action: { case: "disable", value: { service: "report", reason: "eats memory" } } });

// More records than the page shows at first.
for (let minutes = 10; minutes < 70; minutes++) {
  const setting = { name: "voter_grace", value: `${minutes}m` };
  await client.call(({ admin }, how) => admin.setSetting(setting, how));
}

const browser = await launch();
try {
  const page = await newPage(browser);
  const refused: string[] = [];
  page.on("request", (request) => {
    const isOwn = request.url().startsWith(`http://${first.httpAddress}/`) || request.url().startsWith("data:");
    if (!isOwn) refused.push(request.url());
  });
  page.on("pageerror", (error) => refused.push(String(error)));
  await page.goto(`http://${first.httpAddress}/`);
  const shows = (part: string, text: string | RegExp) => page.locator(`#${part}`, { hasText: text }).waitFor();
  await shows("view", "stable");
  await shows("quorum", "epoch");
  const node = (name: string) => page.locator(`#nodes [data-node="${name}"]`);
  for (const name of ["n1", "n2", "n3"]) await node(name).getByText("member, has quorum").waitFor();
  await node("n1").getByText("this agent, voter").waitFor();
  assert.equal(await page.locator("#nodes .cross").count(), 0, "all connections are up");
  await shows("sessions", "page test");
  await shows("locks", "page/lock");
  await shows("elections", "the boss");
  await shows("names", "10.0.0.1");
  await shows("barriers", "page/gate");
  await shows("barriers", "rendezvous of 2 to 3 sessions");
  const service = (name: string) => page.locator("#services tr", { has: page.getByRole("rowheader", { name }) });
  await service("web").getByText("on n3, ready").waitFor();
  await node("n3").getByText("web", { exact: true }).waitFor();
  await service("metrics").getByText("3 of 3 ready").waitFor();
  await service("report").getByText("disabled").waitFor();
  await shows("services", "eats memory");
  await shows("stage", "recovered");

  // Values are shown while there are any: the first ones, as text, and without their bytes.
  const values = page.locator("#values");
  assert.equal(await values.count(), 0, "there is no value yet");
  const paths = Array.from({ length: 101 }, (_, index) => `page/<b>${String(index).padStart(3, "0")}`);
  const { revision } = await client.values.change({ put: Object.fromEntries(paths.map((path) => [path, "a secret"])) });
  await values.getByRole("row", { name: `page/<b>099 ${revision} ` }).waitFor();
  await values.getByText("and more", { exact: true }).waitFor();
  assert.equal(await values.locator("tbody tr").count(), 100);
  assert.equal(await values.getByText(/<b>100|secret/).count(), 0);
  const listing = "**/quorate.v1.ValueService/ListValues";
  await page.route(listing, (route) => route.abort());
  await shows("values", "not available");
  await shows("stage", "recovered");
  await page.unroute(listing);
  await shows("values", "and more");
  await client.values.change({ delete: paths });
  await values.waitFor({ state: "detached" });

  // The timeline goes back to the beginning of the cluster, as far as it is scrolled.
  const entry = (text: string | RegExp) => page.locator("#timeline .entry", { hasText: text });
  await entry("voter_grace: 1h 9m").waitFor();
  const beginning = entry("n1, n2 and n3 joined");
  assert.equal(await beginning.count(), 0, "only the newest entries are shown at first");
  await page.locator("#timeline").evaluate((timeline) => timeline.scrollTo(0, timeline.scrollHeight));
  await beginning.waitFor();
  await beginning.click();
  await shows("timeline", "Agree on members");
  await page.keyboard.press("Escape");
  await page.locator("#timeline .details").waitFor({ state: "detached" });

  // Recovery is shown as it goes: a program takes part, and a node is drained.
  const importer = new Program(own, { name: "importer", level: 1 });
  const recovering = async () => {
    await shows("stage", "level 1");
    await shows("programs", "recover: under way");
    await shows("recovery", "importer on n1: recovers");
  };
  await recovering();
  importer.recover();
  await shows("programs", "resume: done");
  await shows("stage", "recovered");
  await control({ action: { case: "drain", value: { nodeName: "n2", reason: "a new disk" } } });
  await shows("recovery", "n2: a new disk");
  await shows("problems", "n2 is drained");
  await node("n2").getByText("drained").waitFor();
  await service("metrics").getByText("2 of 2 ready").waitFor();
  await shows("stage", "recovered");

  // What happens is shown: a lock goes and comes.
  await session.lock("page/other").acquire();
  await shows("locks", "page/other");
  await page.getByLabel("names").check();
  await page.getByLabel("barriers").check();
  await entry(/page test .* holds page\/other/).waitFor();
  await gate.abort("the test has seen it");
  await assert.rejects(waiting);
  await entry("page/gate, generation 1: broken").waitFor();

  // A node can be selected with the keyboard, which stays there while the figures change.
  await node("n3").press("Enter");
  await page.getByRole("region", { name: "Details of n3" }).getByText("connection", { exact: true }).waitFor();

  importer.hold();
  const killed = performance.now();
  process.kill(third.pid, "SIGKILL");
  await node("n3").getByText("unreachable").waitFor();
  const lost = (performance.now() - killed) / 1000;
  await page.locator("#nodes .cross").waitFor();
  await shows("problems", "n3: unreachable");
  assert.equal(await node("n3").evaluate((shown) => shown === document.activeElement), true, "the focus stays");
  await entry("n3 was lost").click();
  await shows("timeline", "n2 saw: connection reset, on network default");
  await recovering();
  for (const name of ["db", "web"]) await service(name).getByText("on n1, ready").waitFor();
  if (process.argv[2]) {
    for (const topic of ["operators", "names", "barriers"]) await page.getByLabel(topic).uncheck();
    await writeFile(process.argv[2], await page.screenshot());
    await page.getByLabel("names").check();
  }
  await session.bind("page/<i>name", "<i>italic");
  await entry("holds page/<i>name").waitFor();
  await shows("names", "<i>italic");
  assert.equal(await page.locator("i").count(), 0, "what users write stays text");
  const size = page.viewportSize();
  await page.setViewportSize({ width: 360, height: 640 });
  const overflow = () => document.documentElement.scrollWidth - window.innerWidth;
  assert.equal(await page.evaluate(overflow), 0, "the page is as wide as a phone");
  if (size) await page.setViewportSize(size);
  importer.recover();
  await shows("stage", "recovered");
  await entry(/recovery finished after/).waitFor();
  await shows("timeline", "Recover services");
  const recovered = (performance.now() - killed) / 1000;
  console.log(
    `The page showed the loss of a node ${lost.toFixed(2)} s after its kill -9, and recovery after ${recovered.toFixed(2)} s`,
  );

  importer.leave();
  await checkAccess(page, own, process.argv[3]);

  // An agent that stands still is said to.
  process.kill(first.pid, "SIGSTOP");
  try {
    await page.getByRole("alert").getByText("No answer from n1").waitFor();
  } finally {
    process.kill(first.pid, "SIGCONT");
  }
  await page.getByRole("alert").waitFor({ state: "hidden" });
  await shows("stage", "recovered");
  assert.deepEqual(refused, [], "the page needs nothing from elsewhere, and has no errors");
} finally {
  await browser.close();
}

function launch(): Promise<Browser> {
  return chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ARGUMENTS });
}

async function newPage(browser: Browser): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 1000 }, ignoreHTTPSErrors: true });
  page.setDefaultTimeout(LIMIT_MS);
  if (process.env.QUORATE_PAGE) await servePage(page, process.env.QUORATE_PAGE);
  return page;
}

/** Has the page come from a folder, with all that the agent says of it. */
async function servePage(page: Page, folder: string): Promise<void> {
  for (const [path, name] of [
    ["/", "index.html"],
    ["/page.css", "page.css"],
    ["/page.js", "page.js"],
  ] as const) {
    await page.route(
      (url) => url.pathname === path,
      async (route) => route.fulfill({ response: await route.fetch(), body: await readFile(join(folder, name)) }),
    );
  }
}

async function control(request: MessageInitShape<typeof v1.ControlServiceRequestSchema>): Promise<void> {
  await client.call(({ recovery }, how) => recovery.controlService(request, how));
}

async function agentAt(endpoint: string): Promise<v1.Agent> {
  await using one = new Client([endpoint]);
  const { agent } = await one.agent();
  assert.ok(agent);
  return agent;
}
