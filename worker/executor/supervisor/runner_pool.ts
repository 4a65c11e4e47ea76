/**
 * The supervisor's runners: decides when one is started, replaced in good order, kept as a spare or closed.
 */

import { PENDING_WORK_MS } from "../../../protocol/messages/types/pending_work.ts";
import type { Threads } from "../executor.ts";
import type { Sandbox } from "../task_settings.ts";
import type { Instruction } from "./events.ts";
import { canStartTask, isUsable, type RunnerLimits, suits, weightOf } from "./placement.ts";
import { type Needs, Runner } from "./records.ts";
import { SpareRunners } from "./spare_runners.ts";

/** Milliseconds after which an idle thread that was asked to exit counts as unresponsive. */
const CLOSE_MS = 5000;
/** Maximum number of finishing runners per thread of the worker. Each holds 10 to 50 MB. */
const FINISHING_MAX = 8;
/** Number of consecutive start-up failures after which a runner is not replaced. */
const START_FAILURES_MAX = 3;
/** Milliseconds after such failures until a queued task causes another attempt, unless no runner is left. */
const RESTART_MS = 1000;

/** Options of a supervisor. */
export interface PoolOptions extends RunnerLimits {
  /** What the runners are. A thread shares memory with the worker, and only a process can be killed. */
  readonly kind: "thread" | "process";
  /** Number of runners. */
  readonly nthreads: number;
  /** Number of tasks that a runner can hold. */
  readonly slots: number;
  /** The worker's memory limit in bytes, which bounds the spare runners; 0 for none. */
  readonly memoryBytes: number;
  /** Whether the first runners, and the successors of spent ones, start only for a task. Default: false. */
  readonly isLazy?: boolean;
}

/** The runners of one executor. Times are in milliseconds. */
export class RunnerPool {
  /** The pool proper: the runners that are active, or stopping in place. The latest replacement is last. */
  readonly members: Runner[] = [];
  /** All runners that have not exited. */
  readonly all = new Set<Runner>();
  readonly #options: PoolOptions;
  readonly #emit: (instruction: Instruction) => void;
  readonly #spares: SpareRunners<Runner>;
  /** Number of consecutive start-up failures, by sandbox. */
  readonly #startFailures = new Map<Sandbox | undefined, number>();
  /** When runners that could not start may be tried again; Infinity if none is missing. */
  #restartAt = Infinity;
  /** Whether a lazy pool has left out runners. No member then has a task, apart from seceded ones. */
  #isDormant = false;
  /** The next warning is logged when there are this many retired processes per thread. */
  #manyRetired = 8;

  constructor(options: PoolOptions, emit: (instruction: Instruction) => void) {
    this.#options = options;
    this.#emit = emit;
    this.#spares = new SpareRunners(options.nthreads, options.memoryBytes);
  }

  /** Returns the capacity. A lost thread is not replaced, as it still uses a core, but one always remains. */
  capacity(now: number): Threads {
    const lost = new Map<string, number>();
    let lostCount = 0;
    for (const { phase, abandonment } of this.all) {
      if (phase !== "lost" || abandonment === undefined) continue;
      lost.set(abandonment.key, (now - abandonment.dueAt) / 1000);
      lostCount++;
    }
    return { nthreads: Math.max(this.#options.nthreads - lostCount, 1), lost, lostCount };
  }

  /** Starts the first runners, unless the pool is lazy. */
  open(now: number): void {
    this.#isDormant = this.#options.isLazy === true;
    if (this.#isDormant) this.#emit({ op: "started" });
    else this.fill(now);
  }

  /** Adds spare or new runners until the pool has its capacity. */
  fill(now: number): void {
    this.#restartAt = Infinity;
    this.#isDormant = false;
    const { nthreads } = this.capacity(now);
    for (let number = 1; this.members.length < nthreads; number++) {
      if (this.members.some((one) => one.number === number)) continue;
      this.members.push(this.#activate(this.#anyInactive(number, undefined) ?? this.#start(number), number));
    }
  }

  /**
   * Starts the missing runners for queued tasks: those of a lazy pool, and those that could not start, in
   * case the cause has been fixed. The latter wait while all others are still starting: if failures are slow,
   * one would always be left, and no task would fail.
   */
  restartIfDue(now: number): void { // hot: per batch
    if (this.#isDormant) return this.fill(now);
    if (now < this.#restartAt && this.members.length > 0) return;
    const others = this.members.filter((one) => one.sandbox === undefined);
    if (others.length === 0 || others.some((one) => one.isReady)) this.fill(now);
  }

  #start(number: number, sandbox?: Sandbox): Runner {
    const runner = new Runner(number, sandbox, this.#options.slots);
    this.all.add(runner);
    this.#emit({ op: "start", runner });
    return runner;
  }

  /** Records that a runner has finished starting. */
  noteReady(runner: Runner, now: number): void {
    runner.isReady = true;
    runner.progressAt = now;
    runner.watch.stuckPolls = 0;
    this.#startFailures.delete(runner.sandbox);
    if (this.members.every((one) => one.isReady)) this.#emit({ op: "started" });
  }

  /** Forgets a runner that has exited. Returns whether it was a member. */
  forget(runner: Runner): boolean {
    this.all.delete(runner);
    return this.remove(runner);
  }

  /** Takes a runner out of the pool. Returns whether it was a member. */
  remove(runner: Runner): boolean {
    const index = this.members.indexOf(runner);
    if (index >= 0) this.members.splice(index, 1);
    this.#spares.delete(runner);
    return index >= 0;
  }

  /** Replaces a member that was removed, if the capacity allows that. Returns the replacement. */
  replace({ number, sandbox }: Runner, now: number): Runner | undefined {
    if (this.members.length >= this.capacity(now).nthreads) return undefined;
    this.members.push(this.#start(number, sandbox));
    return this.members.at(-1);
  }

  /** Counts a start-up failure. Returns whether there were too many to try again now. */
  countStartFailure({ sandbox }: Runner, now: number): boolean {
    const count = (this.#startFailures.get(sandbox) ?? 0) + 1;
    this.#startFailures.set(sandbox, count);
    if (count < START_FAILURES_MAX) return false;
    this.#startFailures.delete(sandbox);
    this.#restartAt = now + RESTART_MS;
    return true;
  }

  /** Whether a member is spent, and could otherwise start a task now. */
  #isDue({ isSpent, isReady, phase, load }: Runner): boolean { // hot: per batch
    return isSpent && isReady && phase === "active" && load < this.#options.tasksPerThread;
  }

  /** Retires the spent members that could start a task. Returns whether there were any. */
  retireSpent(now: number): boolean { // hot: per batch
    const { members } = this;
    let hasRetired = false;
    for (let i = 0; i < members.length; i++) {
      const runner = members[i] as Runner;
      if (!this.#isDue(runner)) continue;
      hasRetired = true;
      // A task that waits behind another is in no queue, so nothing would start a thread for it later.
      if (this.#options.isLazy === true && members.every(({ load }) => load === 0)) {
        members.splice(i--, 1);
        this.#isDormant = true;
        this.#retire(runner, now);
      } else this.renew(runner, now);
    }
    return hasRetired;
  }

  /** Updates the `retiredLoad` of the members. */
  countRetiredLoad(): void { // hot: per batch
    for (const member of this.members) member.retiredLoad = 0;
    if (this.all.size === this.members.length) return;
    for (const { phase, number, load } of this.all) {
      const member = phase === "retired" && load > 0 && this.members.find((one) => one.number === number);
      if (member) member.retiredLoad += load;
    }
  }

  /**
   * Gives `count` tasks as many places with a free slot as they can use, by replacing members that don't suit
   * them. A runner that has run their program is preferred, because it may have loaded their modules.
   */
  makeRoom(needs: Needs, count: number, now: number): void { // hot: per batch
    const options = this.#options;
    const isOwn = (one: Runner) =>
      (one.program ?? needs.program) === needs.program && suits(one, needs, options);
    if (this.members.every(isOwn)) return;
    const idleCount = this.members.filter((one) => isOwn(one) && weightOf(one) === 0 && one.room > 0).length;
    const rank = (one: Runner) => 2 * weightOf(one) + (suits(one, needs, options) ? 0 : 1);
    const others = this.members.filter((one) => !isOwn(one) && this.#mayYield(one, needs))
      .sort((a, b) => rank(a) - rank(b));
    for (const member of others.slice(0, Math.max(count - idleCount, 0))) {
      const suitable = [member, ...this.#inactive(member.number)].filter((one) => suits(one, needs, options));
      const successor = suitable.find(({ program }) => program === needs.program) ?? suitable[0];
      if (successor === member) continue;
      this.#exchange(member, successor ?? this.#start(member.number, needs.sandbox), now);
    }
    this.countRetiredLoad();
  }

  /** Whether a member has a free slot to give up. Only a process that rests does so for other permissions. */
  #mayYield(member: Runner, { sandbox }: Needs): boolean {
    const { phase, isReady, load, retiredLoad } = member;
    return phase === "active" && isReady && load + retiredLoad < this.#options.tasksPerThread &&
      (load === 0 || isUsable(member, sandbox, this.#options));
  }

  /** Returns the retired and spare runners that could start a task in place `number`, the newest first. */
  #inactive(number: number): Runner[] {
    return [...this.all].reverse().filter((one) =>
      one.phase !== "active" && (one.load === 0 || one.number === number) &&
      canStartTask(one, this.#options.tasksPerThread)
    );
  }

  #anyInactive(number: number, sandbox: Sandbox | undefined): Runner | undefined {
    return this.#inactive(number).find((one) => isUsable(one, sandbox, this.#options));
  }

  /** Retires a member. A retired or spare runner of its sandbox takes its place, or else a new one. */
  renew(runner: Runner, now: number): void {
    const { number, sandbox } = runner;
    this.#exchange(runner, this.#anyInactive(number, sandbox) ?? this.#start(number, sandbox), now);
  }

  #exchange(member: Runner, successor: Runner, now: number): void {
    this.members[this.members.indexOf(member)] = this.#activate(successor, member.number);
    this.#retire(member, now);
  }

  #activate(runner: Runner, number: number): Runner {
    this.#spares.delete(runner);
    runner.phase = "active";
    runner.number = number;
    return runner;
  }

  #retire(runner: Runner, now: number): void {
    runner.phase = "retired";
    runner.retiredLoad = 0;
    this.releaseIfDone(runner, now);
    if (this.#options.kind === "process") this.#warnIfManyRetired();
  }

  /** Retired processes hold seceded tasks. Limiting their number could cause a deadlock. */
  #warnIfManyRetired(): void {
    const count = [...this.all].filter(({ phase }) => phase === "retired").length;
    if (count < this.#manyRetired * this.#options.nthreads) return;
    this.#manyRetired *= 2;
    const text =
      `${count} extra processes hold seceded tasks, and each uses 50 MB or more. Let fewer tasks ` +
      "wait at a time, or raise --tasks-per-process";
    this.#emit({ op: "log", level: "warning", text });
  }

  /** If a runner has no tasks: replaces it if it may run no more, or else keeps or closes a replaced one. */
  releaseIfDone(runner: Runner, now: number): void { // hot: per batch
    if (runner.tasks.size > 0 || !runner.isWorking) return;
    const { phase, taskCount } = runner;
    const isUsedUp = taskCount >= this.#options.tasksPerRunner;
    if (phase === "active") {
      if (isUsedUp && runner.isReady) this.renew(runner, now); // before a task needs it
    } else if (isUsedUp || taskCount === 0 || (runner.isSpent && !runner.hasHadClients)) {
      this.#finish(runner, now);
    } else if (phase === "retired") {
      runner.phase = "spare";
      this.#spares.add(runner, now);
    }
  }

  /** Closes the spare runners that are spent, too many or too large. */
  closeSurplus(now: number): void {
    for (const runner of this.#spares.takeSurplus(now)) this.#finish(runner, now);
  }

  /** Closes an idle runner once its pending work has finished. */
  #finish(runner: Runner, now: number): void {
    if (!runner.hasPendingWork) return this.close(runner, now);
    this.setExiting(runner, "finishing", now + PENDING_WORK_MS);
    const finishing = [...this.all].filter(({ phase }) => phase === "finishing");
    if (finishing.length > FINISHING_MAX * this.#options.nthreads) this.close(finishing[0] as Runner, now);
  }

  /** Asks an idle runner to exit. */
  close(runner: Runner, now: number): void {
    this.setExiting(runner, "closing", this.#options.kind === "thread" ? now + CLOSE_MS : Infinity);
    this.#emit({ op: "close", runner });
  }

  /** Records that a runner must exit by `deadline`. */
  setExiting(runner: Runner, phase: "finishing" | "closing" | "stopping", deadline: number): void {
    this.#spares.delete(runner);
    runner.phase = phase;
    runner.deadline = deadline;
  }
}
