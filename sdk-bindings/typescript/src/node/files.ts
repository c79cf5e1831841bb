/**
 * Files that a client reads again and again.
 *
 * @module
 */

import { statSync } from "node:fs";
import { resolve } from "node:path";

/** Returns a path that stays right when the program changes its working directory. */
export function absolute(file: string | URL): string | URL {
  return typeof file === "string" ? resolve(file) : file;
}

/** Throws unless a file can be read again. A pipe would block. */
export function checkRegular(file: string | URL): void {
  if (!statSync(file).isFile()) throw new Error(`${file} is no regular file`);
}
