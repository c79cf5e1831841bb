/**
 * What the user of the page may do. The agent decides; the page only avoids calls that would be refused. This module
 * uses neither the page nor the network.
 *
 * @module
 */

import type * as v1 from "../src/v1.js";
import { AccessMode } from "../src/v1.js";

/** The account of the user, and its rights. */
export class Access {
  /** Whether the page sends a key. */
  isSignedIn = false;
  /** Whether the page signed out because the agent refused its key. */
  wasSignedOut = false;
  /** Whether the rules hide some paths. */
  isFiltered = false;
  /** The last response of GetCaller. */
  known: v1.GetCallerResponse | undefined;

  get account(): string {
    return this.known?.caller?.account ?? "";
  }

  get maySee(): boolean {
    return this.known?.mode !== AccessMode.ENFORCED || this.#has("see");
  }

  /** Says who may not see the cluster, and what helps. */
  get refusal(): string {
    const credential = this.known?.caller?.credential ?? "";
    const signIn = "Sign in with the key of an account that has the right “see”";
    const isAnonymous = this.account === "anonymous";
    if (isAnonymous && !credential.startsWith("os:")) return `This cluster is not public. ${signIn}.`;
    const who = isAnonymous ? `OS user ${credential.slice("os:".length)}` : `account ${this.account}`;
    const command = `sudo quorate access grant ${isAnonymous ? credential : this.account} see`;
    return `The ${who} may not see this cluster. ${signIn}, or run on a member: ${command}`;
  }

  /** Whether the user may control a service or, without one, nodes. That needs a key in every mode. */
  mayOperate(service?: string): boolean {
    return this.isSignedIn && (this.#has("operate") || (service !== undefined && this.#has(`operate:${service}`)));
  }

  #has(right: string): boolean {
    return this.known?.may.some((one) => one === right || one === "root") ?? false;
  }
}

/** Whether a key can be sent to this address without crossing the network in plain text. */
export function isSafeForKeys({ protocol, hostname }: Pick<URL, "protocol" | "hostname">): boolean {
  return protocol === "https:" || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
}
