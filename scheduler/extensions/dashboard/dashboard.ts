/**
 * Collects the data that the dashboard shows. Task runs are recorded from the first sample on. A scheduler
 * without a dashboard never takes one, and pays one comparison per task.
 */

import type {
  DepartedWorker,
  Moment,
  Present,
  TaskPage,
} from "../../../protocol/messages/monitoring/dashboard_data.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { isPlausible, type StartStop } from "../../../protocol/messages/types/start_stop.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { clusterSummary, totalsOf } from "./cluster_summary.ts";
import { jobWorkers } from "./running_tasks.ts";
import { TaskStreamBlocks } from "./task_stream_blocks.ts";
import { TimeLeftEstimate } from "./time_left.ts";
import { taskGraph } from "./task_graph.ts";
import { taskList } from "./task_list.ts";
import { resolveKey, taskError, taskPage } from "./task_page.ts";
import { DEPARTURES } from "../../../protocol/messages/monitoring/worker_departure.ts";
import { ADMINISTRATOR } from "../../state/model/ownership.ts";

/** Maximum number of workers that are listed after they have left. */
const DEPARTED_MAX = 20;
/** Minimum seconds of a successful run for which its duration is kept. Small tasks must stay cheap. */
const NOTED_SECONDS = 0.01;

/** Answers the dashboard's requests. */
export class Dashboard implements Extension {
  readonly #blocks = new TaskStreamBlocks();
  readonly #timeLeft = new TimeLeftEstimate();
  /** The last run of each task that failed or was not very short. */
  readonly #runs = new WeakMap<TaskState, TaskPage["run"]>();
  /** The workers that left last, newest first. */
  #departed: readonly DepartedWorker[] = [];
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
    cluster_summary: (m): Present => ({ ...clusterSummary(m, this.#blocks), departed: this.#departed }),
    job_workers: (m, { job }) => jobWorkers(m, job),
    task_graph: (m) => taskGraph(m, this.#graphItems),
    task_list: (m, { search, caller = ADMINISTRATOR }) => taskList(m, search, caller),
    task_page: (m, { key }) => taskPage(m, resolveKey(m, key), this.#runs),
    task_error: (m, { key, caller = ADMINISTRATOR }) => taskError(m, resolveKey(m, key), caller),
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
    this.#blocks.add(ws, ts.group.label, hasFailed, run, steps, m.now);
    const seconds = run === undefined ? null : run.stop - run.start;
    if (hasFailed || (seconds ?? 0) >= NOTED_SECONDS) this.#runs.set(ts, { worker: ws.name, seconds });
    else if (ts.failures > 0) this.#runs.delete(ts);
    if (hasFailed) this.#failed++;
    else this.#finished++;
    if (run !== undefined) this.#timeLeft.addRun(run.stop - run.start);
  }

  /** Records a failed run that will be retried. */
  taskRetried(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): void {
    this.taskRan(m, ts, ws, message);
  }

  /** Records how a worker left, and removes its lanes from the task stream chart. */
  workerLeft(m: SchedulerMachine, ws: WorkerState): void {
    const latest = { name: ws.name, address: ws.address, time: m.now, ...DEPARTURES[ws.departure] };
    const all = this.#departed = [latest, ...this.#departed];
    // Drop an ordinary departure first, so that a shrinking cluster does not hide a death.
    if (all.length > DEPARTED_MAX) {
      this.#departed = all.toSpliced(all.findLastIndex((one) => !one.hasDied), 1);
    }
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
      left: this.#timeLeft.update(m),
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
