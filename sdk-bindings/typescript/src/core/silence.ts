/**
 * Detects agents that stop responding while a call waits there.
 *
 * A waiting call gets no message, whether its agent works or not. So the SDK also sends the agent a short call each
 * second.
 *
 * @module
 */

import { Code, ConnectError } from "@connectrpc/connect";
import { Failure } from "./failure.js";
import type { Scope } from "./scope.js";
import type { Stubs } from "./stubs.js";
import { pause, SILENT } from "./wait.js";

/** Time between two probes, and the time that an agent has to answer, in milliseconds. */
const PROBE_MS = 1000;

/**
 * Waits for a call at an agent. When the agent does not respond for 2 s, closes the scope, which cancels the call, and
 * throws a deadline error. There is no probe in the first second. Calls `onStale` whenever a probe shows that the agent
 * is stale.
 */
export async function whileResponsive<T>(stubs: Stubs, scope: Scope, work: Promise<T>, onStale = () => {}): Promise<T> {
  const done = new AbortController();
  void watch(stubs, scope, done.signal, onStale);
  try {
    return await work;
  } catch (error) {
    if (scope.signal.reason === SILENT) throw new ConnectError(SILENT.message, Code.DeadlineExceeded);
    throw error;
  } finally {
    done.abort();
  }
}

async function watch(stubs: Stubs, scope: Scope, signal: AbortSignal, onStale: () => void): Promise<void> {
  try {
    for (;;) {
      await pause(PROBE_MS, signal);
      const state = await probe(stubs);
      signal.throwIfAborted();
      if (state === "silent") return scope.close(SILENT);
      if (state === "stale") onStale();
    }
  } catch {
    // The call has ended.
  }
}

/** The result of a probe. */
type AgentState = "responsive" | "stale" | "silent";

/** The last probe of each agent. All calls that wait there share its result. */
const asked = new WeakMap<Stubs, { readonly at: number; readonly answer: Promise<AgentState> }>();

/** Returns whether an agent responds, and whether it is stale. */
function probe(stubs: Stubs): Promise<AgentState> {
  const last = asked.get(stubs);
  if (last && performance.now() - last.at < PROBE_MS) return last.answer;
  const answer = stubs.quorum.getQuorum({}, { timeoutMs: PROBE_MS }).then(
    ({ header }): AgentState => (header?.stale ? "stale" : "responsive"),
    // A refusal is a response, too. If the connection is lost, the waiting call fails by itself.
    (error): AgentState =>
      error instanceof ConnectError && Failure.of(stubs.endpoint, error).isSilence ? "silent" : "responsive",
  );
  asked.set(stubs, { at: performance.now(), answer });
  return answer;
}
