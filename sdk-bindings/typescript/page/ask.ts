/**
 * Polls what no watch sends: the details of quorum, the voters, and the history of the cluster database.
 *
 * @module
 */

import { timestampDate, timestampFromDate } from "@bufbuild/protobuf/wkt";
import { pages } from "../src/core/services.js";
import type { Client } from "../src/web/index.js";
import type { Cluster } from "./model.js";

/** Time between two polls. */
const EACH_MS = 10_000;
/** Time after a change until the next poll, because the database records a view with the next grant of quorum. */
const SOON_MS = 300;
/**
 * The last minutes of the history are read again, because records have the times of other nodes, whose clocks may
 * differ.
 */
const OVERLAP_MS = 600_000;

/** Polls the agent. */
export class Asking {
  readonly #client: Client;
  readonly #cluster: Cluster;
  readonly #changed: () => void;
  #since: Date | undefined;
  #wake = () => {};

  /** Passes the responses to the cluster, and then calls `changed`. */
  constructor(client: Client, cluster: Cluster, changed: () => void) {
    this.#client = client;
    this.#cluster = cluster;
    this.#changed = changed;
  }

  /** Polls soon, because something has changed. */
  soon(): void {
    setTimeout(() => this.#wake(), SOON_MS);
  }

  /** Polls until the signal is aborted or the right to see is gone. Errors are left to the watches. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.#cluster.access.maySee) {
      const woken = new Promise<void>((resolve) => {
        this.#wake = resolve;
        setTimeout(resolve, EACH_MS);
      });
      await Promise.allSettled([this.#askQuorum(signal), this.#readHistory(signal)]);
      this.#changed();
      await woken;
    }
  }

  async #askQuorum(signal: AbortSignal): Promise<void> {
    const answers = await Promise.all([
      this.#client.call(({ quorum }, how) => quorum.getQuorum({}, how), { signal }),
      this.#client.call(({ quorum }, how) => quorum.listVoters({}, how), { signal }),
      this.#client.call(({ quorum }, how) => quorum.explainQuorum({}, how), { signal }),
    ]);
    this.#cluster.hearQuorum(...answers);
  }

  async #readHistory(signal: AbortSignal): Promise<void> {
    const request = { pageSize: 1000, ...(this.#since && { sinceTime: timestampFromDate(this.#since) }) };
    const found = pages((page) =>
      this.#client.call(({ events }, how) => events.listHistory({ ...request, ...page }, how), { signal }),
    );
    for await (const { records, historyDropped } of found) {
      this.#cluster.timeline.hearHistory(records);
      this.#cluster.timeline.isCut ||= historyDropped;
      const time = records.at(-1)?.time;
      if (time) this.#since = new Date(timestampDate(time).getTime() - OVERLAP_MS);
    }
    this.#cluster.timeline.isRead = true;
  }
}
