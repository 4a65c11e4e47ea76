/**
 * Plugin interfaces: objects with methods that a worker, nanny or scheduler calls. All methods are optional.
 * If one throws, the error is logged and has no other effect. Source: `distributed/diagnostics/plugin.py`.
 */

/** Details of a task's transition from one state to another. */
export interface TransitionDetails {
  /** Id of the stimulus that caused the transition; shared by all transitions that it caused. */
  readonly stimulusId: string;
}

/** A worker, as its plugins see it. */
export interface PluginWorker {
  /** The worker's name, unique in the cluster. */
  readonly name: string;
  /** Address that peers connect to. */
  readonly address: string;
  /** Number of threads. */
  readonly nthreads: number;
  /** Address of the scheduler. */
  readonly schedulerAddress: string;
  /** Whether a nanny restarts the worker's process when it exits. */
  readonly hasNanny: boolean;
  /**
   * Logs an event under a topic, for `Client.topic`.
   *
   * @param message Plain data, which is copied.
   */
  logEvent(topic: string, message: unknown): void;
  /** Starts closing the worker, without waiting for running tasks. */
  close(): void;
  /** Moves the worker's results to other workers, then closes it. */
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
  /** The plugin replaces any other with the same name. Default: a generated unique name. */
  readonly name?: string;
  /** Called before the worker gets its first task. */
  setup?(worker: PluginWorker): void | Promise<void>;
  /** Called when the worker closes, or the plugin is removed. */
  teardown?(worker: PluginWorker): void | Promise<void>;
  /**
   * Called after a task's transition from one state to another, such as `"executing"` to `"memory"`. States
   * and transitions may change between versions.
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
  /**
   * Environment variables for the next worker process. They can be changed; setting an invalid one throws.
   */
  readonly env: Record<string, string>;
  /** Starts replacing the worker's process. */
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
  /** The plugin replaces any other with the same name. Default: a generated unique name. */
  readonly name?: string;
  /** Whether a running worker is replaced after `setup`. Default: false. */
  readonly restart?: boolean;
  /** Called before the first worker starts, or when the plugin is registered. */
  setup?(nanny: PluginNanny): void | Promise<void>;
  /** Called when the nanny closes, or the plugin is removed. */
  teardown?(nanny: PluginNanny): void | Promise<void>;
}

/** A scheduler, as its plugins see it. */
export interface PluginScheduler {
  /** The scheduler's id, `Scheduler-<uuid>`. */
  readonly id: string;
  /** Address that peers connect to. */
  readonly address: string;
  /** Notifies clients and workers, then closes the scheduler. */
  close(): void;
}

/**
 * Runs code in the scheduler's process. Clients can't send one: pass it as an option of the scheduler, or
 * from a preload module. Source: https://distributed.dask.org/en/stable/plugins.html#scheduler-plugins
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
  /** The plugin replaces any other with the same name. Default: a generated unique name. */
  readonly name?: string;
  /** Called when the scheduler has started. */
  setup?(scheduler: PluginScheduler): void | Promise<void>;
  /** Called when the scheduler closes, before it notifies its peers. */
  teardown?(scheduler: PluginScheduler): void | Promise<void>;
  /**
   * Called after a task's transition from one state to another, such as `"processing"` to `"memory"`. States
   * and transitions may change between versions.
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
