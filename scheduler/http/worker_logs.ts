/**
 * Reads the logs of workers for the dashboard. Of a dead worker, there are the scheduler's lines about it,
 * and those of its own that were shown.
 */

import { messageOf } from "../../internal/errors.ts";
import type { LogPage } from "../../protocol/messages/monitoring/dashboard_data.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { schedulerLog } from "./scheduler_log.ts";

/** Maximum number of workers whose lines are kept. */
const KEPT_MAX = 20;
/** Number of the scheduler's latest lines that are searched for a worker's address. */
const SEARCHED_MAX = 10_000;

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

  /** Returns a worker's latest lines. If it sends none, returns what is known of it, and the reason. */
  async read(worker: Address, signal: AbortSignal): Promise<LogPage> {
    let problem = "The worker is not in the cluster";
    try {
      const lines = await this.#request(worker, signal);
      if (Array.isArray(lines)) return { lines: this.#keep(worker, lines), remark: "" };
    } catch (error) {
      problem = `The worker did not send its log: ${messageOf(error)}`;
    }
    const kept = this.#kept.get(worker);
    const mention = new RegExp(`${RegExp.escape(worker)}(?!\\d)`);
    const about = schedulerLog(SEARCHED_MAX).filter(([, line]) => mention.test(line));
    const own = kept === undefined
      ? ". Its own log is only on its stderr"
      : ", and then the lines that it sent last. Later ones are only on its stderr";
    const remark = `${problem}. Here is what the scheduler logged about it${own}`;
    return { lines: kept === undefined ? about : about.concat(this.#keep(worker, kept)), remark };
  }

  #keep(worker: Address, lines: LogPage["lines"]): LogPage["lines"] {
    this.#kept.delete(worker);
    this.#kept.set(worker, lines);
    const [oldest] = this.#kept.keys();
    if (this.#kept.size > KEPT_MAX && oldest !== undefined) this.#kept.delete(oldest);
    return lines;
  }
}
