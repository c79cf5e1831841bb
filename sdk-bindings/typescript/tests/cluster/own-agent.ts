/** An agent for one test, with access rules or TLS. QUORATE_TEST_PROGRAMS names the folder with the programs. */

import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "./agents.js";

const PROGRAMS = process.env.QUORATE_TEST_PROGRAMS ?? "";

/** A cluster of one node. */
export class OwnAgent implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "quorate-"));
  endpoint = "";
  httpAddress = "";
  #peer = "";
  #process: ChildProcess | undefined;

  /** Starts or restarts the agent, and waits for quorum. With the folder of an authority, it requires TLS. */
  start(ca?: string): Promise<void> {
    return this.#start(
      ca ? `tls.api = { certificate = "${ca}/n1.pem", key = "${ca}/n1.key", client_ca = "${ca}/ca.pem" }` : "",
    );
  }

  /** The same with the cluster's own CA. */
  startWithOwnCa(): Promise<void> {
    return this.#start('tls = { peer.authority = "cluster", api.authority = "cluster" }');
  }

  async #start(tls: string): Promise<void> {
    await this.#stop();
    if (!this.endpoint) [this.endpoint = "", this.#peer = "", this.httpAddress = ""] = await freeAddresses(3);
    const config = `
      cluster = "own"
      node_name = "n1"
      data_dir = "${this.folder}/data"
      api.listen = "${this.endpoint}"
      http.listen = "${this.httpAddress}"
      quorum = { bootstrap_expect = 1, lease = "500ms" }
      timing = { busy_poll = "off", form_time = "100ms", redial_max = "200ms" }
      network = [{ name = "default", listen = "${this.#peer}" }]
      ${tls}`;
    this.#process = spawn(join(PROGRAMS, "quorated"), ["--config", this.write("config", config)], { stdio: "ignore" });
    await this.command("quorum");
  }

  /** Repeats a command of the operator until it succeeds. Returns its output. */
  async command(...words: string[]): Promise<string> {
    const all = ["--endpoint", `unix:${this.folder}/data/api.sock`, ...words];
    let output: string | undefined;
    await until(async () => {
      output = (await promisify(execFile)(join(PROGRAMS, "quorate"), all).catch(() => undefined))?.stdout;
      return output !== undefined;
    }, words.join(" "));
    return output ?? "";
  }

  /** Adds the account `app`. */
  async addAccount(): Promise<void> {
    await this.command("access", "grant", "app", "see", "use");
  }

  /** Writes a new key of that account to the file `key`. Returns its id. */
  async newKey(): Promise<string> {
    const key = await this.command("access", "key", "create", "app");
    this.write("key", key);
    return key.split(".")[1] ?? "";
  }

  /** Makes a folder with a CA, and its certificates `n1` and `alice`. */
  authority(name: string): string {
    const cwd = join(this.folder, name);
    mkdirSync(cwd);
    const made = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc";
    const signed = " -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1";
    for (const one of ["ca", "n1", "alice"]) {
      const line = `${made} -subj /CN=${name}-${one} -keyout ${one}.key -out ${one}.pem${one === "ca" ? "" : signed}`;
      execFileSync("openssl", line.split(" "), { cwd, stdio: "pipe" });
    }
    return cwd;
  }

  /** Writes a file in the folder of the agent. Returns its path. */
  write(name: string, content: string): string {
    writeFileSync(join(this.folder, name), content);
    return join(this.folder, name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    rmSync(this.folder, { recursive: true });
  }

  async #stop(): Promise<void> {
    if (this.#process?.kill("SIGKILL")) await once(this.#process, "exit");
  }
}

async function freeAddresses(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((one) => once(one, "listening")));
  const addresses = servers.map((one) => `127.0.0.1:${(one.address() as AddressInfo).port}`);
  await Promise.all(servers.map((one) => once(one.close(), "close")));
  return addresses;
}
