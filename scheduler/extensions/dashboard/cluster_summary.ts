/** Summarizes the current state of workers and tasks for the dashboard. */

import type {
  Present,
  ShownFunction,
  ShownStall,
  ShownTotals,
  ShownWorker,
  SlowRun,
} from "../../../protocol/messages/monitoring/dashboard_data.ts";
import type { JobId } from "../../../protocol/messages/monitoring/jobs.ts";
import { joinedWorkerIds } from "../../../protocol/messages/types/access_grant.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { memoryOf } from "../../state/model/records/worker_memory.ts";
import { occupancy } from "../../state/placement/worker_load.ts";
import { stalledCount, stallsByReason } from "../../state/features/stalls/stall_causes.ts";
import { heartbeatInterval } from "../../state/handlers/worker_membership.ts";
import { type Counter, type Job, SLOWEST_MAX } from "../../state/model/jobs/job.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { runningTasks, type StartedTask, startedTasks } from "./running_tasks.ts";
import type { TaskStreamBlocks } from "./task_stream_blocks.ts";

/** Maximum number of workers that are listed. The totals cover all workers. */
const WORKERS_MAX = 1000;
/** Maximum numbers of jobs, and of their functions, that are listed. */
const JOBS_MAX = 10;
const FUNCTIONS_MAX = 200;
/** Maximum number of distinct reasons listed for unrunnable tasks. Each task can have a different reason. */
const REASONS_MAX = 5;
/** Seconds by which a heartbeat may be late before its worker is shown as silent. */
const LATE_SECONDS = 4;

/** Returns the current state of workers and tasks. */
export function clusterSummary(
  m: SchedulerMachine,
  blocks: TaskStreamBlocks,
): Omit<Present, "departed"> {
  const activity = Array.from(m.workers.values(), (ws) => {
    const started = startedTasks(m, ws);
    return { ws, started, running: runningTasks(ws, started) };
  });
  const jobs = currentJobs(m);
  const functions = functionsOf(jobs, activity.flatMap(({ running }) => [...running]));
  const workers = activity.slice(0, WORKERS_MAX).map(({ ws, running }) => shown(m, ws, running.size));
  return {
    time: m.now,
    hasJournal: m.journal !== null,
    running: activity.reduce((sum, { running }) => sum + running.size, 0),
    openRuns: activity.flatMap(({ ws, started }) => blocks.openRuns(ws, started, m.now)),
    slowest: slowestOf(jobs, activity.flatMap(({ started }) => started)),
    clients: m.clientCount,
    tasks: m.tasks.size,
    waiting: waitingOf(m),
    jobs: jobs.map((job) => job.summary()),
    functionCount: functions.length,
    functions: columns(functions.slice(0, FUNCTIONS_MAX), NO_FUNCTION),
    workerCount: m.workers.size,
    workers: columns(workers, NO_WORKER),
  };
}

/** Returns the slowest runs, finished or not, the slowest first. */
function slowestOf(jobs: readonly Job[], started: readonly StartedTask[]): SlowRun[] {
  const open = started.map(({ ts, seconds }) => {
    const [worker, index] = [ts.processingOn?.name ?? "", ts.mapIndex < 0 ? null : ts.mapIndex];
    return { key: ts.key, index, worker, seconds, hasFailed: false, isRunning: true };
  });
  // Several jobs may list the run of a task that they share.
  const ended = new Map(
    jobs.flatMap(({ slowest }) => slowest).map(({ key, index = null, worker, seconds, hasFailed }) => {
      return [`${seconds} ${key}`, { key, index, worker, seconds, hasFailed, isRunning: false }];
    }),
  );
  return [...ended.values(), ...open]
    .sort((a, b) => b.seconds - a.seconds)
    .slice(0, SLOWEST_MAX)
    .map((run) => ({ ...run, text: keyText(run.key) }));
}

/** Groups unrunnable graphs and tasks by reason. Less common reasons are merged into a last row. */
function waitingOf(m: SchedulerMachine): ShownStall[] {
  const found = stallsByReason(m)
    .sort((a, b) => b.graphs - a.graphs || b.tasks - a.tasks)
    .slice(0, REASONS_MAX)
    .map((stall) => {
      const jobs = Array.from(stall.jobs.values().take(JOBS_MAX), ({ id, name }) => ({ id, name }));
      return { ...stall, jobs };
    });
  const tasks = found.reduce((rest, { tasks }) => rest - tasks, stalledCount(m));
  const rest = { reason: "as above, or for other reasons", tasks, graphs: 0, jobs: [] };
  return tasks > 0 ? [...found, rest] : found;
}

/** Returns totals over all workers. Called every second, so it allocates no object per worker. */
export function totalsOf(m: SchedulerMachine): ShownTotals {
  const memory = memoryOf(m.workers.values());
  const totals = {
    workers: m.workers.size,
    threads: 0,
    processing: 0,
    occupancy: 0,
    results: 0,
    managed: memory.managed,
    unmanaged: memory.unmanaged_old,
    recent: memory.unmanaged_recent,
    spilled: memory.spilled,
    limit: 0,
    cpu: 0,
    fetched: 0,
    returned: 0,
  };
  for (const ws of m.workers.values()) {
    totals.threads += ws.nthreads;
    totals.processing += ws.processing.size;
    totals.occupancy += occupancy(m, ws);
    totals.results += ws.hasWhat.size;
    totals.limit += ws.memoryLimit;
    totals.cpu += ws.metrics?.cpu ?? 0;
    totals.fetched += ws.fetchedBytes;
    totals.returned += ws.returnedTasks;
  }
  totals.occupancy = rounded(totals.occupancy);
  return totals;
}

const NO_WORKER: ShownWorker = {
  name: "",
  address: "",
  pid: 0,
  status: "",
  isRelayed: false,
  joined: null,
  threads: 0,
  processing: 0,
  running: 0,
  occupancy: 0,
  results: 0,
  managed: 0,
  unmanaged: 0,
  recent: 0,
  spilled: 0,
  limit: 0,
  cpu: 0,
  fetched: 0,
  returned: 0,
  silence: 0,
};
const NO_FUNCTION: ShownFunction = {
  job: "" as JobId,
  name: "",
  pending: 0,
  running: 0,
  done: 0,
  failed: 0,
  skipped: 0,
  cancelled: 0,
  retried: 0,
  cached: 0,
  runs: 0,
  seconds: 0,
};

function shown(m: SchedulerMachine, ws: WorkerState, running: number): ShownWorker {
  const memory = memoryOf([ws]);
  const silence = m.now - ws.lastSeen;
  // A restarted scheduler has its workers from the journal, before it has heard from them.
  const isSilent = ws.backlog !== null || silence > heartbeatInterval(m.workers.size) + LATE_SECONDS;
  const ids = joinedWorkerIds(ws.info.owner ?? "");
  return {
    name: ws.name,
    address: ws.address,
    pid: ws.info.pid ?? 0,
    status: isSilent ? "silent" : ws.status,
    isRelayed: ws.isRelayed,
    joined: ids === undefined ? null : { ...ids, expiry: ws.certificateExpiry ?? 0 },
    threads: ws.nthreads,
    processing: ws.processing.size,
    running,
    occupancy: rounded(occupancy(m, ws)),
    results: ws.hasWhat.size,
    managed: memory.managed,
    unmanaged: memory.unmanaged_old,
    recent: memory.unmanaged_recent,
    spilled: memory.spilled,
    limit: ws.memoryLimit,
    cpu: ws.metrics?.cpu ?? 0,
    fetched: ws.fetchedBytes,
    returned: ws.returnedTasks,
    silence: rounded(silence),
  };
}

/**
 * Returns the running jobs, and the one that ended last unless another has started since. Those with pending
 * tasks come first, and then the newer ones.
 */
function currentJobs(m: SchedulerMachine): Job[] {
  const jobs = [...m.features.jobs.running()];
  let last: Job | undefined;
  for (const job of m.features.jobs.values()) {
    if (job.ended !== null && job.ended >= (last?.ended ?? 0)) last = job;
  }
  if (last !== undefined && jobs.every(({ started }) => started < (last.ended ?? 0))) jobs.push(last);
  return jobs.sort((a, b) => Math.sign(b.pending) - Math.sign(a.pending) || b.number - a.number)
    .slice(0, JOBS_MAX);
}

/** Returns the counts of each function of each job. `running`: the tasks that are running. */
function functionsOf(jobs: readonly Job[], running: Iterable<TaskState>): ShownFunction[] {
  const counts = new Map<Counter, number>();
  for (const { counters } of running) for (const one of counters) counts.set(one, (counts.get(one) ?? 0) + 1);
  return jobs.flatMap(({ id, tallies }) =>
    Array.from(
      tallies.values(),
      (tally) => ({ ...tally.totals(), job: id, running: counts.get(tally.pending) ?? 0 }),
    )
  );
}

function rounded(seconds: number): number {
  return Math.round(seconds * 1000) / 1000;
}

/** Turns rows into columns. `like` supplies the column names, even if there are no rows. */
function columns<Row extends object>(
  rows: readonly Row[],
  like: Row,
): { readonly [Name in keyof Row]: readonly Row[Name][] } {
  const names = Object.keys(like) as (keyof Row)[];
  const found = {} as { [Name in keyof Row]: Row[Name][] };
  for (const name of names) found[name] = rows.map((row) => row[name]);
  return found;
}
