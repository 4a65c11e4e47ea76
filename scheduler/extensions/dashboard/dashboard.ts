/**
 * Collects the data that the dashboard shows. While no page is open, it costs one comparison per task.
 *
 * @module
 */

import type { Moment, Present } from "../../../protocol/messages/types/dashboard_data.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { decodeError } from "../../../protocol/values/errors/remote_error.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/state_machine_data.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import { clusterSummary, totalsOf } from "./cluster_summary.ts";
import { TaskStreamBlocks } from "./task_stream_blocks.ts";
import { taskGraph } from "./task_graph.ts";
import { taskList } from "./task_search.ts";
import { resolveKey, taskPage } from "./task_page.ts";

/**
 * Seconds for which task runs are recorded after a dashboard page polls. If no other poll arrives within this
 * time, all pages are assumed to be closed.
 */
const WATCHED_SECONDS = 10;

/** One update of the dashboard. */
export interface Picture {
  /** The latest sample for the time-series charts. */
  readonly moment: Moment;
  /** The current state of workers and tasks; null if only the sample was requested. */
  readonly present: Present | null;
}

/** Answers the dashboard's requests. */
export class Dashboard implements Extension {
  readonly #runs = new TaskStreamBlocks();
  /** Time of the last poll. The next sample covers the interval since then. */
  #polledAt = -Infinity;
  #watchedUntil = -Infinity;
  #finished = 0;
  #failed = 0;
  readonly #graphItems: number;

  /** @param graphItems Maximum number of tasks in the graph; above it, task groups are shown. */
  constructor(graphItems = 5000) {
    this.#graphItems = graphItems;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    picture: (m, { isWhole }): Picture => ({
      moment: this.#moment(m),
      present: isWhole ? clusterSummary(m) : null,
    }),
    task_graph: (m) => taskGraph(m, this.#graphItems),
    task_list: (m, { filter }) => taskList(m, filter),
    task_page: (m, { key }) => taskPage(m, resolveKey(m, key)),
    task_error: (m, { key }) => {
      const failure = m.tasks.get(resolveKey(m, key))?.failure ?? null;
      return failure === null ? null : decodeError(failure.exception);
    },
  };

  /** Records a task run, if a dashboard page is open. */
  taskRan( // hot: per task
    m: SchedulerMachine,
    ts: TaskState,
    ws: WorkerState,
    message: TaskFinished | TaskErred,
  ): void {
    if (m.now > this.#watchedUntil) return;
    const isFinished = message.op === "task-finished";
    if (isFinished) this.#finished++;
    else this.#failed++;
    const thread = typeof message.thread === "number" ? message.thread : null;
    this.#runs.add(ws, thread, isFinished ? ts.group.name : `!${ts.group.name}`, message.startstops, m.now);
  }

  /** Removes the worker's threads from the task stream chart. */
  workerLeft(_m: SchedulerMachine, ws: WorkerState): void {
    this.#runs.remove(ws);
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.#polledAt -= seconds;
    this.#watchedUntil -= seconds;
  }

  #moment(m: SchedulerMachine): Moment {
    if (m.now > this.#watchedUntil) {
      this.#runs.clear(); // No page was open, so recording had stopped. Discard the outdated runs and counts.
      this.#finished = this.#failed = 0;
      this.#polledAt = m.now;
    }
    const moment = {
      time: m.now,
      seconds: m.now - this.#polledAt,
      finished: this.#finished,
      failed: this.#failed,
      totals: totalsOf(m),
      runs: this.#runs.take(m.now),
    };
    this.#finished = this.#failed = 0;
    this.#polledAt = m.now;
    this.#watchedUntil = m.now + WATCHED_SECONDS;
    return moment;
  }
}
