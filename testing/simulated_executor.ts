/**
 * The executor of a simulated worker: calls task functions for real in this thread, and charges virtual time.
 */

import { isPromiseLike } from "../internal/async/promise_like.ts";
import type { ActorReplies } from "../protocol/messages/requests/actors.ts";
import type { PermitsGranted } from "../protocol/messages/streams/running_tasks.ts";
import type { FunctionHash, Key } from "../protocol/messages/types/field_validators.ts";
import type { ActorAt } from "../protocol/values/clone/format.ts";
import { Serialized } from "../protocol/msgpack/serialized.ts";
import { isolated } from "../protocol/framing/payload_copies.ts";
import { encodeError, exceptionText, tracebackText } from "../protocol/values/errors/remote_error.ts";
import {
  deserializeArguments,
  deserializeValue,
  serializeValue,
  typenameOf,
} from "../protocol/values/serialize.ts";
import { ActorHost } from "../worker/executor/guest/actors/actor_host.ts";
import {
  classesOf,
  loadFunction,
  type TaskFunction,
} from "../worker/executor/guest/functions/load_function.ts";
import { cleanStack } from "../worker/executor/guest/functions/stack_positions.ts";
import { placeCarried, placeInputs } from "../worker/executor/substitute_dependencies.ts";
import { TaskActors } from "../worker/executor/guest/actors/task_actors.ts";
import { TaskChannels } from "../worker/executor/guest/task/task_channels.ts";
import { settingsOf } from "../worker/executor/task_settings.ts";
import type {
  ExecutionOutcome,
  ExecutionRequest,
  Executor,
  ExecutorOptions,
  StopReason,
} from "../worker/executor/executor.ts";
import { isReschedule, skippedInputsOf } from "../worker/executor/reschedule.ts";
import { cancelledError, timeoutError } from "../worker/executor/stopped_task_errors.ts";
import { runIn } from "./virtual_timers.ts";
import { currentRun, type RunSetting, TaskRun } from "./task_run.ts";
import type { SimulatedProcess } from "./world/simulated_process.ts";
import { taskKeyOf } from "../protocol/messages/types/part_ranges.ts";

interface Loaded {
  readonly body: Uint8Array;
  fn: TaskFunction | undefined;
}

/** Simulates the threads of one worker, or of one actor. */
export class SimulatedExecutor implements Executor {
  readonly nthreads: number;
  readonly #options: ExecutorOptions;
  readonly #role: SimulatedProcess;
  readonly #setting: RunSetting;
  readonly #onClosed: () => void;
  readonly #actor = new ActorHost();
  readonly #closed = new AbortController();
  readonly #called = new TaskActors({
    send: (request, onPart) => {
      const calls = request.calls.map((args) => isolated(args));
      const dropped = new AbortController();
      const signal = AbortSignal.any([dropped.signal, this.#closed.signal]);
      const take = (part: ActorReplies) => {
        if (!signal.aborted && !onPart(part) && part.hasMore) dropped.abort();
      };
      this.#later(0, () => this.#options.callActor?.({ ...request, calls }, take, signal));
    },
    caller: () => {
      const run = currentRun();
      if (run === undefined) return undefined;
      const beforeEnd = (finish: () => Promise<void>) => void (run.finishCalls = finish);
      const { stopped } = run;
      return {
        stopped,
        secede: () => run.secede(),
        beforeEnd: this.#options.keepsState ? undefined : beforeEnd,
      };
    },
  });
  readonly #waits = new Set([() => this.#called.isBusy]);
  readonly #channels = new TaskChannels();
  readonly #functions = new Map<FunctionHash, Loaded>();
  #queue: ExecutionRequest[] = [];
  readonly #running = new Map<Key, TaskRun>();

  /** Creates an idle executor for the worker `role`. */
  constructor(role: SimulatedProcess, setting: RunSetting, options: ExecutorOptions, onClosed: () => void) {
    this.#onClosed = onClosed;
    this.nthreads = options.nthreads;
    this.#options = options;
    this.#role = role;
    this.#setting = setting;
  }

  /** Keys of the tasks that run. */
  get keys(): Iterable<Key> {
    return this.#running.keys();
  }

  addFunction(hash: FunctionHash, body: Uint8Array): void {
    this.#functions.set(hash, { body: body.slice(), fn: undefined });
  }

  functionBody(hash: FunctionHash): Uint8Array | undefined {
    return this.#functions.get(hash)?.body;
  }

  removeFunctions(hashes: readonly FunctionHash[]): void {
    for (const hash of hashes) this.#functions.delete(hash);
  }

  grantPermits(message: PermitsGranted): void {
    this.#channels.grant(message);
  }

  collectGarbage(): void {} // a simulated worker has no heap of its own

  execute(batch: readonly ExecutionRequest[]): void {
    for (const request of batch) this.#queue.push(request);
    this.#later(0, () => this.#begin());
  }

  withdraw(keys: readonly Key[]): void {
    for (const key of keys) {
      const index = this.#queue.findIndex((request) => request.key === key);
      const [request] = index < 0 ? [] : this.#queue.splice(index, 1);
      if (request !== undefined) this.#report({ kind: "withdrawn", key, runId: request.runId });
    }
  }

  runningFor(key: Key): number | undefined {
    return this.#running.get(key)?.seconds;
  }

  interrupt(key: Key, reason: StopReason): void {
    const run = this.#running.get(key);
    if (run === undefined) return this.withdraw([key]);
    run.stopReason ??= reason;
    run.stop(this.#stopError(run));
    // If the task is not awaiting anything, end it immediately. A real executor would stop it by the checks
    // that it inserts into loops.
    if (!run.isAwaiting) return this.#end(run, this.#stopped(run));
    const rules = settingsOf(this.#options);
    if (!rules.isIrreplaceable) return;
    run.timers.clock.timer(rules.grace, () => this.#isRunning(run) && this.abandon(key));
  }

  abandon(key: Key): void {
    const run = this.#running.get(key);
    if (run !== undefined) this.#end(run, this.#stopped(run));
  }

  close(): Promise<void> {
    this.#closed.abort();
    this.#queue = [];
    for (const run of this.#running.values()) run.end();
    this.#running.clear();
    this.#actor.dropAll();
    this.#onClosed();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #later(milliseconds: number, run: () => void): void {
    this.#role.platform.clock.timer(milliseconds, () => {
      if (!this.#closed.signal.aborted) run();
    });
  }

  /** Reports an outcome asynchronously, after the call that caused it has returned. */
  #report(outcome: ExecutionOutcome): void {
    this.#later(0, () => this.#options.onOutcomes([outcome]));
  }

  get #places(): number {
    return this.nthreads * (this.#options.tasksPerThread ?? 1);
  }

  #begin(): void {
    const busy = () => this.#running.values().filter(({ hasSeceded }) => !hasSeceded).toArray().length;
    while (busy() < this.#places) {
      const request = this.#queue.shift();
      if (request === undefined) return;
      const run = new TaskRun(request, this.#role, this.#setting, {
        worker: this.#options.address,
        scheduler: this.#options.scheduler,
        clientSettings: this.#options.clientSettings,
        actors: this.#actor,
        waits: this.#waits,
        channel: this.#channels.open((report) => {
          this.#later(0, () => this.#options.onTaskReport?.({ ...report, key: request.key }));
        }),
        onSecede: (seconds) => {
          this.#options.onSecede?.(request.key, seconds);
          this.#begin();
        },
      });
      this.#running.set(request.key, run);
      this.#setting.onStep();
      // Calling the task's function takes no virtual time. Make the call at a random point within the task's
      // duration, so that a worker can die either before or after the function's side effects.
      const { random, taskMs } = this.#setting;
      const milliseconds = 2 * taskMs * random.next();
      const before = milliseconds * random.next();
      run.timers.clock.timer(before, () => {
        if (this.#isRunning(run)) void this.#call(run, milliseconds - before);
      });
    }
  }

  #isRunning(run: TaskRun): boolean {
    return !this.#closed.signal.aborted && this.#running.get(run.key) === run;
  }

  async #call(run: TaskRun, after: number): Promise<void> {
    let outcome: ExecutionOutcome;
    try {
      const value = runIn(run, () => {
        const fn = this.#functionOf(run.request);
        const call = () => fn(...argumentsOf(run.request, this.#called.at));
        const classes = classesOf(fn);
        return classes === undefined ? call() : classes.run(call);
      });
      outcome = this.#success(run, isPromiseLike(value) || run.finishCalls ? await run.wait(value) : value);
    } catch (error) {
      if (run.finishCalls) await run.wait(undefined).catch(() => {}); // `error` came first
      outcome = this.#failure(run, error);
    }
    if (!this.#isRunning(run)) return; // the worker died, or the task was abandoned
    if (run.stopReason !== undefined) return this.#end(run, this.#stopped(run));
    run.timers.clock.timer(after, () => {
      const { clock } = this.#role.platform;
      if (this.#isRunning(run)) this.#end(run, { ...outcome, stop: clock.time() } as ExecutionOutcome);
    });
  }

  #end(run: TaskRun, outcome: ExecutionOutcome): void {
    this.#running.delete(run.key);
    run.end();
    this.#setting.onStep();
    this.#report(outcome);
    this.#begin();
  }

  #functionOf({ key, functionHash }: ExecutionRequest): TaskFunction {
    const loaded = this.#functions.get(functionHash);
    if (loaded !== undefined) return loaded.fn ??= loadFunction(loaded.body, undefined, this.#actor);
    throw new Error(`Cannot run task "${key}": this worker was not given its function ${functionHash}`);
  }

  /** Builds a success outcome. Copies the value now, because the task may mutate it later. */
  #success(run: TaskRun, value: unknown): ExecutionOutcome {
    const encode = () => isolated(serializeValue(value, "result"));
    const result = classesOf(this.#functionOf(run.request))?.encoding(encode) ?? encode();
    const { isCacheHit } = run;
    return { kind: "success", ...this.#runInfo(run), result, typename: typenameOf(value), isCacheHit };
  }

  #failure(run: TaskRun, error: unknown): ExecutionOutcome {
    if (isReschedule(error)) {
      const skipped = skippedInputsOf(error);
      return { kind: "rescheduled", key: run.key, runId: run.request.runId, ...skipped && { skipped } };
    }
    return {
      kind: "failure",
      ...this.#runInfo(run),
      error: encodeError(error, cleanStack),
      exceptionText: exceptionText(error),
      tracebackText: tracebackText(error, cleanStack),
    };
  }

  #stopped(run: TaskRun): ExecutionOutcome {
    if (run.stopReason === "timeout") return this.#failure(run, this.#stopError(run));
    return { kind: "withdrawn", key: run.key, runId: run.request.runId };
  }

  #stopError({ key, stopReason, request }: TaskRun): Error {
    return stopReason === "timeout" ? timeoutError(key, request.timeout ?? Infinity) : cancelledError(key);
  }

  #runInfo({ key, request, start }: TaskRun) {
    return { key, runId: request.runId, start, stop: this.#role.platform.clock.time(), thread: 1 };
  }
}

/** Returns a task's arguments. Each task gets its own copies, as on a real worker. */
function argumentsOf(
  { key, args, references, dependencies, carried }: ExecutionRequest,
  actorAt: ActorAt,
): unknown[] {
  const values = deserializeArguments(isolated(args), actorAt);
  if (carried !== undefined) placeCarried(values, carried);
  const results = new Map(dependencies.map(([name, value]) => [taskKeyOf(name), value]));
  placeInputs(values, references, (name) => {
    const result = results.get(name);
    if (result instanceof Serialized) return deserializeValue(isolated(result));
    throw new ReferenceError(
      `Cannot run task "${key}": the executor was not given the result of its dependency "${name}"`,
    );
  });
  return values;
}
