/**
 * Collects the data that the dashboard shows. Task runs are recorded from the first sample on. A scheduler
 * without a dashboard never takes one, and pays one comparison per task.
 */

import { locatedError } from "../functions/source_positions.ts";
import type { Moment, TaskFilter, TaskList } from "../../../protocol/messages/monitoring/dashboard_data.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { isPlausible, type StartStop } from "../../../protocol/messages/types/start_stop.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import { clusterSummary, totalsOf } from "./cluster_summary.ts";
import { TaskStreamBlocks } from "./task_stream_blocks.ts";
import { TimeLeftEstimate } from "./time_left.ts";
import { taskGraph } from "./task_graph.ts";
import { resolveKey, taskPage } from "./task_page.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";

/** Answers the dashboard's requests. */
export class Dashboard implements Extension {
  readonly #blocks = new TaskStreamBlocks();
  readonly #timeLeft = new TimeLeftEstimate();
  /** Time of the last sample; undefined before the first. The next one covers the interval since then. */
  #sampledAt: number | undefined;
  #finished = 0;
  #failed = 0;
  readonly #graphItems: number;

  /** @param graphItems Maximum number of tasks in the graph; above it, task groups are shown. */
  constructor(graphItems = 5000) {
    this.#graphItems = graphItems;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    picture: (m) => this.#moment(m),
    cluster_summary: (m) => clusterSummary(m, this.#blocks),
    task_graph: (m) => taskGraph(m, this.#graphItems),
    task_list: (m, { filter }) => taskList(m, filter),
    task_page: (m, { key }) => taskPage(m, resolveKey(m, key)),
    task_error: (m, { key }) => {
      const failure = m.tasks.get(resolveKey(m, key))?.failure ?? null;
      return failure === null ? null : locatedError(m, failure);
    },
  };

  /** Records a task's last run. */
  taskRan( // hot: per task
    m: SchedulerMachine,
    ts: TaskState,
    ws: WorkerState,
    message: TaskFinished | TaskErred,
  ): void {
    if (this.#sampledAt === undefined) return;
    const hasFailed = message.op !== "task-finished";
    const steps = message.startstops;
    const run = steps.findLast(isComputation);
    this.#blocks.add(ws, ts.group.name, hasFailed, run, steps, m.now);
    if (hasFailed) this.#failed++;
    else this.#finished++;
    if (run !== undefined) this.#timeLeft.addRun(run.stop - run.start);
  }

  /** Records a failed run that will be retried. */
  taskRetried(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): void {
    this.taskRan(m, ts, ws, message);
  }

  /** Removes the worker's lanes from the task stream chart. */
  workerLeft(_m: SchedulerMachine, ws: WorkerState): void {
    this.#blocks.remove(ws);
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    if (this.#sampledAt !== undefined) this.#sampledAt -= seconds;
  }

  #moment(m: SchedulerMachine): Moment {
    const seconds = m.now - (this.#sampledAt ?? m.now);
    const moment = {
      time: m.now,
      seconds,
      finished: this.#finished,
      failed: this.#failed,
      left: this.#timeLeft.update(m, seconds),
      totals: totalsOf(m),
      runs: this.#blocks.take(m.workers.values(), m.now),
    };
    this.#finished = this.#failed = 0;
    this.#sampledAt = m.now;
    return moment;
  }
}

function isComputation(step: StartStop): boolean { // hot: per task
  return step.action === "compute" && isPlausible(step);
}

/** Maximum number of search results. */
const FOUND_MAX = 100;
/** Maximum number of keys that a search scans, so that it does not block the scheduler. */
const SCANNED_MAX = 100_000;

/** Returns the first tasks that match a filter. */
function taskList(m: SchedulerMachine, { text, state, worker }: TaskFilter): TaskList {
  const matches = (ts: TaskState) => state === "" || ts.stateName === state;
  const named = worker === "" ? m.tasks.get(resolveKey(m, text as Key)) : undefined;
  const found = new Set(named !== undefined && matches(named) ? [named] : []);
  let scanned = 0;
  for (const tasks of candidates(m, worker)) {
    for (const ts of tasks) {
      // Tasks in other states don't count towards `SCANNED_MAX`, so that a search for a rare state, such as
      // `erred`, reaches the end of the list.
      if (!matches(ts)) continue;
      if (found.size === FOUND_MAX || scanned++ === SCANNED_MAX) {
        return { tasks: Array.from(found, row), isPart: true };
      }
      if (keyText(ts.key).includes(text)) found.add(ts);
    }
  }
  return { tasks: Array.from(found, row), isPart: false };
}

function candidates(m: SchedulerMachine, worker: string): Iterable<TaskState>[] {
  if (worker === "") return [m.tasks.values()];
  const ws = m.workers.get(worker as Address);
  return ws === undefined ? [] : [ws.processing, ws.hasWhat];
}

function row(ts: TaskState): TaskList["tasks"][number] {
  const [holder] = ts.whoHas;
  return {
    key: ts.key,
    text: keyText(ts.key),
    state: ts.stateName,
    worker: (ts.processingOn ?? holder)?.name ?? "",
    nbytes: ts.nbytes,
  };
}
