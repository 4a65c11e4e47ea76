/** Reads the logs of workers for the dashboard. A log that was shown stays available when its worker dies. */

import { messageOf } from "../../internal/errors.ts";
import type { LogPage } from "../../protocol/messages/monitoring/dashboard_data.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";

/** Maximum number of workers whose lines are kept. */
const KEPT_MAX = 20;

/** Asks a worker for its latest lines. Resolves to undefined if there is no such worker. */
type RequestLines = (worker: Address, signal: AbortSignal) => Promise<unknown>;

/** The logs of workers. */
export class WorkerLogs {
  readonly #request: RequestLines;
  /** The last lines that each worker sent. The one that was read last comes last. */
  readonly #kept = new Map<Address, LogPage["lines"]>();

  constructor(request: RequestLines) {
    this.#request = request;
  }

  /** Returns a worker's latest lines. If it sends none, returns those that it sent last, and the reason. */
  async read(worker: Address, signal: AbortSignal): Promise<LogPage> {
    let problem = "The worker is not in the cluster";
    try {
      const lines = await this.#request(worker, signal);
      if (Array.isArray(lines)) return { lines: this.#keep(worker, lines), remark: "" };
    } catch (error) {
      problem = `The worker did not send its log: ${messageOf(error)}`;
    }
    const kept = this.#kept.get(worker);
    if (kept === undefined) return { lines: [], remark: `${problem}. Its log is only on its own stderr` };
    const remark = `${problem}. These are the lines that it sent last; later ones are only on its own stderr`;
    return { lines: this.#keep(worker, kept), remark };
  }

  #keep(worker: Address, lines: LogPage["lines"]): LogPage["lines"] {
    this.#kept.delete(worker);
    this.#kept.set(worker, lines);
    const [oldest] = this.#kept.keys();
    if (this.#kept.size > KEPT_MAX && oldest !== undefined) this.#kept.delete(oldest);
    return lines;
  }
}
