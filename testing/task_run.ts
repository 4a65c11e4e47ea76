/**
 * One run of a task in a simulated cluster, and what the task can see of itself.
 *
 * @module
 */

import { type Client, clientOf } from "../client/client.ts";
import { Session } from "../client/session/session.ts";
import { closeAfterTask, STOPPED } from "../client/worker_client.ts";
import { Config } from "../runtime/config/config.ts";
import { DistributedError } from "../internal/errors.ts";
import type { Random } from "../internal/random.ts";
import { announcePlace, findPlace } from "../internal/task_place.ts";
import type { Address, Key } from "../protocol/messages/types/common.ts";
import { announceTasks, type CurrentTask } from "../worker/executor/current_task.ts";
import type { ExecutionRequest, StopReason } from "../worker/executor/executor.ts";
import type { ActorPlace } from "../worker/executor/guest/loading/actor.ts";
import type { Outside, Waiting } from "./outside.ts";
import { type Surroundings, surroundings, Timers } from "./program_time.ts";
import type { Role } from "./world/role.ts";

/** What runs are told of their cluster. */
export interface RunSetting {
  /** Decides how long tasks take. */
  readonly random: Random;
  /** Mean milliseconds that a task takes, beside what it waits for. */
  readonly taskMs: number;
  /** Knows of what tasks wait for outside of the cluster. */
  readonly outside: Outside;
  /** Called when a task begins, ends, or goes on. */
  readonly onStep: () => void;
}

/** What a run is told of its worker. */
export interface RunPlace {
  /** The worker. */
  readonly worker: Address | undefined;
  /** Its scheduler. */
  readonly scheduler: Address | undefined;
  /** The actors of its thread. */
  readonly actors: ActorPlace;
  /** For each client that these keep, and for calls of other actors: whether somebody waits for that. */
  readonly waits: Set<() => boolean>;
  /** Called when it gives its place to others, after that many seconds. */
  readonly onSecede: (seconds: number) => void;
}

/** One run. */
export class TaskRun implements Surroundings, Waiting, CurrentTask {
  /** What it runs. */
  readonly request: ExecutionRequest;
  /** Its timers, which end with it. */
  readonly timers: Timers;
  /** When it began, in seconds since the epoch. */
  readonly start: number;
  /** Why it is to end, if it is. */
  stopReason: StopReason | undefined = undefined;
  /** Whether its promise is waited for. */
  isAwaiting = false;
  /** Whether it gave its place to others. */
  hasSeceded = false;
  readonly #role: Role;
  readonly #setting: RunSetting;
  readonly #place: RunPlace;
  readonly #stopped = Promise.withResolvers<void>();
  readonly #controller = new AbortController();
  readonly #clients: { readonly session: Session; readonly client: Client }[] = [];
  /** Whether it has asked for its signal. */
  #hasSignal = false;
  /** Clients that connect. */
  #connecting = 0;
  #isEnded = false;

  /** Begins now. */
  constructor(request: ExecutionRequest, role: Role, setting: RunSetting, place: RunPlace) {
    this.request = request;
    this.timers = new Timers(role.platform.clock, setting.onStep);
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

  get worker(): Address {
    return this.#place.worker ?? "" as Address;
  }

  get signal(): AbortSignal {
    this.#hasSignal = true;
    return this.#controller.signal;
  }

  /** Resolves if it is to end at once. */
  get stopped(): Promise<void> {
    return this.#stopped.promise;
  }

  /** Seconds since it began. */
  get seconds(): number {
    return this.#role.platform.clock.time() - this.start;
  }

  /** Whether it waits for time, or for its own tasks; or for nothing, as its worker is lost. */
  get isInside(): boolean {
    return this.#role.isDead || this.timers.areRunning || this.#waitsForClient() ||
      this.#place.waits.values().some((isAwaited) => isAwaited());
  }

  random(): number {
    return this.#setting.random.next();
  }

  /** Waits for what the function returned. */
  async wait(value: PromiseLike<unknown>): Promise<unknown> {
    this.isAwaiting = true;
    const done = this.#setting.outside.add(this);
    try {
      return await value;
    } finally {
      done();
      this.isAwaiting = false;
    }
  }

  /** Tells it that it is to end. */
  stop(reason: Error): void {
    this.#controller.abort(reason);
    if (this.#hasSignal) return;
    for (const { session } of this.#clients) session.halt(STOPPED);
    this.#stopped.resolve();
  }

  /** Nothing more happens for it. */
  end(): void {
    this.#isEnded = true;
    this.timers.stop();
    if (this.#place.actors.endOfActorMadeBy(this) === undefined) this.#closeClients();
  }

  readonly #waitsForClient = () =>
    this.#connecting > 0 || this.#clients.some(({ session }) => session.use.isAwaited);

  #closeClients(): void {
    this.#place.waits.delete(this.#waitsForClient);
    for (const { client, session } of this.#clients) void closeAfterTask(client, session);
  }

  /** Opens a client for it. */
  async connect(options: object, secedes: boolean): Promise<Client> {
    const { scheduler } = this.#place;
    const own = { ...options, config: new Config(), task: this.key, hasPulse: false, reconnect: 0 };
    const endOfActor = this.#place.actors.endOfActorMadeBy(this);
    if (endOfActor !== undefined) this.#place.waits.add(this.#waitsForClient);
    this.#connecting++;
    try {
      const session = await Session.open(scheduler, own, this.#role.platform);
      const client = clientOf(session);
      this.#clients.push({ session, client });
      if (secedes && !this.hasSeceded && !this.#isEnded) {
        this.hasSeceded = true;
        this.#place.onSecede(this.seconds);
      }
      return client;
    } finally {
      this.#connecting--;
      void endOfActor?.then(() => this.#closeClients());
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

/** Lets `currentTask` and `workerClient` find tasks in this thread. Only the first call does something. */
export function announceRuns(): void {
  if (findPlace() !== undefined) return;
  announceTasks(currentRun);
  announcePlace({
    scheduler: "",
    task: currentRun,
    open: () => Promise.reject(noTask()),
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
