/** A file in which tasks note each of their runs, and the count of those that ran twice. */

/**
 * A task that takes `ms` milliseconds, notes its start and its end in the file `log`, and returns `value`.
 */
export async function step<T>(log: string, name: string, ms: number, value: T): Promise<T> {
  const start = Date.now();
  Deno.writeTextFileSync(log, `${name} ${start} Infinity\n`, { append: true });
  await new Promise((resolve) => setTimeout(resolve, ms));
  Deno.writeTextFileSync(log, `${name} ${start} ${Date.now()}\n`, { append: true });
  return value;
}

/** One run of a task. Times are in milliseconds since the epoch. */
export interface TaskRun {
  /** The task's name. */
  readonly name: string;
  /** When the run started. */
  readonly start: number;
  /** When the run finished; `Infinity` if it has not. */
  readonly end: number;
}

/** Returns the runs in the file `log`, in the order of their starts. */
export function readRuns(log: string): TaskRun[] {
  const runs = new Map<string, TaskRun>();
  for (const line of Deno.readTextFileSync(log).split("\n").slice(0, -1)) {
    const [name = "", start, end] = line.split(" ");
    runs.set(`${name} ${start}`, { name, start: Number(start), end: Number(end) });
  }
  return [...runs.values()];
}

/** Returns the number of different tasks that have finished. */
export function countFinished(runs: readonly TaskRun[]): number {
  return new Set(runs.filter(({ end }) => end < Infinity).map(({ name }) => name)).size;
}

/** The time in which a kill may lose work, in milliseconds since the epoch. */
export interface Outage {
  /** A task that finished before this time must not run again because of the kill. */
  readonly from: number;
  /** By this time, all workers had rejoined. */
  readonly until: number;
}

/** The names of tasks, by what the kills did to them. */
export interface Repeats {
  /** Tasks that started more than once. */
  readonly twice: string[];
  /** Tasks that had finished before an outage, and so must not run again. */
  readonly safe: string[];
  /** Tasks that ran again after a run that overlaps no outage. Each is a bug. */
  readonly forbidden: string[];
}

/** Finds the tasks that ran twice, and those of them that no outage explains. */
export function findRepeats(runs: readonly TaskRun[], outages: readonly Outage[]): Repeats {
  const isAtRisk = ({ start, end }: TaskRun) =>
    outages.some(({ from, until }) => end >= from && start <= until);
  const isSafe = (run: TaskRun) => !isAtRisk(run) && outages.some(({ from }) => run.end < from);
  const tasks = [...Map.groupBy(runs, ({ name }) => name)];
  const names = (test: (runs: TaskRun[]) => boolean) =>
    tasks.filter(([, its]) => test(its)).map(([name]) => name);
  return {
    twice: names((its) => its.length > 1),
    safe: names((its) => its.some(isSafe)),
    forbidden: names((its) => !its.slice(0, -1).every(isAtRisk)),
  };
}
