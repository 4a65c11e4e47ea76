/**
 * Keeps the failed tasks of detached jobs, for `dask job inputs` and `dask job replay`.
 *
 * Each is a copy of the function, the arguments and the values of the inputs. Keeping the task itself would
 * keep its whole graph, lose the inputs with their workers, and give its error to a later job that submits
 * the same key.
 */

import { durationText } from "../../../internal/units.ts";
import { shortened } from "../../../internal/shortened.ts";
import { sum } from "../../../internal/sum.ts";
import { isolated } from "../../../protocol/framing/payload_copies.ts";
import type { GetKeptCall, KeptTask } from "../../../protocol/messages/requests/kept_calls.ts";
import { programOf } from "../../../protocol/messages/types/programs.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { errorText } from "../../../protocol/values/errors/error_text.ts";
import { decodeError } from "../../../protocol/values/errors/remote_error.ts";
import { counterIn } from "../../state/features/jobs/task_counts.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { type Job, NAME_MAX } from "../../state/model/jobs/job.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import type { KeptCall } from "../../state/model/jobs/kept_call.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { callOf, whyNoCall } from "./call_access.ts";
import type { Holds } from "./holds.ts";

/** Limits for one job. Failures that its record does not list may fill only half of each. */
export const [TASKS_MAX, JOB_BYTES_MAX] = [1000, 64 * 2 ** 20];
/** Limits for all jobs: in bytes, and as a share of the scheduler's memory that tasks leave free. */
const [BYTES_MAX, FREE_SHARE] = [256 * 2 ** 20, 0.25];

/** A copy whose inputs the shell is fetching. It is the holder of those results meanwhile. */
interface Unfinished {
  readonly job: Job;
  readonly call: KeptCall;
  readonly inputCount: number;
}

/** Fills and empties {@linkcode Job.kept}. */
export class KeptCalls {
  readonly #holds: Holds<object>;
  readonly #unfinished = new Map<number, Unfinished>();
  /** The bytes of each job that has copies, finished or not, in the order of their first failures. */
  readonly #bytesOf = new Map<Job, number>();
  #bytes = 0;
  #lastNumber = 0;
  /** The earliest {@linkcode Job.keptUntil} of those jobs. */
  #expiry = Infinity;
  /** Returns the bytes that all copies may take now. */
  #room = (): number => BYTES_MAX;

  constructor(holds: Holds<object>) {
    this.#holds = holds;
  }

  /** Copies a task that has just failed, if its job keeps tasks and has room. */
  keep(m: SchedulerMachine, ts: TaskState): void {
    const job = jobOf(m, ts);
    if (job?.state !== "running" || job.keeping === null || !canCopy(ts)) return;
    this.discard(m, ts);
    m.features.jobs.taskMoved(ts); // lets the record decide now whether it lists this failure
    const { keys, ...call } = callOf(m, ts);
    const bytes = call.body.byteLength + ts.argumentBytes + sum(ts.dependencies.list, ({ size }) => size);
    if (!this.#fits(m, job, bytes, job.failures.at(-1)?.key === ts.key)) return;
    const [error = ""] = errorText(decodeError(ts.failure?.exception ?? null)).split("\n", 1);
    const copy: KeptCall = {
      ...call,
      args: isolated(call.args), // they may be a view of a large message
      inputs: [],
      number: ++this.#lastNumber,
      function: counterIn(job, ts)?.tally.name ?? ts.group.label,
      index: ts.mapIndex < 0 ? null : ts.mapIndex,
      error: shortened(error, NAME_MAX),
      mayRerun: ts.mayRerun,
      bytes,
    };
    this.#charge(m, job, bytes);
    if (keys.length === 0) return this.#store(m, job, copy);
    const unfinished = { job, call: copy, inputCount: ts.dependencies.size };
    this.#unfinished.set(copy.number, unfinished);
    for (const input of ts.dependencies) this.#holds.add(m, unfinished, input);
    m.emit({ event: "copy-inputs", number: copy.number, keys });
  }

  #fits(m: SchedulerMachine, job: Job, bytes: number, isListed: boolean): boolean {
    const share = isListed ? 1 : 0.5;
    const tasks = job.kept.size + this.#unfinishedOf(job).length;
    const most = Math.min(JOB_BYTES_MAX, roomIn(m));
    return tasks < share * TASKS_MAX && (this.#bytesOf.get(job) ?? 0) + bytes <= share * most;
  }

  #unfinishedOf(job: Job): Unfinished[] {
    return this.#unfinished.values().filter((one) => one.job === job).toArray();
  }

  /** Completes a copy. It is given up if an input was lost meanwhile, because that may have run again. */
  inputsCopied(m: SchedulerMachine, number: number, inputs: readonly Serialized[] | null): void {
    const unfinished = this.#unfinished.get(number);
    if (unfinished === undefined) return;
    const { job, call, inputCount } = unfinished;
    if (inputs === null || [...this.#holds.heldBy(unfinished)].length < inputCount) {
      return this.#drop(m, job, call);
    }
    this.#unfinished.delete(number);
    this.#holds.removeAll(m, unfinished);
    this.#store(m, job, { ...call, inputs });
  }

  #store(m: SchedulerMachine, job: Job, call: KeptCall): void {
    job.kept.set(call.key, call);
    m.journal?.record("kept-call", [job.id, call.number], call);
  }

  /** Drops the copy of a task that runs again. */
  discard(m: SchedulerMachine, ts: TaskState): void {
    const job = this.#bytes === 0 ? undefined : jobOf(m, ts);
    if (job?.state !== "running") return;
    const key = keyText(ts.key);
    const call = job.kept.get(key) ?? this.#unfinishedOf(job).find(({ call }) => call.key === key)?.call;
    if (call !== undefined) this.#drop(m, job, call);
  }

  /** Drops all copies of a job. */
  dropAll(m: SchedulerMachine, job: Job): void {
    for (const call of this.#callsOf(job)) this.#drop(m, job, call);
  }

  #callsOf(job: Job): KeptCall[] {
    return [...job.kept.values(), ...this.#unfinishedOf(job).map(({ call }) => call)];
  }

  #drop(m: SchedulerMachine, job: Job, { key, number, bytes }: KeptCall): void {
    const unfinished = this.#unfinished.get(number);
    this.#unfinished.delete(number);
    if (unfinished !== undefined) this.#holds.removeAll(m, unfinished);
    else if (job.kept.delete(key)) m.journal?.record("kept-call", [job.id, number], null);
    this.#charge(m, job, -bytes);
  }

  #charge(m: SchedulerMachine, job: Job, bytes: number): void {
    const own = (this.#bytesOf.get(job) ?? 0) + bytes;
    this.#bytes += bytes;
    this.#room = () => roomIn(m);
    if (own > 0) this.#bytesOf.set(job, own);
    else if (this.#bytesOf.delete(job)) this.findExpiry();
  }

  /** Call this when a job has ended, which starts its time. */
  findExpiry(): void {
    this.#expiry = Math.min(...this.#bytesOf.keys().map(({ keptUntil }) => keptUntil ?? Infinity));
  }

  /** When {@linkcode KeptCalls.tick} is due, in seconds since the epoch. */
  get deadline(): number { // hot: per batch
    return this.#bytes > 0 && this.#bytes > this.#room() ? 0 : this.#expiry;
  }

  /** Drops the copies whose time has passed. If the rest is too large, the oldest job loses its newest. */
  tick(m: SchedulerMachine): void {
    for (const job of this.#bytesOf.keys()) if ((job.keptUntil ?? Infinity) <= m.now) this.dropAll(m, job);
    for (const job of this.#bytesOf.keys()) {
      for (const call of this.#callsOf(job).reverse()) {
        if (this.#bytes <= roomIn(m)) return;
        this.#drop(m, job, call);
      }
    }
  }

  /** Restores the copies that the journal has. */
  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id, value: call } of facts.of("kept-call").toSorted((a, b) => a.id[1] - b.id[1])) {
      const job = m.features.jobs.find(id[0]);
      this.#lastNumber = call.number;
      if (job === undefined) m.journal?.record("kept-call", id, null);
      else {
        job.kept.set(call.key, call);
        this.#charge(m, job, call.bytes);
      }
    }
    this.findExpiry();
  }
}

/**
 * Answers `get_kept_call`.
 *
 * @throws {RequestError} If the job has no such task, or it may not run.
 */
export function keptTask(job: Job, { key, after, to_run: toRun }: GetKeptCall): KeptTask | null {
  const matches = job.kept.values().filter((one) => one.number > after && (key ?? one.key) === one.key);
  const [call] = matches.toArray().sort((a, b) => a.number - b.number);
  if (call === undefined && after > 0) return null;
  if (call === undefined) {
    const what = key === null ? "failed task" : `task ${JSON.stringify(key)}`;
    throw new RequestError("KeyError", `Job ${job.id} keeps no ${what}: ${whyNotKept(job)}`);
  }
  const { mayRerun, bytes: _, ...task } = call;
  if (!toRun || mayRerun) return { ...task, main: job.keeping?.main ?? "" };
  const why = `it has the option "rerun: false". "dask job inputs ${job.id}" prints its arguments`;
  throw new RequestError("PermissionError", `Cannot replay task "${call.key}": ${why}`);
}

function whyNotKept(job: Job): string {
  if (!job.isDetached) {
    return 'only the jobs of "dask job submit" do. In a program, use client.inputsOf or client.replay';
  }
  if (job.keeping === null) return "it was submitted with --no-keep";
  if (job.kept.size > 0) return `"dask job inputs ${job.id}" lists those that it keeps`;
  if (job.summary().tasks.failed === 0) return "none of its tasks has failed";
  return `they are dropped ${durationText(job.keeping.seconds)} after its end, or when the scheduler needs ` +
    `the room. Nor does it keep more than ${JOB_BYTES_MAX / 2 ** 20} MiB, or tasks whose inputs were lost`;
}

/** Returns the job that has created a task. Another job that shares the task may not read its inputs. */
function jobOf(m: SchedulerMachine, { submitter }: TaskState): Job | undefined {
  return submitter === null ? undefined : m.features.jobs.ofProgram(programOf(submitter));
}

function canCopy(ts: TaskState): boolean {
  return whyNoCall(ts) === undefined && ts.submitterIdentity !== null && ts.lost === null &&
    ts.dependencies.list.every(({ state, isActor }) => state === State.MEMORY && !isActor);
}

/**
 * Returns the bytes that all copies may take. They give way to tasks, and to a journal whose disk is full.
 */
function roomIn(m: SchedulerMachine): number {
  if (m.journal?.refusal !== undefined) return 0;
  return Math.min(BYTES_MAX, FREE_SHARE * m.features.taskMemory.free);
}
