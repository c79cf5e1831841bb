/**
 * Signing in and out. The key is kept in the storage of the tab. The page reloads when the key changes, so that it
 * shows nothing that only the previous account may see.
 *
 * @module
 */

import { Client } from "../src/web/index.js";
import { type Access, isSafeForKeys } from "./access.js";
import { confirm, input } from "./dialog.js";
import { make, part, put } from "./elements.js";

const KEY = "quorate.key";
const REFUSED = "quorate.refused";

/** Returns the key of this tab, and notes in `access` whether there is one. */
export function restoreKey(access: Access): string | undefined {
  try {
    const key = sessionStorage.getItem(KEY) ?? undefined;
    access.isSignedIn = key !== undefined;
    access.wasSignedOut = sessionStorage.getItem(REFUSED) !== null;
    sessionStorage.removeItem(REFUSED);
    return key;
  } catch {
    // The browser blocks storage. The page works without a key.
    return undefined;
  }
}

/** Asks for a key, and keeps it if the agent accepts it. */
export function signIn(): void {
  confirm({
    title: "Sign in",
    text: "The browser keeps the key until you sign out or close this tab. An administrator makes keys with “quorate access key create ACCOUNT”.",
    fields: [input("Access key", { name: "key", type: "password", required: "" })],
    verb: "Sign in",
    async act(value) {
      const client = new Client({ key: value("key") });
      const { caller } = await client.caller().finally(() => client.close());
      // An open agent ignores a token that does not look like a key, and names the browser's user.
      if (!caller?.credential || caller.credential.startsWith("os:")) throw new Error("This is not an access key");
      sessionStorage.setItem(KEY, value("key"));
      location.reload();
    },
  });
}

/** Forgets the key. */
export function signOut({ isRefused }: { readonly isRefused: boolean }): void {
  sessionStorage.removeItem(KEY);
  if (isRefused) sessionStorage.setItem(REFUSED, "");
  location.reload();
}

/** Draws the account, and says what it may not see. */
export function drawAccess({ account, isSignedIn, wasSignedOut, maySee, isFiltered, refusal }: Access): void {
  const [id, text] = isSignedIn ? ["sign-out", "Sign out"] : ["sign-in", "Sign in"];
  const offer = isSafeForKeys(location)
    ? make("button", [text], { type: "button", class: "action", id })
    : make("small", [
        "Here a key would travel in plain text. To sign in, ",
        make("a", ["use HTTPS"], { href: location.href.replace(/^http:/, "https:") }),
        ", or localhost if the agent has no certificate.",
      ]);
  put("account", make("span", [account]), offer);
  const notes: string[] = [];
  if (wasSignedOut)
    notes.push("You were signed out: the agent no longer accepts your key. It may be revoked or expired.");
  if (!maySee) notes.push(refusal);
  else if (isFiltered)
    notes.push(`Some paths are hidden from ${account}: locks, elections, barriers, names and values may be missing.`);
  put("access", ...notes.map((note) => make("p", [note])));
  part("access").hidden = notes.length === 0;
  document.body.classList.toggle("denied", !maySee);
}
