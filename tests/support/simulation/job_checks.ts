/** Checks the records of jobs against what programs sent and saw, and what workers reported. */

import { sum } from "../../../internal/sum.ts";
import type { TaskCounts } from "../../../protocol/messages/monitoring/jobs.ts";
import type { ClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { programOf } from "../../../protocol/messages/types/programs.ts";
import { check } from "../../../testing/world/world.ts";
import type { Cluster } from "./checks.ts";
import type { Program } from "./program.ts";

/** For each key that a program has submitted, the numbers of the messages. A resent one keeps its number. */
type Submissions = Map<Key, Set<number | undefined>>;

/** An account of the tasks of each program, which is independent of the scheduler and its restarts. */
export class JobAudit {
  readonly #submissions = new Map<Program, Submissions>();
  /** Keys of the tasks that workers have reported as finished. */
  readonly #successes = new Set<Key>();
  /** Keys that a program has asked for without a task, which may then be another program's. */
  readonly #desired = new Set<Key>();

  /** Notes a program's messages. A Python graph does not show its tasks. */
  noteSent(program: Program, batch: readonly ClientStreamMessage[]): void {
    const submissions: Submissions = this.#submissions.get(program) ?? new Map();
    this.#submissions.set(program, submissions);
    for (const message of batch) {
      if (message.op === "client-desires-keys") { for (const key of message.keys) this.#desired.add(key); }
      if (message.op !== "update-graph" || "keys" in message) continue;
      for (const [key] of message.groups.flatMap(({ tasks }) => tasks)) {
        submissions.set(key, (submissions.get(key) ?? new Set<number | undefined>()).add(message.number));
      }
    }
  }

  /** Notes a worker's messages. */
  noteReports(batch: readonly WorkerStreamMessage[]): void {
    for (const message of batch) if (message.op === "task-finished") this.#successes.add(message.key);
  }

  /** Checks the jobs of a cluster in which all tasks have ended. */
  check({ scheduler, programs }: Cluster): void {
    for (const [program, submissions] of this.#submissions) {
      const job = scheduler.machine.features.jobs.ofProgram(programOf(program.id));
      const isThere = programs.includes(program);
      check(job !== undefined || !isThere || submissions.size === 0, () => `${program.id} has no job`);
      if (job === undefined) continue;
      const { state, tasks } = job.summary();
      const what = () => `The job of ${program.id} is ${state}, with the tasks ${JSON.stringify(tasks)}`;
      check((state === "running") === isThere && tasks.pending === 0, what);
      if (program.isOfPython) continue;
      const miscount = this.#tooMany(tasks, submissions) ??
        (isThere ? tooFew(tasks, new Set(submissions.keys()).difference(this.#desired), program) : undefined);
      check(miscount === undefined, () => `${what()}, but ${miscount}`);
    }
  }

  #tooMany(tasks: TaskCounts, submissions: Submissions): string | undefined {
    const calls = sum([...submissions.values()], ({ size }) => size);
    if (total(tasks) > calls) return `it has submitted only ${calls}`;
    const run = sum([...submissions], ([key, { size }]) => this.#successes.has(key) ? size : 0);
    return tasks.done > run ? `only ${run} of them can have succeeded` : undefined;
  }
}

function tooFew(tasks: TaskCounts, keys: ReadonlySet<Key>, program: Program): string | undefined {
  if (total(tasks) < keys.size) return `it has submitted ${keys.size}`;
  const held = program.handles.map(({ state }) => state)
    .filter((state) => keys.has(state.key) && program.state.has(state) && !program.isDoubtful(state.key));
  const count = (...statuses: string[]) =>
    new Set(held.filter(({ status }) => statuses.includes(status)).map(({ key }) => key)).size;
  const [finished, ended] = [count("finished"), count("finished", "error")];
  if (tasks.done < finished) return `it holds ${finished} results`;
  // A task stays done if it can't be recomputed because of an input.
  return tasks.done + tasks.failed + tasks.skipped < ended ? `${ended} of its Futures have ended` : undefined;
}

function total({ pending, done, failed, skipped, cancelled }: TaskCounts): number {
  return pending + done + failed + skipped + cancelled;
}
