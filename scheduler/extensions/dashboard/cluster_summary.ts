/** Summarizes the current state of workers and tasks for the dashboard. */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { WaitingFacts } from "../../../protocol/messages/monitoring/cluster_info.ts";
import type {
  Present,
  ShownPrefix,
  ShownTotals,
  ShownWorker,
  SlowRun,
} from "../../../protocol/messages/monitoring/dashboard_data.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { memoryOf } from "../../state/model/worker_memory.ts";
import { occupancy } from "../../state/placement/worker_load.ts";
import { unrunnableByReason, unrunnableCount } from "../../state/features/stalls/unrunnable_tasks.ts";
import type { TaskGroup } from "../../state/model/task_group.ts";
import { State } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import { type RunStatistics, SLOWEST_MAX } from "./run_statistics.ts";
import { runningTasks, type StartedTask, startedTasks } from "./running_tasks.ts";
import type { TaskStreamBlocks } from "./task_stream_blocks.ts";

/** Maximum number of workers that are listed. The totals cover all workers. */
const WORKERS_MAX = 1000;
/** Maximum number of task prefixes that are listed. */
const PREFIXES_MAX = 50;
/** Maximum number of distinct reasons listed for unrunnable tasks. Each task can have a different reason. */
const REASONS_MAX = 5;

/** Returns the current state of workers and tasks. */
export function clusterSummary(
  m: SchedulerMachine,
  statistics: RunStatistics,
  blocks: TaskStreamBlocks,
): Present {
  const activity = Array.from(m.workers.values(), (ws) => {
    const started = startedTasks(m, ws);
    return { ws, started, running: runningTasks(ws, started) };
  });
  const runningByGroup = new Map<TaskGroup, number>();
  for (const { running } of activity) {
    for (const { group } of running) runningByGroup.set(group, (runningByGroup.get(group) ?? 0) + 1);
  }
  const prefixes = prefixesOf(m, statistics, runningByGroup);
  const workers = activity.slice(0, WORKERS_MAX).map(({ ws, running }) => shown(m, ws, running.size));
  return {
    time: m.now,
    running: activity.reduce((sum, { running }) => sum + running.size, 0),
    openRuns: activity.flatMap(({ ws, started }) => blocks.openRuns(ws, started, m.now)),
    slowest: slowestOf(statistics, activity.flatMap(({ started }) => started)),
    clients: m.clients.size,
    tasks: m.tasks.size,
    waiting: waitingOf(m),
    prefixCount: prefixes.length,
    prefixes: columns(prefixes.slice(0, PREFIXES_MAX), NO_PREFIX),
    workerCount: m.workers.size,
    workers: columns(workers, NO_WORKER),
  };
}

/** Returns the slowest runs, finished or not, the slowest first. */
function slowestOf(statistics: RunStatistics, started: readonly StartedTask[]): SlowRun[] {
  const open = started.map(({ ts, seconds }) => {
    return { key: ts.key, worker: ts.processingOn?.name ?? "", seconds, isRunning: true };
  });
  return [...statistics.slowest(), ...open]
    .sort((a, b) => b.seconds - a.seconds)
    .slice(0, SLOWEST_MAX)
    .map((run) => ({ isRunning: false, ...run, text: keyText(run.key) }));
}

/** Groups unrunnable graphs and tasks by reason. Less common reasons are merged into a last row. */
function waitingOf(m: SchedulerMachine): WaitingFacts[] {
  const found = unrunnableByReason(m).sort((a, b) => b.graphs - a.graphs || b.tasks - a.tasks).slice(
    0,
    REASONS_MAX,
  );
  const tasks = found.reduce((rest, { tasks }) => rest - tasks, unrunnableCount(m));
  return tasks > 0 ? [...found, { reason: "as above, or for other reasons", tasks, graphs: 0 }] : found;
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
  status: "",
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
const NO_PREFIX: ShownPrefix = {
  name: "",
  seconds: -1,
  waiting: 0,
  queued: 0,
  processing: 0,
  running: 0,
  memory: 0,
  released: 0,
  erred: 0,
  retried: 0,
};

function shown(m: SchedulerMachine, ws: WorkerState, running: number): ShownWorker {
  const memory = memoryOf([ws]);
  return {
    name: ws.name,
    address: ws.address,
    status: ws.status,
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
    silence: rounded(m.now - ws.lastSeen),
  };
}

/** Returns task counts by prefix, the largest prefix first. */
function prefixesOf(
  m: SchedulerMachine,
  statistics: RunStatistics,
  running: ReadonlyMap<TaskGroup, number>,
): ShownPrefix[] {
  const found = new StringMap<string, { -readonly [Name in keyof ShownPrefix]: ShownPrefix[Name] }>();
  for (const group of m.groups.values()) {
    const { name, counts } = group;
    const sums = found.get(name) ?? { ...NO_PREFIX, name };
    const count = (state: State) => counts[state] ?? 0;
    sums.seconds = Math.max(sums.seconds, Number(statistics.meanSeconds(group).toPrecision(3)));
    sums.waiting += count(State.WAITING) + count(State.NO_WORKER);
    sums.queued += count(State.QUEUED);
    sums.processing += count(State.PROCESSING);
    sums.running += running.get(group) ?? 0;
    sums.retried += statistics.retried(group);
    sums.memory += count(State.MEMORY);
    sums.released += count(State.RELEASED) + count(State.FORGOTTEN);
    sums.erred += count(State.ERRED);
    found.set(name, sums);
  }
  return [...found.values()].sort((a, b) => size(b) - size(a));
}

function size({ waiting, queued, processing, memory, released, erred }: ShownPrefix): number {
  return waiting + queued + processing + memory + released + erred;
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
