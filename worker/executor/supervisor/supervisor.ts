/**
 * The state machine of an executor: events and the time in, instructions out. It assigns tasks to runners,
 * which are threads or processes, takes back tasks that have not started, replaces runners that crash or
 * hang, and decides which tasks fail then.
 *
 * - Each task gets exactly one outcome.
 * - A task is sent again only if its runner gave it back, exited or was lost.
 * - A runner has the tasks of one program at a time, and only of its owner once it has reported one.
 * - With `keepsState` or `rerun: false`, a task that may have started is never sent again.
 */

import { unreachable } from "../../../internal/assert.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { SlotState } from "../channel/slots.ts";
import type { ExecutionOutcome, StopReason } from "../executor.ts";
import type { Sandbox } from "../task_settings.ts";
import { blame, inRestartOrder } from "./crash_attribution.ts";
import type { Exit, Instruction, Observation, Outcomes, RunnerEvent, SupervisorEvent } from "./events.ts";
import { placeOnProcesses, placeOnThreads, tasksToSteal, weightOf } from "./placement.ts";
import type { Needs, Runner, Task } from "./records.ts";
import { type PoolOptions, RunnerPool } from "./runner_pool.ts";
import { BLOCKED, faultOfProcess, pollThread, stalledTasks } from "./watchdog.ts";

/**
 * Milliseconds that a stopping runner gets. A thread then counts as lost, although it may still exit. A
 * process is then killed even if it has not given back its queued tasks, which means that it is suspended.
 */
const STOP_MS = 500;

/** Options of a {@linkcode Supervisor}. */
export interface SupervisorOptions extends PoolOptions {
  /** Whether tasks depend on state left by earlier ones, so that none may run twice. */
  readonly keepsState: boolean;
}

/** The tasks with equal needs that have no runner, oldest first. */
interface Queue extends Needs {
  tasks: Task[];
}

/** Supervises the runners of one executor. Times are in milliseconds. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #pool: RunnerPool;
  /** The tasks that have no outcome yet. */
  readonly #tasks = new StringMap<Key, Task>();
  /** The non-empty queues, in the order in which they are served. */
  #queues: Queue[] = [];
  readonly #suspended = new Set<Sandbox | undefined>();
  #instructions: Instruction[] = [];
  #now = 0;

  /** Creates a supervisor that has no runners until the event `start`. */
  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#pool = new RunnerPool(options, (instruction) => this.#emit(instruction));
  }

  /** When the event `deadline` is due; Infinity for never. */
  get deadline(): number { // hot: per batch
    let earliest = Infinity;
    for (const { deadline } of this.#pool.all) if (deadline < earliest) earliest = deadline;
    return earliest;
  }

  /** The runners of the pool. */
  get runners(): readonly Runner[] {
    return this.#pool.members;
  }

  /** Returns the task with this key, if it has no outcome yet. */
  task(key: Key): Task | undefined {
    return this.#tasks.get(key);
  }

  /** Whether a sandbox has queued tasks or runners. */
  isInUse(sandbox: Sandbox): boolean {
    return [...this.#queues, ...this.#pool.all].some((one) => one.sandbox === sandbox);
  }

  /** Handles an event. Returns the instructions to carry out, in order. */
  handle(event: SupervisorEvent, now: number): readonly Instruction[] { // hot: per batch
    this.#now = now;
    this.#instructions = [];
    this.#take(event);
    if (this.#pool.retireSpent(now)) this.#dispatch();
    return this.#instructions;
  }

  #emit(instruction: Instruction): void {
    this.#instructions.push(instruction);
  }

  #take(event: SupervisorEvent): void {
    switch (event.op) {
      case "submit":
        return this.#submit(event.tasks);
      case "runner":
        return this.#takeFrom(event.runner, event.event);
      case "withdraw":
        return this.#withdraw(event.keys);
      case "interrupt":
        return this.#interrupt(this.#tasks.get(event.key), event.reason, false);
      case "abandon":
        return this.#abandonTask(event.key, event.seconds);
      case "suspend":
        if (event.isSuspended) this.#suspended.add(event.sandbox);
        else this.#suspended.delete(event.sandbox);
        return this.#dispatch();
      case "poll":
        return this.#poll(event.observations);
      case "deadline":
        return this.#onDeadline();
      case "start":
        return this.#pool.open(this.#now);
      case "close":
        for (const runner of this.#pool.all) this.#pool.forget(runner);
        this.#queues = [];
        return this.#tasks.clear();
      default:
        unreachable(event);
    }
  }

  #takeFrom(runner: Runner, event: RunnerEvent): void {
    switch (event.op) {
      case "outcomes":
        return this.#onOutcomes(runner, event);
      case "reported":
        this.#dispatch();
        return this.#stealFor(runner);
      case "withdrawn":
        return this.#onWithdrawn(runner, event.slots);
      case "seceded":
        return this.#onSeceded(runner, event.slot, event.seconds);
      case "ready":
        this.#pool.noteReady(runner, this.#now);
        this.#dispatch();
        return this.#stealFor(runner);
      case "client-opened":
        runner.hasHadClients = true;
        return;
      case "pending-work":
        runner.hasPendingWork = event.hasWork;
        if (runner.phase === "finishing" && !event.hasWork) this.#pool.close(runner, this.#now);
        return;
      case "spent":
        if (this.#options.keepsState) return;
        runner.isSpent = true;
        if (event.isUrgent && runner.phase === "active") this.#pool.renew(runner, this.#now);
        this.#pool.releaseIfDone(runner, this.#now);
        return this.#dispatch();
      case "unusable":
        return runner.isWorking ? this.#stop(runner) : undefined;
      case "exited":
        return this.#onExited(runner, event);
      default:
        unreachable(event);
    }
  }

  #submit(tasks: readonly Task[]): void {
    let queue: Queue | undefined;
    for (let i = 0; i < tasks.length; i++) { // hot: per task
      const task = tasks[i] as Task;
      this.#tasks.set(task.request.key, task);
      if (queue === undefined || !haveSameNeeds(task, queue)) queue = this.#queueOf(task);
      queue.tasks.push(task);
    }
    this.#dispatch();
  }

  #queueOf(task: Task): Queue { // hot: per batch
    let queue = this.#queues.find((one) => haveSameNeeds(one, task));
    if (queue === undefined) {
      this.#queues.push(queue = { sandbox: task.sandbox, program: task.program, tasks: [] });
    }
    return queue;
  }

  /** Sends queued tasks to runners. `replacement` has just replaced a runner that crashed. */
  #dispatch(replacement?: Runner): void { // hot: per batch
    if (this.#queues.length === 0) return;
    this.#pool.restartIfDue(this.#now);
    this.#pool.countRetiredLoad();
    const [unserved, served]: [Queue[], Queue[]] = [[], []];
    for (const queue of this.#queues) {
      const { tasks } = queue;
      const count = tasks.length;
      if (!this.#suspended.has(queue.sandbox)) {
        this.#pool.makeRoom(queue, count, this.#now);
        this.#place(tasks, unserved.length === 0, replacement);
      }
      if (tasks.length > 0) (tasks.length === count ? unserved : served).push(queue);
    }
    this.#queues = unserved.concat(served); // round-robin order
  }

  #place(queue: Task[], mayQueue: boolean, replacement: Runner | undefined): void { // hot: per batch
    const { members } = this.#pool;
    const { kind, tasksPerThread } = this.#options;
    if (kind === "thread") {
      placeOnThreads(members, queue, this.#now, { tasksPerThread, mayQueue, replacement });
    } else placeOnProcesses(members, queue, this.#now, this.#options);
    for (const runner of members) {
      if (runner.unsent.length === 0) continue;
      this.#emit({ op: "run", runner, tasks: runner.unsent });
      runner.unsent = [];
    }
  }

  /** Takes back tasks for a thread that is idle. They are placed again when their thread has answered. */
  #stealFor(runner: Runner | undefined): void { // hot: per batch
    if (this.#options.kind !== "thread" || runner === undefined) return;
    this.#pool.countRetiredLoad();
    if (!isFree(runner)) return;
    const tasks = tasksToSteal(this.#pool.members);
    if (tasks[0]?.runner !== undefined) this.#askBack(tasks[0].runner, tasks);
  }

  #onOutcomes(runner: Runner, { slots, outcomes, owner }: Outcomes): void {
    const { stopCount } = runner;
    const ended: ExecutionOutcome[] = [];
    const declined: Task[] = [];
    runner.isBlocked = runner.isOccupied = false;
    for (let i = 0; i < slots.length; i++) { // hot: per task
      const outcome = outcomes[i];
      const task = runner.finish(slots[i] as number, outcome === undefined, this.#now);
      if (task === undefined || outcome === undefined) continue;
      if (owner !== undefined && outcome.kind === "withdrawn") {
        declined.push(task);
        continue;
      }
      const { key, runId } = task.request;
      this.#tasks.delete(key);
      // The result of a cancelled task may be incomplete.
      ended.push(task.stopReason === "cancelled" ? { kind: "withdrawn", key, runId } : outcome);
    }
    if (owner !== undefined) {
      runner.program = owner;
      runner.isOwned = true;
      this.#requeue(declined);
    }
    if (runner.stopCount < stopCount) this.#emit({ op: "count-stops", runner });
    this.#pool.releaseIfDone(runner, this.#now);
    this.#emit({ op: "report", runner, outcomes: ended });
  }

  #onSeceded(runner: Runner, slot: number, seconds: number): void {
    const task = runner.inSlot(slot);
    if (task === undefined || task.hasSeceded) return;
    task.hasSeceded = true;
    runner.secededCount++;
    runner.isOccupied = false;
    runner.progressAt = this.#now;
    if (task === runner.suspect) runner.suspect = undefined;
    this.#emit({ op: "report-secession", runner, key: task.request.key, seconds });
  }

  /** Forgets a task, and emits its outcome. */
  #end(instruction: Extract<Instruction, { op: `report-${string}`; task: Task }>): void {
    this.#tasks.delete(instruction.task.request.key);
    this.#emit(instruction);
  }

  #withdraw(keys: readonly Key[]): void {
    const tasks = new Set(keys.flatMap((key) => this.#tasks.get(key) ?? []));
    for (const task of tasks) task.isWithdrawn = true;
    for (const [runner, some] of Map.groupBy(tasks, (task) => task.runner)) {
      if (runner !== undefined) {
        this.#askBack(runner, some);
        continue;
      }
      for (const task of some) this.#end({ op: "report-withdrawn", task });
      for (const queue of this.#queues) queue.tasks = queue.tasks.filter((task) => !task.isWithdrawn);
      this.#queues = this.#queues.filter(({ tasks }) => tasks.length > 0);
    }
  }

  #askBack(runner: Runner, tasks: readonly Task[], includesFinished = false): void {
    runner.withdrawals.push(new Set(tasks));
    this.#emit({ op: "withdraw", runner, slots: tasks.map(({ slot }) => slot), includesFinished });
  }

  #onWithdrawn(runner: Runner, slots: readonly number[]): void {
    const { stopCount } = runner;
    const tasks = runner.takeBack(slots, this.#now);
    if (runner.stopCount < stopCount) this.#emit({ op: "count-stops", runner });
    if (runner.phase === "stopping" && runner.withdrawals.length === 0) {
      this.#emit({ op: "terminate", runner });
    }
    if (tasks.length === 0) return;
    this.#requeue(tasks);
    this.#pool.releaseIfDone(runner, this.#now);
    this.#dispatch();
    this.#stealFor(this.#pool.members.find(isFree));
  }

  /** Puts the tasks of one runner first in line, except for those that were withdrawn. */
  #requeue(tasks: readonly Task[]): void {
    for (const task of tasks) if (task.isWithdrawn) this.#end({ op: "report-withdrawn", task });
    const wanted = tasks.filter((task) => !task.isWithdrawn);
    for (const [queue, some] of Map.groupBy(wanted, (task) => this.#queueOf(task))) {
      queue.tasks = some.concat(queue.tasks);
      this.#queues = [queue, ...this.#queues.filter((other) => other !== queue)];
    }
  }

  #interrupt(task: Task | undefined, reason: StopReason, isDue: boolean): void {
    if (task?.runner === undefined) return;
    if (task.stopReason === undefined) task.runner.stopCount++;
    task.stopReason = reason;
    task.isWithdrawn = true;
    this.#emit({ op: "interrupt", runner: task.runner, task, isDue });
  }

  #abandonTask(key: Key, seconds: number): void {
    const task = this.#tasks.get(key);
    if (task?.runner === undefined) return;
    const { runner } = task;
    this.#interrupt(task, task.stopReason ?? "cancelled", true);
    if (!runner.isWorking) return;
    const what = task.stopReason === "timeout" ? "timed out" : "was cancelled";
    const action = this.#options.kind === "thread" ? "replacing thread" : "ending process";
    this.#log(
      "warning",
      `Task "${key}" ${what} ${seconds.toFixed(1)} s ago and still runs: ${action} ${runner.number}`,
    );
    runner.abandonment = { cause: `task "${key}"`, key, dueAt: this.#now - seconds * 1000, at: this.#now };
    this.#stop(runner);
  }

  #abandonUnresponsive(thread: Runner): void {
    this.#log("warning", `Thread ${thread.number} ${BLOCKED}: replacing it`);
    const [dueAt, at] = [this.#now, this.#now];
    thread.abandonment = { cause: "code left by a task", key: "(left behind by a task)", dueAt, at };
    this.#stop(thread);
  }

  /** Takes back the tasks that a runner has not started, and then terminates it. */
  #stop(runner: Runner): void {
    this.#pool.setExiting(runner, "stopping", this.#now + STOP_MS);
    if (runner.tasks.size > 0) this.#askBack(runner, [...runner.tasks]);
    else this.#emit({ op: "terminate", runner });
  }

  #poll(observations: ReadonlyMap<Runner, Observation>): void {
    for (const [runner, observation] of observations) {
      runner.usage = observation.usage ?? runner.usage;
      if (this.#options.kind === "thread") this.#pollThread(runner, observation);
      else this.#pollProcess(runner, observation);
    }
    this.#pool.closeSurplus(this.#now);
    this.#stealFor(this.#pool.members.find(isFree));
  }

  #pollThread(thread: Runner, observation: Observation): void {
    const stuck = pollThread(thread, observation);
    if (stuck === "unresponsive") return this.#abandonUnresponsive(thread);
    const tasks = stuck.filter((task) => this.#mayRerun(task));
    for (const task of tasks) task.isWithdrawn = true;
    if (tasks.length > 0) this.#askBack(thread, tasks, true);
  }

  /** Whether a task may start twice. If not, its runner sends its outcome before it starts the next task. */
  #mayRerun({ request }: Task): boolean {
    return !this.#options.keepsState && request.rerun !== false;
  }

  #pollProcess(runner: Runner, observation: Observation): void {
    runner.fault = faultOfProcess(runner);
    if (runner.fault !== undefined) return this.#stop(runner);
    const stalled = stalledTasks(runner, observation);
    if (stalled === "none") return;
    const groups = Map.groupBy(runner.tasks, (task) => stalled === "finished" && this.#mayRerun(task));
    for (const [includesFinished, tasks] of groups) this.#askBack(runner, tasks, includesFinished);
  }

  #onDeadline(): void {
    this.#dispatch();
    for (const runner of [...this.#pool.all]) {
      if (runner.deadline > this.#now) continue;
      runner.deadline = Infinity;
      if (runner.phase === "finishing") this.#pool.close(runner, this.#now);
      else if (runner.phase === "closing") this.#abandonUnresponsive(runner);
      else if (this.#options.kind === "thread") this.#onLost(runner);
      else this.#emit({ op: "terminate", runner });
    }
  }

  /** Gives up a thread that does not exit. The executor continues with one thread fewer. */
  #onLost(thread: Runner): void {
    thread.phase = "lost";
    this.#emit({ op: "disconnect", runner: thread });
    this.#log(
      "error",
      `Thread ${thread.number} did not exit: ${thread.abandonment?.cause} is in a synchronous call, which Deno ` +
        `can't stop. It keeps a core busy until the call returns. This worker has ` +
        `${this.#pool.capacity(this.#now).nthreads} of ${this.#options.nthreads} threads now`,
    );
    this.#replaceAbandoned(thread, this.#pool.remove(thread));
  }

  /** Replaces an abandoned runner that has exited or is lost. Its other tasks are innocent, and run again. */
  #replaceAbandoned(runner: Runner, wasMember: boolean): void {
    const reason =
      `its ${this.#options.kind} was replaced, because ${runner.abandonment?.cause} did not stop`;
    this.#settle(runner, this.#options.keepsState ? [...runner.tasks] : [], reason);
    if (wasMember) this.#pool.replace(runner, this.#now);
    this.#pool.fill(this.#now); // a lost thread that has exited frees its core
    this.#dispatch();
    this.#emit({ op: "report-capacity", threads: this.#pool.capacity(this.#now) });
  }

  #onExited(runner: Runner, exit: Exit): void {
    const { phase, abandonment, number } = runner;
    if (phase === "lost" && abandonment !== undefined) {
      const seconds = ((this.#now - abandonment.at) / 1000).toFixed(1);
      this.#log(
        "info",
        `Thread ${number} has ended after all, ${seconds} s after ${abandonment.cause} was abandoned`,
      );
    }
    const wasMember = this.#pool.forget(runner);
    if (abandonment !== undefined) return this.#replaceAbandoned(runner, wasMember);
    if (phase === "closing") return;
    const reason = runner.fault ?? exit.reason;
    const guilty = this.#blame(runner, exit);
    const name = this.#options.kind === "thread" ? "Executor thread" : "Process";
    const during = guilty[0] === undefined ? "" : ` while running task "${guilty[0].request.key}"`;
    const text = `${name} ${number} ended${during}, and is replaced: ${reason}`;
    this.#emit({ op: "log", level: "warning", text, functionHash: exit.functionHash });
    this.#settle(runner, guilty, reason, exit.states);
    if (!wasMember) this.#dispatch();
    else if (!runner.isReady && this.#pool.countStartFailure(runner, this.#now)) this.#giveUp(runner, reason);
    else this.#dispatch(this.#pool.replace(runner, this.#now));
  }

  /** Returns the tasks that fail because their runner crashed. */
  #blame(runner: Runner, { states, culprit, functionHash, mayBeOlder }: Exit): readonly Task[] {
    if (!runner.isReady) return []; // the tasks wait for the next runner
    const { keepsState } = this.#options;
    // A task that finished without a report runs again, as in Dask when a worker is lost. But it may crash
    // its runner just after finishing, on every run. So the second time, it counts as running.
    const running = [...runner.tasks].filter((task) => {
      const state = states?.[task.slot] ?? SlotState.begun;
      return state === SlotState.begun ||
        (state === SlotState.finished && (keepsState || ++task.lostOutcomes > 1));
    });
    if (keepsState) return running;
    if (culprit !== undefined && running.includes(culprit)) return [culprit];
    return blame(
      running,
      { functionHash, mayBeOlder: mayBeOlder || culprit !== undefined },
      this.#tasks.values(),
    );
  }

  /** Ends or requeues each task of a runner that has exited or is lost. `states`: see {@linkcode Exit}. */
  #settle(runner: Runner, guilty: readonly Task[], reason: string, states?: Exit["states"]): void {
    const failing = new Set(guilty);
    const others: Task[] = [];
    for (const task of inRestartOrder([...runner.tasks])) {
      const state = states?.[task.slot];
      const mayHaveStarted = runner.isReady && state !== SlotState.queued && state !== SlotState.withdrawn;
      runner.remove(task, this.#now);
      if (task.stopReason === "timeout") this.#end({ op: "report-timeout", runner, task });
      else if (task.stopReason === "cancelled") others.push(task);
      else if (task.request.rerun === false && mayHaveStarted) {
        this.#end({ op: "report-not-rerun", runner, task, reason });
      } else if (failing.has(task)) this.#end({ op: "report-crash", runner, task, reason });
      else others.push(task);
    }
    this.#requeue(others);
  }

  /** Handles a runner that repeatedly could not start: its queued tasks fail, unless others can run them. */
  #giveUp(runner: Runner, reason: string): void {
    const { sandbox } = runner;
    const { members } = this.#pool;
    this.#emit({ op: "start-failed", runner, reason });
    if (sandbox !== undefined) this.#pool.fill(this.#now); // the default sandbox may work
    const isHopeless = sandbox !== undefined || !members.some((one) => one.sandbox === undefined);
    const fails = (queue: Queue) => members.length === 0 || (queue.sandbox === sandbox && isHopeless);
    for (const task of this.#queues.filter(fails).flatMap(({ tasks }) => tasks)) {
      this.#end({ op: "report-crash", runner, task, reason });
    }
    this.#queues = this.#queues.filter((queue) => !fails(queue));
    this.#dispatch();
    if (members.length > 0) return;
    this.#emit({
      op: "report-capacity",
      threads: this.#pool.capacity(this.#now),
      failed: { runner, reason },
    });
  }

  #log(level: "info" | "warning" | "error", text: string): void {
    this.#emit({ op: "log", level, text });
  }
}

function haveSameNeeds(a: Needs, b: Needs): boolean { // hot: per task
  return a.program === b.program && a.sandbox === b.sandbox;
}

/** Whether a thread has nothing to do, and takes tasks. */
function isFree(thread: Runner): boolean { // hot: per batch
  return thread.phase === "active" && thread.room > 0 && weightOf(thread) === 0;
}
