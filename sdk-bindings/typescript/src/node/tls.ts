/**
 * The TLS files of a client, which may be renewed.
 *
 * @module
 */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { connect, createSecureContext, type SecureContext, type TLSSocket } from "node:tls";
import { OptionsError } from "../core/errors.js";
import { absolute, checkRegular } from "./files.js";
import type { TlsOptions } from "./options.js";

/** The paths of the files, or their content. */
interface Three<T> {
  readonly ca: T;
  readonly cert: T | undefined;
  readonly key: T | undefined;
}

/** Reads the files for each connection. While they cannot be used, the last good ones stay. */
export class TlsFiles {
  readonly #paths: Three<string | URL>;
  /** The name that the certificates of the agents must have, if it is not their host. */
  readonly serverName: string | undefined;
  #lastGood: SecureContext;

  /** @throws OptionsError - A file cannot be read or used, or the certificate or its key is missing. */
  constructor({ ca, certificate: cert, key, serverName }: TlsOptions) {
    if ((cert === undefined) !== (key === undefined)) {
      throw new OptionsError("a certificate needs its key, and a key its certificate");
    }
    const content = map({ ca, cert, key }, read);
    try {
      this.#lastGood = createSecureContext(content);
    } catch (error) {
      throw new OptionsError(`the certificate cannot be used: ${error instanceof Error ? error.message : error}`);
    }
    this.#paths = map({ ca, cert, key }, absolute);
    this.serverName = serverName;
  }

  /** Makes a connection for HTTP/2. */
  connect(host: string, port: number): TLSSocket {
    const servername = this.serverName ?? (isIP(host) ? "" : host);
    return connect({ host, port, servername, ALPNProtocols: ["h2"], secureContext: this.#reload() });
  }

  #reload(): SecureContext {
    try {
      const content = map(this.#paths, readAgain);
      // Node ignores a CA that it cannot parse, and a key of another type than that of the certificate.
      new X509Certificate(content.ca);
      const { cert, key } = content;
      if (!(cert && key) || new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
        this.#lastGood = createSecureContext(content);
      }
    } catch {
      // The files are being replaced.
    }
    return this.#lastGood;
  }
}

function map<A, B>({ ca, cert, key }: Three<A>, change: (one: A) => B): Three<B> {
  return {
    ca: change(ca),
    cert: cert === undefined ? undefined : change(cert),
    key: key === undefined ? undefined : change(key),
  };
}

function readAgain(file: string | URL): string {
  checkRegular(file);
  const text = read(file);
  if (text.match(/-----BEGIN /g)?.length !== text.match(/-----END [A-Z0-9 ]+-----/g)?.length) {
    throw new Error(`${file} is incomplete`);
  }
  return text;
}

function read(file: string | URL): string {
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (error) {
    throw new OptionsError(`cannot read ${file}: ${error instanceof Error ? error.message : error}`);
  }
  if (!text.includes("-----BEGIN ")) throw new OptionsError(`${file} is no PEM file`);
  // A file that was joined from several may have several byte order marks.
  return text.replaceAll("\ufeff", "");
}
