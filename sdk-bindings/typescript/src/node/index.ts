/**
 * Client of the Quorate cluster agent for Node.
 *
 * It has sessions, locks, elections, barriers, names, durable values, watches, and programs that take part in recovery.
 * Each call fails over among the agents of a cluster.
 *
 * Requests and responses are the generated types of the schema, in {@link v1}. Errors are subclasses of
 * {@link QuorateError}. Times are in milliseconds, and the names of their options end in `Ms`. `quorate/web` is for
 * browsers.
 *
 * @module
 */

import { ClientBase } from "../core/client.js";
import { OptionsError } from "../core/errors.js";
import { settings } from "../core/options.js";
import type { Participant, ParticipantOptions } from "../core/participant.js";
import { Participation } from "../core/participation.js";
import { Pool } from "../core/pool.js";
import { openChannel } from "./channel.js";
import { type ClientOptions, connecting, endpoint } from "./options.js";

export {
  formatNotice,
  type Late,
  type Notice,
  type Participant,
  type ParticipantOptions,
  type PhaseName,
} from "../core/participant.js";
export * from "../core/public.js";
export type { ClientOptions, TlsOptions } from "./options.js";

/**
 * A client of one cluster, through any of its agents, with gRPC over HTTP/2.
 *
 * The client connects when it is first used, with one connection to each endpoint that it uses. An idle client does not
 * keep the process running.
 */
export class Client extends ClientBase {
  readonly #pool: Pool;

  /**
   * @param options - The options of the client, or only its endpoints.
   * @throws OptionsError - A value is not allowed, or the key file or a file of the TLS options cannot be read.
   */
  constructor(options: readonly string[] | ClientOptions) {
    const pool = openPool(options);
    super(pool);
    this.#pool = pool;
  }

  /**
   * Has a program take part in recovery until its signal is aborted.
   *
   * After each change of the cluster, the program is told to {@link Participant.prepare}, to
   * {@link Participant.recover} and to {@link Participant.resume}. The cluster starts each phase when all participants
   * have finished the one before. When the agent is gone, the program is told to prepare at once, and takes part again
   * through the next agent. The program must not use shared resources before it is told to resume for the first time.
   *
   * If the machine of an agent loses its network, the SDK notices this after `idleTimeoutMs` at the latest. The rest of
   * the cluster may have continued by then. So have the shared resource refuse epochs that are lower than the highest
   * one that it has seen, or call {@link Quorum.get} before each use.
   *
   * The promise is rejected when every agent would refuse the program. The program has then prepared. When the signal
   * is aborted, the program gets no further call, the signal of a running `recover` or `resume` is aborted, and the
   * promise is rejected when the running phase has ended.
   *
   * @throws OptionsError - A value is not allowed.
   * @throws BadRequest - The agents do not allow a value.
   * @throws ClientClosed - The client was closed.
   */
  async participate(options: ParticipantOptions, program: Participant): Promise<never> {
    return new Participation(this.#pool, options, program).run();
  }
}

function openPool(given: readonly string[] | ClientOptions): Pool {
  const options = typeof given === "object" && "endpoints" in given ? given : { endpoints: given };
  if (!Array.isArray(options.endpoints)) throw new OptionsError("endpoints must be a list of texts");
  const checked = settings(options.endpoints.map(endpoint), options);
  const how = connecting(options, checked.endpoints);
  return new Pool(
    checked,
    checked.endpoints.map((one) => openChannel(one, how)),
    how.key,
  );
}
