/**
 * Key files. No error of this module quotes their content.
 *
 * @module
 */

import { closeSync, openSync, readSync } from "node:fs";
import { elapsed, now } from "../core/clock.js";
import { OptionsError } from "../core/errors.js";
import { type CurrentKey, checkedKey, fixedKey, malformed } from "../core/key.js";
import { absolute, checkRegular } from "./files.js";

const VARIABLE = "QUORATE_KEY_FILE";
const MAX_FILE = 4096;
/** How long a key is used before its file is read again, in milliseconds. */
const MAX_AGE_MS = 1000;

/**
 * The key of a client: the given one, that of the given file, or that of the file in `QUORATE_KEY_FILE`.
 *
 * @throws OptionsError - The file cannot be read, or the key is malformed.
 */
export function loadKey(key: string | undefined, keyFile: string | URL | undefined): CurrentKey | undefined {
  if (key !== undefined && keyFile !== undefined) throw new OptionsError("set key or keyFile, not both");
  const path = keyFile ?? (process.env[VARIABLE] || undefined);
  if (key !== undefined || path === undefined) return fixedKey(key);
  if (typeof path !== "string" && !(path instanceof URL)) throw new OptionsError("keyFile must be a path or a URL");
  const source = `the key file ${path}${keyFile === undefined ? ` (from ${VARIABLE})` : ""}`;
  let content: Buffer;
  try {
    content = readStart(path);
  } catch (error) {
    const { code = "", message } = error as NodeJS.ErrnoException;
    // A service that has changed its user still has the variable.
    if (keyFile === undefined && ["ENOENT", "EACCES", "EPERM", "ERR_ACCESS_DENIED"].includes(code)) return undefined;
    throw new OptionsError(`cannot read ${source}: ${message}`);
  }
  if (["fffe", "feff"].includes(content.toString("hex", 0, 2))) {
    throw new OptionsError(`${source} is in UTF-16; save it as UTF-8`);
  }
  if (content.length > MAX_FILE) throw malformed(source);
  return new KeyFile(absolute(path), checkedKey(content.toString(), source));
}

/** A key that follows its file. While the file cannot be used, the last good key stays. */
class KeyFile implements CurrentKey {
  readonly #path: string | URL;
  #key: string;
  #readAt = now();

  constructor(path: string | URL, key: string) {
    this.#path = path;
    this.#key = key;
  }

  get(): string {
    return elapsed(this.#readAt, now()) > MAX_AGE_MS ? this.reload() : this.#key;
  }

  reload(): string {
    this.#readAt = now();
    try {
      checkRegular(this.#path);
      const content = readStart(this.#path);
      const text = content.toString();
      const key = checkedKey(text);
      // The start of a key is well-formed too. It is shorter than a key, and no end of line follows it.
      const isPartial = key.length < this.#key.length && text.endsWith(key);
      if (content.length <= MAX_FILE && !isPartial) this.#key = key;
    } catch {
      // The file is being replaced.
    }
    return this.#key;
  }
}

/** Reads at most one byte more than a key file may have. */
function readStart(path: string | URL): Buffer {
  const file = openSync(path, "r");
  try {
    const content = Buffer.alloc(MAX_FILE + 1);
    for (let length = 0; ;) {
      const read = readSync(file, content, length, content.length - length, null);
      if (read === 0) return content.subarray(0, length);
      length += read;
    }
  } finally {
    closeSync(file);
  }
}
