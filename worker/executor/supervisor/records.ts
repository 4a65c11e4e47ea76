/** The supervisor's records of tasks and runners. Shells may read them; only the supervisor changes them. */

import { OrderedSet } from "../../../internal/collections/intrusive_ordered_set.ts";
import { NO_PROGRAM, type ProgramId } from "../../../protocol/messages/types/programs.ts";
import type { ExecutionRequest, ProcessUsage, StopReason } from "../executor.ts";
import type { Sandbox } from "../task_settings.ts";

const NO_BODY = new Uint8Array(0);

/** What decides which runners may run a task. */
export interface Needs {
  /** The permissions that the task runs with; undefined for the executor's own. */
  readonly sandbox: Sandbox | undefined;
  readonly program: ProgramId;
}

/** A request that has no outcome yet. */
export class Task implements Needs {
  /** The request as the worker submitted it. */
  readonly request: ExecutionRequest;
  /** Body of the task's function at the time of submission; empty if the executor had none. */
  readonly body: Uint8Array;
  readonly sandbox: Sandbox | undefined;
  readonly program: ProgramId;
  /** The runner that the task is assigned to; undefined while it is queued. */
  runner: Runner | undefined = undefined;
  /** Index in that runner's task table, by which commands and reports name the task. */
  slot = -1;
  /** Position in `Runner.tasks`, which writes this field. */
  place = -1;
  /** Number of runners that may start, or may have started, the task. */
  sendCount = 0;
  /** Number of runs that finished, but whose runner exited before reporting the outcome. */
  lostOutcomes = 0;
  /** Whether the task ends as withdrawn, instead of moving to another runner, if it is taken back. */
  isWithdrawn = false;
  /** Why the task must stop, if it must. */
  stopReason: StopReason | undefined = undefined;
  /** Whether the task must run alone, because it is suspected of a crash. */
  isAlone = false;
  /** Whether the task seceded in its latest run. */
  hasSeceded = false;
  /** Suspicion score; see `crash_attribution.ts`. */
  suspicion = 0;
  /**
   * Multiplier of the time that the task may wait at the head of a process's queue before it is taken back.
   * It doubles each time that happens, or a task that every process is slow to start would never run.
   */
  backOff = 1;

  constructor(request: ExecutionRequest, body: Uint8Array | undefined, sandbox?: Sandbox) {
    this.request = request;
    this.body = body ?? NO_BODY;
    this.sandbox = sandbox;
    this.program = request.program ?? NO_PROGRAM;
  }
}

/**
 * The stage of a runner's life:
 *
 * - `active`: in the pool, and takes tasks.
 * - `retired`: replaced, and finishes its remaining tasks.
 * - `spare`: replaced and idle. Like a retired runner, it may return to the pool.
 * - `finishing`: takes no tasks, and is closed when its pending work has finished, or at its deadline.
 * - `closing`: idle, and asked to exit.
 * - `stopping`: forced to exit. It keeps its place in the pool until it has.
 * - `lost`: a thread that did not exit, because it is in a synchronous call.
 */
export type Phase = "active" | "retired" | "spare" | "finishing" | "closing" | "stopping" | "lost";

/** The code for which a runner was given up. Times are in milliseconds. */
export interface Abandonment {
  /** Describes the code for log lines, such as `task "x-1"`. */
  readonly cause: string;
  /** Key of the task, as the scheduler shows it. */
  readonly key: string;
  /** When the code should have stopped. */
  readonly dueAt: number;
  /** When the runner was given up. */
  readonly at: number;
}

/** A thread or process that runs tasks. Times are in milliseconds. */
export class Runner {
  /** Its place in the pool, starting at 1. A runner that replaces another takes over the number. */
  number: number;
  /** The permissions of its tasks; undefined for the executor's own. */
  readonly sandbox: Sandbox | undefined;
  /** Its tasks, in the order in which they start. */
  readonly tasks: OrderedSet<Task> = new OrderedSet();
  /** The tasks of each unanswered withdrawal. By the time of the answer, a slot may hold another task. */
  readonly withdrawals: ReadonlySet<Task>[] = [];
  /** Tasks that were added, and are not sent yet. */
  unsent: Task[] = [];
  phase: Phase = "active";
  /** The program of its latest tasks; undefined before the first. */
  program: ProgramId | undefined = undefined;
  /** Whether it has reported that `program` has left state in it. It then takes no other program's tasks. */
  isOwned = false;
  /** For a member: the load of the retired runners that had its place, and still use its slots. */
  retiredLoad = 0;
  /** When a finishing runner is closed, or a closing or stopping one must have exited. */
  deadline = Infinity;
  /** Set if the runner is stopped because of code that does not end. Its exit is then no crash. */
  abandonment: Abandonment | undefined = undefined;
  /** Why the watchdog stops the runner, as a clause for an error message. */
  fault: string | undefined = undefined;
  /** Whether it has finished starting. */
  isReady = false;
  /** Whether it must be replaced before it takes another task. */
  isSpent = false;
  /** Whether one of its tasks has opened a client. */
  hasHadClients = false;
  /** Whether its ended tasks have left timers, reads or writes pending. */
  hasPendingWork = false;
  /** Whether it has yet to skip tasks that were withdrawn, and so is still busy with something else. */
  isBlocked = false;
  /** Whether a seceded task seems to occupy it: a task is queued, and no other is running. */
  isOccupied = false;
  /** The crash suspect that is running alone, until it ends or secedes. */
  suspect: Task | undefined = undefined;
  /** Total number of tasks that it was given. */
  taskCount = 0;
  /** Number of its tasks that have seceded. */
  secededCount = 0;
  /** Number of its tasks that were asked to stop. */
  stopCount = 0;
  /** When it last became free to start the next task. */
  progressAt = 0;
  /** Resource usage at the last poll. */
  usage: ProcessUsage = { memory: 0, cpuSeconds: 0 };
  /** The watchdog's state: what the last poll saw, and counts of consecutive polls. */
  readonly watch = { progress: -1, firstSlot: -1, silentPolls: 0, stuckPolls: 0 };
  readonly #bySlot: (Task | undefined)[];
  readonly #freeSlots: number[];
  /** Slots of withdrawn tasks, which can't be reused until the runner has reported them. */
  readonly #unreported = new Set<number>();
  /** Tasks that the runner reported as skipped before their withdrawal was answered. */
  readonly #skippedEarly = new Set<Task>();

  constructor(number: number, sandbox: Sandbox | undefined, slots: number) {
    this.number = number;
    this.sandbox = sandbox;
    this.#bySlot = new Array<Task | undefined>(slots).fill(undefined);
    this.#freeSlots = Array.from({ length: slots }, (_, i) => slots - 1 - i);
  }

  /** Whether it is not on its way to an exit. */
  get isWorking(): boolean {
    return this.phase === "active" || this.phase === "retired" || this.phase === "spare";
  }

  /** Number of its tasks, excluding seceded ones. */
  get load(): number {
    return this.tasks.size - this.secededCount;
  }

  /** Whether it is ready and working, and has no tasks except seceded ones. */
  get isResting(): boolean {
    return this.isReady && this.isWorking && this.load === 0;
  }

  /** Whether it is ready and working, and has no tasks. */
  get isIdle(): boolean {
    return this.isResting && this.tasks.size === 0;
  }

  /** Number of tasks that it can be given. */
  get room(): number { // hot: per task
    return this.isSpent || !this.isWorking ? 0 : this.#freeSlots.length;
  }

  /** Whether seceded tasks fill all slots but the last, which stays free for the tasks that they wait for. */
  get isFullOfSeceded(): boolean { // hot: per task
    return this.secededCount >= this.#bySlot.length - 1;
  }

  /** The oldest task that has not seceded. */
  get next(): Task | undefined {
    return this.tasks[Symbol.iterator]().find((task) => !task.hasSeceded);
  }

  /** Whether it may be given a task of `program`. It has the tasks of one program at a time. */
  admits(program: ProgramId): boolean { // hot: per task
    return this.program === program || (!this.isOwned && this.tasks.size === 0 && !this.hasPendingWork);
  }

  /** Returns the task in a slot, if any. */
  inSlot(slot: number): Task | undefined { // hot: per task
    return Number.isInteger(slot) ? this.#bySlot[slot] : undefined; // a task may have damaged the report
  }

  /** Assigns a task to a free slot. */
  add(task: Task, now: number): void { // hot: per task
    if (this.tasks.size === 0) this.progressAt = now;
    // Count anew, so that the next poll takes the task back if a seceded one is blocking the runner.
    if (this.secededCount > 0) this.watch.silentPolls = 0;
    if (task.isAlone) this.suspect = task;
    this.program = task.program;
    task.runner = this;
    task.slot = this.#freeSlots.pop() as number;
    task.hasSeceded = false;
    task.sendCount++;
    this.#bySlot[task.slot] = task;
    this.tasks.add(task);
    this.unsent.push(task);
    this.taskCount++;
  }

  /** Removes a task, without freeing its slot. */
  remove(task: Task, now: number): void { // hot: per task
    this.tasks.delete(task);
    this.#bySlot[task.slot] = undefined;
    task.runner = undefined;
    if (task.hasSeceded) this.secededCount--;
    if (task.stopReason !== undefined) this.stopCount--;
    if (task === this.suspect) this.suspect = undefined;
    this.progressAt = now;
  }

  /** Records that the runner has finished or skipped the task in a slot. Returns the task if that ends it. */
  finish(slot: number, isSkipped: boolean, now: number): Task | undefined { // hot: per task
    const task = this.inSlot(slot);
    if (task === undefined) {
      if (this.#unreported.delete(slot)) this.#freeSlots.push(slot);
    } else if (isSkipped) {
      this.#skippedEarly.add(task);
    } else {
      this.remove(task, now);
      this.#freeSlots.push(slot);
      return task;
    }
    return undefined;
  }

  /** Records the answer to the oldest withdrawal. Removes and returns the tasks that were given back. */
  takeBack(slots: readonly number[], now: number): Task[] {
    const asked = this.withdrawals.shift();
    const { next } = this;
    const tasks: Task[] = [];
    for (const slot of slots) {
      const task = this.inSlot(slot);
      if (task === undefined || asked?.has(task) !== true) continue;
      if (this.#skippedEarly.delete(task)) {
        this.#freeSlots.push(slot);
      } else {
        this.#unreported.add(slot);
        this.isBlocked = true;
      }
      this.remove(task, now);
      if (task === next) task.backOff *= 2;
      task.sendCount--;
      tasks.push(task);
    }
    return tasks;
  }
}
