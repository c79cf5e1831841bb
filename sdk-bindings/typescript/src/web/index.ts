/**
 * Client of the Quorate cluster agent for browsers, with gRPC-Web: reads, listings and watches.
 *
 * Browsers have no streams in both directions. So there are no sessions, locks, elections and barriers to hold, and no
 * programs that take part in recovery. Everything else is as in `quorate`.
 *
 * @module
 */

import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { ClientBase } from "../core/client.js";
import { NotSupported, OptionsError } from "../core/errors.js";
import { bearer, fixedKey } from "../core/key.js";
import { type CallTimes, type Hooks, intercepting, type Level, type Staleness, settings } from "../core/options.js";
import { Pool } from "../core/pool.js";
import type { Session } from "../core/session.js";
import type { Channel } from "../core/stubs.js";

export * from "../core/public.js";

/** The number of connections that a browser opens to a server. Without TLS, each has one call at a time. */
const HTTP1_CONNECTIONS = 6;

/** Options of a client. Times are in milliseconds. A value that is out of range throws {@link OptionsError}. */
export interface ClientOptions extends Level, CallTimes, Staleness, Hooks {
  /**
   * 1 to 64 URLs of agents, such as `http://host:7401`, or of proxies in front of them. The client uses the first one
   * that answers. When that one fails, it uses the next one. Default: the origin of the page.
   */
  readonly endpoints?: readonly string[] | undefined;
  /** Access key, which is sent with every call. Default: none. */
  readonly key?: string | undefined;
}

/** A client of one cluster, through any of its agents, with gRPC-Web. */
export class Client extends ClientBase {
  /**
   * @param options - The options of the client, or only its endpoints. Default: the origin of the page.
   * @throws OptionsError - A value is not allowed.
   */
  constructor(options: readonly string[] | ClientOptions = {}) {
    super(openPool("length" in options ? { endpoints: options } : options));
  }

  /**
   * Not available in browsers.
   *
   * @throws NotSupported - Always.
   */
  override openSession(): Promise<Session> {
    return Promise.reject(noSessions());
  }

  /**
   * Not available in browsers.
   *
   * @throws NotSupported - Always.
   */
  override resumeSession(): Promise<Session> {
    return Promise.reject(noSessions());
  }
}

function noSessions(): NotSupported {
  return new NotSupported("a session is kept alive by a stream in both directions, which browsers do not have");
}

function openPool(options: ClientOptions): Pool {
  const checked = settings((options.endpoints ?? [globalThis.location?.origin ?? ""]).map(endpoint), options);
  return new Pool(
    checked,
    checked.endpoints.map((one) => openChannel(one, options)),
  );
}

function openChannel(baseUrl: string, options: ClientOptions): Channel {
  const transport = createGrpcWebTransport({
    baseUrl,
    interceptors: [...intercepting(options), ...bearer(fixedKey(options.key))],
  });
  const mostCalls = baseUrl.startsWith("http:") ? HTTP1_CONNECTIONS : undefined;
  // Signals cancel calls, and the browser manages the connections.
  return { endpoint: baseUrl, transport, valueTransport: transport, mostCalls, close: () => {} };
}

/** Checks a URL, and returns it in its usual form. */
function endpoint(text: string): string {
  let url: URL;
  try {
    url = new URL(text.trim());
  } catch {
    throw new OptionsError(`"${text}" is no endpoint: it is no URL`);
  }
  if (url.protocol !== "http:" && url.protocol !== "https:") {
    throw new OptionsError(`"${text}" is no endpoint: it must begin with http:// or https://`);
  }
  return url.href.replace(/\/$/, "");
}
