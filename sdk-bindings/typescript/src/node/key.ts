/**
 * Key files. No error of this module quotes their content.
 *
 * @module
 */

import { closeSync, openSync, readSync } from "node:fs";
import type { Interceptor } from "@connectrpc/connect";
import { OptionsError } from "../core/errors.js";
import { bearer, malformed } from "../core/key.js";

const VARIABLE = "QUORATE_KEY_FILE";
const MAX_FILE = 4096;

/**
 * The interceptors that send the given key, that of the given file, or that of the file in `QUORATE_KEY_FILE`.
 *
 * @throws OptionsError - The file cannot be read, or the key is malformed.
 */
export function loadKey(key: string | undefined, keyFile: string | URL | undefined): Interceptor[] {
  if (key !== undefined && keyFile !== undefined) throw new OptionsError("set key or keyFile, not both");
  const path = keyFile ?? (process.env[VARIABLE] || undefined);
  if (key !== undefined || path === undefined) return bearer(key);
  if (typeof path !== "string" && !(path instanceof URL)) throw new OptionsError("keyFile must be a path or a URL");
  const source = `the key file ${path}${keyFile === undefined ? ` (from ${VARIABLE})` : ""}`;
  let content: Buffer;
  try {
    content = readStart(path);
  } catch (error) {
    const { code = "", message } = error as NodeJS.ErrnoException;
    // A service that has changed its user still has the variable.
    if (keyFile === undefined && ["ENOENT", "EACCES", "EPERM", "ERR_ACCESS_DENIED"].includes(code)) return [];
    throw new OptionsError(`cannot read ${source}: ${message}`);
  }
  if (["fffe", "feff"].includes(content.toString("hex", 0, 2))) {
    throw new OptionsError(`${source} is in UTF-16; save it as UTF-8`);
  }
  if (content.length > MAX_FILE) throw malformed(source);
  return bearer(content.toString(), source);
}

/** Reads at most one byte more than a key file may have. */
function readStart(path: string | URL): Buffer {
  const file = openSync(path, "r");
  try {
    const content = Buffer.alloc(MAX_FILE + 1);
    for (let length = 0; ; ) {
      const read = readSync(file, content, length, content.length - length, null);
      if (read === 0) return content.subarray(0, length);
      length += read;
    }
  } finally {
    closeSync(file);
  }
}
