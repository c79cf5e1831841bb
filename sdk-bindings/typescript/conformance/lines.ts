/**
 * The line protocol between the conformance runner and a driver.
 *
 * @module
 */

import { createInterface } from "node:readline";
import { ConnectionLost, DeadlineExceeded, OptionsError, QuorateError, Refused, Unavailable } from "quorate";

/** What a step is to be done with. */
// biome-ignore lint/suspicious/noExplicitAny: What a scenario says is checked by what it is given to.
export type Args = Record<string, any>;

/** The answer of a driver. */
export type Result = Record<string, unknown>;

const KINDS = [
  [OptionsError, "options"],
  [Refused, "refused"],
  [Unavailable, "unavailable"],
  [DeadlineExceeded, "deadline"],
  [ConnectionLost, "lost"],
] as const;

/** Carries out all steps concurrently. */
export async function serve(work: (op: string, args: Args) => Promise<Result>): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const { id, op, ...args } = JSON.parse(line);
    void work(op, args).then(
      (ok) => write({ id, ok }),
      (error) => write({ id, error: shown(error) }),
    );
  }
  process.exit();
}

function shown(error: unknown): Result {
  const kind = KINDS.find(([known]) => error instanceof known)?.[1] ?? "other";
  const reason = error instanceof QuorateError ? (error.reason ?? null) : null;
  return { kind, reason, outcome_unknown: error instanceof QuorateError && error.outcomeUnknown, text: String(error) };
}

function write(message: Result): void {
  // The scenarios use 64-bit numbers that fit into a JavaScript number.
  process.stdout.write(
    `${JSON.stringify(message, (_, value) => (typeof value === "bigint" ? Number(value) : value))}\n`,
  );
}
