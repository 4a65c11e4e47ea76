/**
 * What plugins look like: objects with methods that a worker, nanny or scheduler calls. All methods may be
 * left out. One that throws is named in the log, and harms nothing. Source:
 * `distributed/diagnostics/plugin.py`.
 *
 * @module
 */

/** A step of a task from one state to another. */
export interface TransitionDetails {
  /** Id of what caused it; equal for all that happened because of it. */
  readonly stimulusId: string;
}

/** A worker, as its plugins see it. */
export interface PluginWorker {
  /** Unique in the cluster. */
  readonly name: string;
  /** Address that peers connect to. */
  readonly address: string;
  /** Number of threads. */
  readonly nthreads: number;
  /** Address of the scheduler. */
  readonly schedulerAddress: string;
  /** Whether a nanny replaces its process when that ends. */
  readonly hasNanny: boolean;
  /**
   * Logs an event under a topic, for `Client.topic`.
   *
   * @param message Plain data, which is copied.
   */
  logEvent(topic: string, message: unknown): void;
  /** Ends the worker soon, without waiting for running tasks. */
  close(): void;
  /** Moves the worker's results to other workers, then ends it. */
  closeGracefully(): void;
}

/**
 * Runs code in the main thread of a worker, beside its tasks. A plugin is set up each time that the worker
 * registers with a scheduler. Source:
 * https://distributed.dask.org/en/stable/plugins.html#worker-plugins
 *
 * ```ts
 * import { Scheduler, Security, Worker, type WorkerPlugin } from "jsr:@dask/distributed";
 *
 * const greeter: WorkerPlugin = { setup: ({ name }) => console.log("hello", name) }; // hello alice
 * const security = await Security.temporary();
 * await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
 * await using _ = await Worker.start(scheduler.address, { name: "alice", plugins: [greeter], security });
 * ```
 */
export interface WorkerPlugin {
  /** Takes the place of a plugin with the same name. Default: a name of its own. */
  readonly name?: string;
  /** Called before the worker gets its first task. */
  setup?(worker: PluginWorker): void | Promise<void>;
  /** Called when the worker ends, or the plugin is removed. */
  teardown?(worker: PluginWorker): void | Promise<void>;
  /**
   * Called after a task went from one state to another, such as `"executing"` to `"memory"`. States and steps
   * may change between versions.
   */
  transition?(key: string, start: string, finish: string, details: TransitionDetails): void;
}

/** A nanny, as its plugins see it. */
export interface PluginNanny {
  /** Name of the worker. */
  readonly name: string;
  /** Address at which the nanny answers requests. */
  readonly address: string;
  /** Address of the worker; null while there is none. */
  readonly workerAddress: string | null;
  /** Address of the scheduler. */
  readonly schedulerAddress: string;
  /** Environment variables of the next worker's process, which may be changed. A wrong one throws. */
  readonly env: Record<string, string>;
  /** Replaces the worker's process soon. */
  restart(): void;
}

/**
 * Runs code in the process of a nanny, before the process of its worker starts. Source:
 * https://distributed.dask.org/en/stable/plugins.html#nanny-plugins
 *
 * ```ts
 * // needs --allow-run
 * import { Nanny, type NannyPlugin, Scheduler, Security } from "jsr:@dask/distributed";
 *
 * const greeter: NannyPlugin = { name: "greeter", setup: ({ env }) => void (env["GREETING"] = "hello") };
 * const security = await Security.temporary();
 * await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
 * await using nanny = await Nanny.start(scheduler.address, { security, plugins: [greeter], nthreads: 1 });
 * console.log(nanny.workerAddress !== null); // true
 * ```
 */
export interface NannyPlugin {
  /** Takes the place of a plugin with the same name. Default: a name of its own. */
  readonly name?: string;
  /** Whether a running worker is replaced after `setup`. Default: false. */
  readonly restart?: boolean;
  /** Called before the first worker starts, or when the plugin is registered. */
  setup?(nanny: PluginNanny): void | Promise<void>;
  /** Called when the nanny ends, or the plugin is removed. */
  teardown?(nanny: PluginNanny): void | Promise<void>;
}

/** A scheduler, as its plugins see it. */
export interface PluginScheduler {
  /** `Scheduler-<uuid>`. */
  readonly id: string;
  /** Address that peers connect to. */
  readonly address: string;
  /** Tells clients and workers that the scheduler ends, then closes it. */
  close(): void;
}

/**
 * Runs code in the process of a scheduler. It can't be sent there by a client: it is an option of the
 * scheduler, or comes from a module that the scheduler loads. Source:
 * https://distributed.dask.org/en/stable/plugins.html#scheduler-plugins
 *
 * ```ts
 * import { Scheduler, type SchedulerPlugin, Security } from "jsr:@dask/distributed";
 *
 * let finished = 0;
 * const counter: SchedulerPlugin = {
 *   name: "counter",
 *   transition: (_key, _start, finish) => void (finish === "memory" && finished++),
 * };
 * const security = await Security.temporary();
 * await using _ = await Scheduler.start({ host: "127.0.0.1", port: 0, security, plugins: [counter] });
 * console.log(finished); // 0
 * ```
 */
export interface SchedulerPlugin {
  /** Takes the place of a plugin with the same name. Default: a name of its own. */
  readonly name?: string;
  /** Called when the scheduler has started. */
  setup?(scheduler: PluginScheduler): void | Promise<void>;
  /** Called when the scheduler ends, before it says goodbye to its peers. */
  teardown?(scheduler: PluginScheduler): void | Promise<void>;
  /**
   * Called after a task went from one state to another, such as `"processing"` to `"memory"`. States and
   * steps may change between versions.
   */
  transition?(key: string, start: string, finish: string, details: TransitionDetails): void;
  /** Called when a worker has joined. */
  addWorker?(worker: string): void;
  /** Called when a worker has left. */
  removeWorker?(worker: string, details: TransitionDetails): void;
  /** Called when a client has connected. */
  addClient?(client: string): void;
  /** Called when a client has left. */
  removeClient?(client: string): void;
  /** Called when a client restarts the cluster, before its tasks are cancelled. */
  restart?(): void;
}
