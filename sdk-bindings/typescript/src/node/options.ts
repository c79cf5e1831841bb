/**
 * Options of a client in Node.
 *
 * @module
 */

import { isIPv6 } from "node:net";
import type { Interceptor } from "@connectrpc/connect";
import { wrong } from "../core/checks.js";
import { OptionsError } from "../core/errors.js";
import { bearer, type CurrentKey } from "../core/key.js";
import { type CallTimes, type Hooks, intercepting, type Level, type Staleness, within } from "../core/options.js";
import { loadKey } from "./key.js";
import { TlsFiles } from "./tls.js";

/**
 * Certificates for TLS. All files are in PEM format. They are read for each connection, so renewed files need no new
 * client. While they cannot be used together, the last good ones stay.
 */
export interface TlsOptions {
  /** File with the authorities that sign the certificates of the agents. */
  readonly ca: string | URL;
  /** File with the certificate of the client, for agents that ask for one. */
  readonly certificate?: string | URL | undefined;
  /** File with the key of that certificate, without a password. It may be the file of the certificate. */
  readonly key?: string | URL | undefined;
  /** Name that the certificates of the agents must have. Default: the host of the endpoint. */
  readonly serverName?: string | undefined;
}

/** Options of a client. Times are in milliseconds. A value that is out of range throws {@link OptionsError}. */
export interface ClientOptions extends Level, CallTimes, Staleness, Hooks {
  /**
   * API addresses of 1 to 64 agents, as `host:port`, `[v6]:port` or `unix:/path`. The client uses the first one that
   * answers. When that one fails, it uses the next one.
   */
  readonly endpoints: readonly string[];
  /** Certificates, to use TLS with all endpoints but Unix sockets. Default: plain text. */
  readonly tls?: TlsOptions | undefined;
  /**
   * Access key, which is sent with every call. Not allowed with `keyFile`.
   *
   * Without TLS, a client with a key skips the endpoints on other machines. If none is left, calls fail with
   * {@link BadKey}. Set the variable `QUORATE_ALLOW_PLAINTEXT_KEY` to 1 if a proxy encrypts the connections.
   */
  readonly key?: string | undefined;
  /**
   * File with the access key. A new key in it is used after 1 s at the latest, and at once when an agent refuses the
   * old one. While the file cannot be used, the last good key stays. Default without `key`: the file in the variable
   * `QUORATE_KEY_FILE`, unless it is missing or may not be read when the client is made.
   */
  readonly keyFile?: string | URL | undefined;
  /** Maximum time for one attempt to connect, or to probe an idle connection: 10 to 60,000. Default: 1,000. */
  readonly connectTimeoutMs?: number | undefined;
  /** Maximum size of a received message, in bytes: 64 KiB to 1 GiB. Default: 16 MiB. */
  readonly maxMessageSize?: number | undefined;
  /**
   * Time between two HTTP/2 pings on a connection with calls or watches: 1,000 to 3,600,000. A connection that was idle
   * for longer is probed before it is used. Default: 10,000.
   */
  readonly keepAliveIntervalMs?: number | undefined;
  /** Time after which a connection is closed if a ping is not answered: 100 to 3,600,000. Default: 5,000. */
  readonly keepAliveTimeoutMs?: number | undefined;
}

/** The checked options of the connections. */
export interface Connecting {
  readonly tls: TlsFiles | undefined;
  readonly key: CurrentKey | undefined;
  readonly connectTimeoutMs: number;
  readonly maxMessageSize: number;
  readonly keepAliveIntervalMs: number;
  readonly keepAliveTimeoutMs: number;
  readonly interceptors: readonly Interceptor[];
}

export function connecting(options: ClientOptions, endpoints: readonly string[]): Connecting {
  const key = loadKey(options.key, options.keyFile);
  const usesTcp = endpoints.some((one) => !one.startsWith("unix:/"));
  return {
    tls: options.tls && usesTcp ? new TlsFiles(options.tls) : undefined,
    key,
    connectTimeoutMs: within("connectTimeoutMs", options.connectTimeoutMs ?? 1000, 10, 60_000),
    maxMessageSize: within("maxMessageSize", options.maxMessageSize ?? 16 << 20, 64 << 10, 1 << 30),
    keepAliveIntervalMs: within("keepAliveIntervalMs", options.keepAliveIntervalMs ?? 10_000, 1000, 3_600_000),
    keepAliveTimeoutMs: within("keepAliveTimeoutMs", options.keepAliveTimeoutMs ?? 5000, 100, 3_600_000),
    interceptors: [...intercepting(options), ...bearer(key)],
  };
}

/** Checks an endpoint, and returns it in its usual form. */
export function endpoint(text: string): string {
  if (typeof text !== "string") throw wrong("an endpoint", text, 'a text, such as "127.0.0.1:7401"');
  const bad = (why: string) => new OptionsError(`"${text}" is no endpoint: ${why}`);
  const trimmed = text.trim();
  // "unix:7401" is a host with a port.
  const path = /^unix:(?!\d+$)(?:\/\/)?(.*)$/.exec(trimmed)?.[1];
  if (path?.startsWith("/")) return `unix:${path}`;
  if (path !== undefined) throw bad("the path of a socket must be absolute, as in unix:/path");
  const url = /^\w+:\/\/([^/]*)/.exec(trimmed);
  if (url) throw bad(`write host:port, here "${url[1]}"; for TLS set the option "tls"`);
  const colon = trimmed.lastIndexOf(":");
  if (colon < 0) throw bad("the port is missing");
  const host = trimmed.slice(0, colon);
  const port = trimmed.slice(colon + 1);
  if (!/^\d{1,5}$/.test(port) || Number(port) < 1 || Number(port) > 65535) {
    throw bad("the port must be a number from 1 to 65535");
  }
  if (!host) throw bad("the host is missing");
  if (host.startsWith("[") && host.endsWith("]")) {
    if (!isIPv6(host.slice(1, -1))) throw bad("not an IPv6 address in brackets");
  } else if (host.includes(":")) {
    throw bad("an IPv6 address needs brackets, as in [::1]:7401");
  } else if (!/^[A-Za-z0-9._-]+$/.test(host)) {
    throw bad("the host has characters that no host name has");
  }
  return `${host}:${Number(port)}`;
}
