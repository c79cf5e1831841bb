/**
 * Agents that are cut off: the metadata that makes them refuse a call, and the search for a current agent.
 *
 * @module
 */

import type { Transport } from "@connectrpc/connect";
import * as v1 from "../v1.js";
import { OUTCOME } from "./outcome.js";
import type { Scope } from "./scope.js";
import type { Channel, Stubs } from "./stubs.js";

const REQUIRE_QUORUM = "quorate-require-quorum";

/** Methods that describe the answering agent itself, so that their responses are never out of date. */
const ABOUT_AGENT = new Set<unknown>([v1.QuorumService.method.getQuorum, v1.AdminService.method.getAgent]);

/** The reason with which a stream or a call is cancelled when it continues at a current agent. */
export const MOVED = new Error("moved");

/** Returns `header.stale` of a response or a stream message; `undefined` if it has no header. */
export function staleOf(message: object): boolean | undefined {
  return (message as { header?: v1.ResponseHeader }).header?.stale;
}

/**
 * Wraps a channel so that its calls may require quorum and report to their outcome, and `observe` sees the responses of
 * unary calls.
 */
export function observed(channel: Channel, requireQuorum: boolean, observe: (response: object) => void): Channel {
  const metadata = (given: Parameters<Transport["unary"]>[3]) => {
    if (!requireQuorum) return given;
    const header = new Headers(given);
    header.set(REQUIRE_QUORUM, "true");
    return header;
  };
  const wrap = (inner: Transport): Transport => ({
    async unary(method, signal, timeoutMs, header, input, values) {
      const request = values?.get(OUTCOME)?.prepare(method, input) ?? input;
      const response = await inner.unary(method, signal, timeoutMs, metadata(header), request, values);
      if (!ABOUT_AGENT.has(method)) observe(response.message);
      return response;
    },
    stream(method, signal, timeoutMs, header, input, values) {
      values?.get(OUTCOME)?.prepare(method, input);
      return inner.stream(method, signal, timeoutMs, metadata(header), input, values);
    },
  });
  return { ...channel, transport: wrap(channel.transport), valueTransport: wrap(channel.valueTransport) };
}

/**
 * Asks all agents but one at once. Returns the index of the first that has quorum and is not stale; `undefined` if
 * there is none in time. Closes the scope at the end.
 */
export async function findCurrent(
  all: readonly Stubs[],
  except: number,
  timeoutMs: number,
  scope: Scope,
): Promise<number | undefined> {
  const probe = async (stubs: Stubs, index: number) => {
    const { quorum, header } = await stubs.quorum.getQuorum({ probe: true }, { signal: scope.signal, timeoutMs });
    if (quorum?.granted && !header?.stale) return index;
    throw new Error("not current");
  };
  try {
    return await Promise.any(all.flatMap((stubs, index) => (index === except ? [] : [probe(stubs, index)])));
  } catch {
    return undefined;
  } finally {
    scope.close();
  }
}
