/**
 * One execution of a task in a simulated cluster, including what `currentTask` and `workerClient` give it.
 */

import { type Client, clientOf } from "../client/client.ts";
import { finishUnawaited } from "../client/session/finish_unawaited.ts";
import { Session } from "../client/session/session.ts";
import { closeAfterTask, STOPPED } from "../client/worker_client.ts";
import { taskClientConfig, type TaskClientSettings } from "../runtime/config/task_client_settings.ts";
import { DistributedError } from "../internal/errors.ts";
import type { Random } from "../internal/random.ts";
import {
  findTaskServices,
  registerTaskServices,
  type TaskChannel,
} from "../runtime/task_client_interface.ts";
import type { CachedTaskInfo, SkipRule } from "../protocol/messages/functions/cached_tasks.ts";
import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import { announceTasks, type CurrentTask } from "../worker/executor/current_task.ts";
import { passOnWait } from "../worker/executor/retry_after.ts";
import type { ExecutionRequest, StopReason } from "../worker/executor/executor.ts";
import type { ActorHost } from "../worker/executor/guest/actors/actor_host.ts";
import type { ExternalIo, Waiting } from "./external_io.ts";
import { runIn, type Surroundings, surroundings, VirtualTimers } from "./virtual_timers.ts";
import type { SimulatedProcess } from "./world/simulated_process.ts";

/** Cluster-wide settings for task runs. */
export interface RunSetting {
  /** Decides how long tasks take. */
  readonly random: Random;
  /** Mean milliseconds that a task takes, in addition to its own waits. */
  readonly taskMs: number;
  /** Tracks tasks that wait for external I/O. */
  readonly outside: ExternalIo;
  /** Called when a task starts, finishes or makes progress. */
  readonly onStep: () => void;
}

/** The worker that a task runs on. */
export interface RunPlace {
  /** The worker's address. */
  readonly worker: Address | undefined;
  /** The scheduler's address. */
  readonly scheduler: Address | undefined;
  /** The worker's settings for the task's clients. */
  readonly clientSettings: TaskClientSettings | undefined;
  /** The actors on the task's thread. */
  readonly actors: ActorHost;
  /**
   * Predicates that are true while code on this thread waits for the cluster: an actor for its client, or a
   * task for the result of an actor call.
   */
  readonly waits: Set<() => boolean>;
  /** The task's channel to the scheduler. */
  readonly channel: TaskChannel;
  /** Called when the task secedes, with the seconds that it has run. */
  readonly onSecede: (seconds: number) => void;
}

/** One execution of a task. */
export class TaskRun implements Surroundings, Waiting, CurrentTask, CachedTaskInfo {
  /** Whether a cache has answered the task, or made it unnecessary. */
  isCacheHit = false;
  /** The task to run. */
  readonly request: ExecutionRequest;
  /** The task's timers, which are cancelled when it ends. */
  readonly timers: VirtualTimers;
  /** Start time, in seconds since the epoch. */
  readonly start: number;
  /** Why the task is being stopped, if it is. */
  stopReason: StopReason | undefined = undefined;
  /** Whether the promise that the task returned is being awaited. */
  isAwaiting = false;
  /** Whether the task has seceded, freeing its thread for other tasks. */
  hasSeceded = false;
  readonly #role: SimulatedProcess;
  readonly #setting: RunSetting;
  readonly #place: RunPlace;
  readonly #stopped = Promise.withResolvers<void>();
  readonly #controller = new AbortController();
  readonly #clients: { readonly session: Session; readonly client: Client }[] = [];
  /** Waits for the task's unawaited actor calls, if it has made any. */
  finishCalls: (() => Promise<void>) | undefined = undefined;
  /** Whether the task has read its abort signal. */
  #hasSignal = false;
  /** Number of the task's clients that are still connecting. */
  #connecting = 0;
  #isEnded = false;

  /** Starts the run at the current virtual time. */
  constructor(request: ExecutionRequest, role: SimulatedProcess, setting: RunSetting, place: RunPlace) {
    this.request = request;
    this.timers = new VirtualTimers(role.platform.clock, setting.onStep);
    this.start = role.platform.clock.time();
    this.#role = role;
    this.#setting = setting;
    this.#place = place;
  }

  get key(): Key {
    return this.request.key;
  }

  get attempt(): number {
    return this.request.attempt ?? 1;
  }

  get retryAfter(): CurrentTask["retryAfter"] {
    return (response) => void passOnWait(response, this.channel);
  }

  /** Whether the task may start a second time. */
  get mayRerun(): boolean {
    return this.request.rerun !== false;
  }

  get skipRule(): SkipRule | undefined {
    return this.request.skipRule;
  }

  noteCacheHit(): void {
    this.isCacheHit = true;
  }

  get worker(): Address {
    return this.#place.worker ?? "" as Address;
  }

  get signal(): AbortSignal {
    this.#hasSignal = true;
    return this.#controller.signal;
  }

  /**
   * Resolves when the task is asked to stop. It does not resolve if the task has read its abort signal,
   * because such a task is expected to stop itself.
   */
  get stopped(): Promise<void> {
    return this.#stopped.promise;
  }

  get channel(): TaskChannel {
    return this.#place.channel;
  }

  /** Seconds since the run started. */
  get seconds(): number {
    return this.#role.platform.clock.time() - this.start;
  }

  /** Whether the task waits for the simulation (a timer, a client or an actor), or its worker is dead. */
  get isInside(): boolean {
    return this.#role.isDead || this.timers.areRunning || this.#waitsForClient() ||
      this.#place.waits.values().some((isAwaited) => isAwaited());
  }

  random(): number {
    return this.#setting.random.next();
  }

  /** Awaits what the task's function returned, and the work that it did not await. */
  async wait(value: unknown): Promise<unknown> {
    this.isAwaiting = true;
    const done = this.#setting.outside.add(this);
    try {
      const result = await value;
      if (this.#hasUnawaited) await this.#finishClients();
      return result;
    } catch (error) {
      if (this.#hasUnawaited) await this.#finishClients().catch(() => {}); // `error` came first
      throw error;
    } finally {
      done();
      this.isAwaiting = false;
    }
  }

  /** Asks the task to stop. */
  stop(reason: Error): void {
    this.#controller.abort(reason);
    if (this.#hasSignal) return;
    for (const { session } of this.#clients) session.halt(STOPPED);
    this.#stopped.resolve();
  }

  /** Ends the run: cancels its timers, and closes its clients unless it created an actor. */
  end(): void {
    this.#isEnded = true;
    this.timers.stop();
    if (this.#place.actors.endOfActorMadeBy(this) === undefined) this.#closeClients(false);
  }

  readonly #waitsForClient = () =>
    this.#connecting > 0 || this.#clients.some(({ session }) => session.lifecycle.activity.isAwaited);

  #closeClients(isActor: boolean): void {
    this.#place.waits.delete(this.#waitsForClient);
    for (const { client, session } of this.#clients) void closeAfterTask(client, session, isActor);
  }

  /** Connects a client for the task, as `workerClient` does. */
  async connect(options: object, secedes: boolean): Promise<Client> {
    const { scheduler, clientSettings } = this.#place;
    const config = taskClientConfig(clientSettings);
    const own = { ...options, config, task: this.key, hasHeartbeatThread: false, reconnect: 0 };
    const endOfActor = this.#place.actors.endOfActorMadeBy(this);
    if (endOfActor !== undefined) this.#place.waits.add(this.#waitsForClient);
    this.#connecting++;
    try {
      const session = await Session.open(scheduler, own, this.#role.platform);
      const client = clientOf(session);
      this.#clients.push({ session, client });
      if (secedes) this.secede();
      return client;
    } finally {
      this.#connecting--;
      void endOfActor?.then(() => this.#closeClients(true));
    }
  }

  /** Frees the task's slot for other tasks. */
  secede(): void {
    if (this.hasSeceded || this.#isEnded) return;
    this.hasSeceded = true;
    this.#place.onSecede(this.seconds);
  }

  get #hasUnawaited(): boolean {
    return this.#clients.length > 0 || this.finishCalls !== undefined;
  }

  /** Waits for the unawaited subtasks and actor calls of a settled task; see `ClientTask.beforeEnd`. */
  async #finishClients(): Promise<void> {
    if (this.#place.actors.endOfActorMadeBy(this) !== undefined) return;
    if (this.stopReason === undefined) await this.finishCalls?.();
    for (const { session } of this.#clients) {
      if (this.stopReason === undefined) await runIn(this, () => finishUnawaited(session));
    }
  }
}

/** Returns the run that the calling code belongs to. */
export function currentRun(): TaskRun | undefined {
  const found = surroundings();
  return found instanceof TaskRun ? found : undefined;
}

function noTask(): DistributedError {
  return new DistributedError(
    "NO_TASK",
    "workerClient only works inside a task: elsewhere, call Client.connect",
  );
}

/** Lets `currentTask` and `workerClient` find simulated tasks in this thread. Idempotent. */
export function announceRuns(): void {
  if (findTaskServices() !== undefined) return;
  announceTasks(currentRun);
  registerTaskServices({
    isSimulated: true,
    scheduler: "",
    task: currentRun,
    open: () => Promise.reject(noTask()),
    secede: () => currentRun()?.secede(),
    channel: () => currentRun()?.channel,
    noteClient: () => {
      throw noTask();
    },
    client: async (options, secedes) => {
      const run = currentRun();
      if (run === undefined) throw noTask();
      return await run.connect(options, secedes);
    },
  });
}
