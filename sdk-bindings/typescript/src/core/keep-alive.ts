/**
 * Keepalives of sessions.
 *
 * @module
 */

import { create } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import * as v1 from "../v1.js";
import { type Moment, now } from "./clock.js";
import type { Scope } from "./scope.js";
import { type Probe, whileResponsive } from "./silence.js";
import type { How, Stubs } from "./stubs.js";
import { inTime, LATE, Outbox } from "./wait.js";

/** Sends one keepalive, and returns the answer. */
export async function renew(stubs: Stubs, token: string, how: How): Promise<v1.KeepAliveResponse> {
  const sign = create(v1.KeepAliveRequestSchema, { session: token });
  let answer: v1.KeepAliveResponse | undefined;
  for await (const kept of stubs.sessions.keepAlive(once(sign), how)) answer = kept;
  if (!answer) throw new ConnectError("the stream was ended", Code.Unavailable);
  return answer;
}

async function* once<M>(message: M): AsyncIterable<M> {
  yield message;
}

/**
 * Sends keepalives to one agent until that fails, ends, or does not answer in time. Calls `renewed` with the time at
 * which each answered one was sent.
 */
export async function keepAlive(
  stubs: Stubs,
  probe: Probe,
  token: string,
  paceMs: number,
  renewed: (sent: Moment) => void,
  scope: Scope,
): Promise<void> {
  const sign = create(v1.KeepAliveRequestSchema, { session: token });
  const signs = new Outbox<v1.KeepAliveRequest>();
  const answers = stubs.sessions.keepAlive(signs, { signal: scope.signal })[Symbol.asyncIterator]();
  for (let reading = answers.next(); ;) {
    const sent = now();
    signs.send(sign);
    const answer = await whileResponsive(probe, scope, inTime(reading, paceMs));
    if (answer === LATE || answer.done) return;
    renewed(sent);
    // Any message before the next keepalive is the end of the stream: the session is over, or the agent is stopping.
    reading = answers.next();
    if ((await inTime(reading, paceMs)) !== LATE) return;
  }
}
