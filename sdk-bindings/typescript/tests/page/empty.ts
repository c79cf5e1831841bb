/** The page says that there is nothing only after the agent has said so. The cluster has no sessions and no services. */

import assert from "node:assert/strict";
import type { Page } from "playwright-core";

/** Parts of the page: the calls that each needs, and its text before and after their responses. */
const PARTS: readonly (readonly [id: string, needs: RegExp, before: string, after: string])[] = [
  ["view", /WatchMembership/, "view unknown", "stable"],
  ["nodes", /WatchMembership/, "Waiting for the first answer", "this agent"],
  ["problems", /WatchMembership|ListVoters|WatchRecovery|ListServices/, "not known yet", "No problems"],
  ["services", /WatchRecovery|ListServices/, "Not known yet", "No service is defined"],
  ["programs", /WatchRecovery/, "Not known yet", "No program takes part"],
  ["sessions", /WatchEvents/, "Not known yet", "No session is open"],
  ["locks", /WatchEvents/, "Not known yet", "None is held"],
  ["elections", /WatchEvents/, "Not known yet", "None is held"],
  ["names", /WatchEvents/, "Not known yet", "None is held"],
  ["barriers", /WatchEvents/, "Not known yet", "Nobody waits at a barrier"],
  ["timeline", /ListHistory/, "known yet", "This is the beginning of the history"],
];
const CALLS = ["WatchMembership", "WatchEvents", "WatchRecovery", "ListServices", "ListVoters", "ListHistory"];

/** Opens the page once for each call, and holds that call back until all others are answered. */
export async function checkEmptyTexts(newPage: () => Promise<Page>, url: string): Promise<void> {
  for (const call of CALLS) {
    const page = await newPage();
    let release = () => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    await page.route(`**/${call}`, (route) => released.then(() => route.continue()));
    await page.goto(url);
    const shows = (id: string, text: string) => page.locator(`#${id}`, { hasText: text }).waitFor();
    const waiting = PARTS.filter(([, needs]) => needs.test(call));
    for (const [id, needs, , after] of PARTS) if (!needs.test(call)) await shows(id, after);
    for (const [id, , before] of waiting) {
      const text = await page.locator(`#${id}`).textContent();
      assert.ok(text?.includes(before), `without ${call}, #${id} says: ${text}`);
    }
    if (call === "WatchRecovery") {
      await page.locator('#nodes [data-node="n1"]').click();
      await shows("nodes", "Its services are not known yet");
    }
    release();
    for (const [id, , , after] of waiting) await shows(id, after);
    if (call === "WatchRecovery") await shows("nodes", "No service runs on this node");
    await page.close();
  }
}
