/**
 * Connections of Node: gRPC over HTTP/2, with one connection to each endpoint.
 *
 * @module
 */

import type { ClientHttp2Stream, SecureClientSessionOptions } from "node:http2";
import { connect } from "node:net";
import { Code, ConnectError, type Interceptor } from "@connectrpc/connect";
import { createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { isKeyWithheld, notConnected } from "../core/failure.js";
import type { Channel } from "../core/stubs.js";
import { inTime, LATE } from "../core/wait.js";
import type { Connecting } from "./options.js";
import { connectLocally, needsGuard } from "./plaintext.js";

const AGENT = "quorate-typescript/0.5.0";
/** Maximum size of a request, as in the agents. */
const MAX_REQUEST = 1 << 20;
/** Maximum size of a request for durable values, as in the agents: 2 MiB of values, and their paths and conditions. */
const MAX_VALUE_REQUEST = 3 << 20;
/**
 * Maximum memory for the requests to an agent, in megabytes. With Node's default of 10, a few large requests with slow
 * responses would block the connection.
 */
const MAX_SESSION_MEMORY = 1024;

/** Makes the connection to an endpoint, which connects when it is first used. */
export function openChannel(endpoint: string, options: Connecting): Channel {
  const [baseUrl, session] = route(endpoint, options);
  const connection = new Connection(baseUrl, { maxSessionMemory: MAX_SESSION_MEMORY, ...session }, options);
  const open = (writeMaxBytes: number) =>
    createGrpcTransport({
      baseUrl,
      sessionManager: connection,
      readMaxBytes: options.maxMessageSize,
      writeMaxBytes,
      interceptors: [nameAgent, ...options.interceptors],
    });
  const [transport, valueTransport] = [open(MAX_REQUEST), open(MAX_VALUE_REQUEST)];
  return { endpoint, transport, valueTransport, replace: () => connection.replace(), close: () => connection.close() };
}

/** The URL of an endpoint, and how to connect to it. */
function route(endpoint: string, { tls, key }: Connecting): [string, SecureClientSessionOptions] {
  if (endpoint.startsWith("unix:/")) {
    return ["http://localhost", { createConnection: () => connect({ path: endpoint.slice("unix:".length) }) }];
  }
  const colon = endpoint.lastIndexOf(":");
  const [written, port] = [endpoint.slice(0, colon), Number(endpoint.slice(colon + 1))];
  const host = written.replace(/^\[|\]$/g, "");
  // Node makes the authority of requests from this option. By itself, it would drop the brackets of an IPv6 address.
  const servername = tls?.serverName ?? written;
  if (tls) return [`https://${endpoint}`, { servername, createConnection: () => tls.connect(host, port) }];
  const guard = key && needsGuard(key.get()) ? { createConnection: () => connectLocally(endpoint, host, port) } : {};
  return [`http://${endpoint}`, { servername, ...guard }];
}

const nameAgent: Interceptor = (next) => (request) => {
  request.header.set("User-Agent", AGENT);
  return next(request);
};

/** The connection to an endpoint, which reconnects when it is lost. */
class Connection implements Pick<Http2SessionManager, "authority" | "request" | "notifyResponseByteRead"> {
  readonly authority: string;
  readonly #make: () => Http2SessionManager;
  readonly #timeoutMs: number;
  #manager: Http2SessionManager;
  /** Replaced connections, which may still have calls. */
  readonly #replaced = new Set<Http2SessionManager>();

  constructor(url: string, session: SecureClientSessionOptions, options: Connecting) {
    // Idle connections are not probed: Connect would also probe a connection that is gone, which ends the process. It
    // probes a connection that was idle before it uses it again.
    const pings = { pingIntervalMs: options.keepAliveIntervalMs, pingTimeoutMs: options.keepAliveTimeoutMs };
    this.#make = () => new Http2SessionManager(url, pings, session);
    this.#timeoutMs = options.connectTimeoutMs;
    this.#manager = this.#make();
    this.authority = this.#manager.authority;
  }

  async request(...request: Parameters<Http2SessionManager["request"]>): Promise<ClientHttp2Stream> {
    const manager = this.#manager;
    const state = await inTime(manager.connect(), this.#timeoutMs);
    if (state === LATE) {
      if (manager === this.#manager) this.#manager = this.#make();
      const why = `no answer within ${this.#timeoutMs} ms`;
      // Calls under way get this error.
      manager.abort(new ConnectError(why, Code.Unavailable));
      throw notConnected(why);
    }
    if (state === "error") {
      const error = ConnectError.from(manager.error() ?? "closed");
      throw isKeyWithheld(error) ? error : notConnected(error.rawMessage);
    }
    return manager.request(...request);
  }

  notifyResponseByteRead(stream: ClientHttp2Stream): void {
    this.#manager.notifyResponseByteRead(stream);
  }

  /** Makes later calls use a new connection. One that is still being made stays, because its link may be slow. */
  replace(): void {
    if (this.#manager.state() === "connecting") return;
    for (const old of this.#replaced) {
      if (old.state() === "open") continue;
      old.abort(new ConnectError("the connection was replaced", Code.Unavailable));
      this.#replaced.delete(old);
    }
    this.#replaced.add(this.#manager);
    this.#manager = this.#make();
  }

  /** Closes the connection, and ends all its calls. */
  close(): void {
    for (const manager of [this.#manager, ...this.#replaced]) manager.abort();
  }
}
