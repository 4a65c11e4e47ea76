/**
 * The internals of a test cluster: runs the real scheduler, workers and clients in one virtual world, each
 * with a simulated clock, network and executor.
 */

import { type Client, clientOf, onceClosed } from "../client/client.ts";
import type { SessionOptions } from "../client/session/connect.ts";
import { OwnCluster } from "../client/session/own_cluster.ts";
import { SchedulerRequests } from "../launcher/scheduler_requests.ts";
import { Session } from "../client/session/session.ts";
import type { Config } from "../runtime/config/config.ts";
import { DistributedError } from "../internal/errors.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { SchedulerServer } from "../scheduler/scheduler_server.ts";
import { standardState } from "../scheduler/driver/create_state_machine.ts";
import type { SchedulerState } from "../scheduler/state/scheduler_state.ts";
import { MemoryStore } from "../worker/memory/memory_store.ts";
import { ReconnectingWorker } from "../worker/reconnecting_worker.ts";
import { NetworkConditions, type Way } from "./network_conditions.ts";
import { ExternalIo } from "./external_io.ts";
import { runIn, type Surroundings, VirtualTimers } from "./virtual_timers.ts";
import { TimeDriver } from "./time_driver.ts";
import { SimulatedExecutor } from "./simulated_executor.ts";
import { type RoleKind, SimulatedProcess } from "./world/simulated_process.ts";
import { VirtualNetwork } from "./world/virtual_network.ts";
import { World } from "./world/world.ts";

/** Name of the scheduler. */
const SCHEDULER = "scheduler";
const SCHEDULER_HOST = "10.0.0.1";
const SCHEDULER_PORT = 8786;
/** Address of the simulated scheduler. */
export const SCHEDULER_ADDRESS: Address = `tcp://${SCHEDULER_HOST}:${SCHEDULER_PORT}` as Address;
/** Port of each worker on its machine. */
const WORKER_PORT = 9000;
/** Seconds since the epoch when virtual time begins: 2026-01-01. */
const EPOCH = Date.UTC(2026, 0, 1) / 1000;
/** Milliseconds for which a worker keeps trying to reach a scheduler. */
const SEARCH_MS = 3_600_000;
/** Maximum number of attempts to start a worker. */
const TRIES_MAX = 100;
/** Milliseconds between attempts to start a worker. */
const PAUSE_MS = 5000;
/** Maximum number of tasks listed in the error when the cluster stalls. */
const NAMED_MAX = 5;

/** Options of an {@linkcode TestClusterEngine}. */
export interface EngineOptions {
  /** Seed of all random choices. */
  readonly seed: number;
  /** Configuration of the scheduler, workers and clients. */
  readonly config: Config;
  /** Default latency and bandwidth. */
  readonly way: Way;
  /** Mean milliseconds that a task takes. */
  readonly taskMs: number;
  /** Real milliseconds for which virtual time pauses while a task waits for external I/O. */
  readonly outsideMs: number;
  /** Virtual seconds without progress of user code or a task, after which the cluster counts as stalled. */
  readonly limit: number;
}

/** Options for starting a simulated worker. */
export interface WorkerSpec {
  /** The worker's name, unique in the cluster. */
  readonly name: string;
  /** Number of tasks that the worker runs at once. */
  readonly nthreads: number;
  /** Abstract resources. */
  readonly resources: Readonly<Record<string, number>>;
}

interface RunningScheduler {
  readonly role: SimulatedProcess;
  state: SchedulerState | undefined;
}

/** A simulated worker of the cluster, from its start until it stops or is killed. */
interface Member {
  readonly spec: WorkerSpec;
  readonly role: SimulatedProcess;
  readonly runners: Set<SimulatedExecutor>;
  worker: ReconnectingWorker | undefined;
}

/** Creates and controls the scheduler, workers, clients and network of one test cluster. */
export class TestClusterEngine {
  /** Virtual time and the event trace. */
  readonly world: World;
  /** Slow and partitioned routes. */
  readonly conditions: NetworkConditions;
  /** Advances virtual time. */
  readonly timeDriver: TimeDriver;
  /** Timestamped faults and other actions applied to the cluster. */
  readonly happenings: string[] = [];
  readonly #options: EngineOptions;
  readonly #network: VirtualNetwork;
  readonly #outside: ExternalIo;
  readonly #members = new Map<string, Member>();
  readonly #clients = new Map<Client, { readonly session: Session; readonly role: SimulatedProcess }>();
  readonly #programs = new Set<Surroundings>();
  /** Rejects when the cluster stalls. */
  readonly #stalled = Promise.withResolvers<never>();
  #hasStalled = false;
  #scheduler: RunningScheduler | undefined;
  #roles = 0;
  #machines = 0;
  #calls = 0;

  /** Creates an empty simulation, without a scheduler, workers or clients. */
  constructor(options: EngineOptions) {
    this.#options = options;
    this.world = new World(options.seed);
    this.conditions = new NetworkConditions(this.world, options.way);
    this.#network = new VirtualNetwork(this.conditions);
    this.#outside = new ExternalIo(options.outsideMs);
    // Prevent an unhandled rejection. Callers of `run` and `until` still get the error.
    this.#stalled.promise.catch(() => {});
    this.timeDriver = new TimeDriver({
      world: this.world,
      outside: this.#outside,
      limit: options.limit,
      isWanted: () => this.#isWanted(),
      onStall: () => this.#stall(),
    });
  }

  /** Addresses of the running workers, by name. */
  get workers(): ReadonlyMap<string, Address> {
    const running = new Map<string, Address>();
    for (const [name, { worker }] of this.#members) {
      if (worker !== undefined) running.set(name, worker.shell.address);
    }
    return running;
  }

  /** Names of the scheduler, all clients and all workers. */
  get names(): readonly string[] {
    const clients = Array.from(this.#clients.values(), ({ role }) => role.name);
    return [SCHEDULER, ...clients, ...this.#members.keys()];
  }

  /** The worker name of each running task, by key. */
  get running(): ReadonlyMap<string, string> {
    const found = new Map<string, string>();
    for (const [name, { runners }] of this.#members) {
      for (const runner of runners) for (const key of runner.keys) found.set(key, name);
    }
    return found;
  }

  /** Logs an action applied to the cluster. */
  note(what: string): void {
    this.happenings.push(`${this.world.now.toFixed(3)} s: ${what}`);
    this.world.note(what);
  }

  /** Starts a scheduler with empty state. */
  async startScheduler(): Promise<void> {
    const role = this.#makeRole("scheduler", SCHEDULER, SCHEDULER_HOST);
    const started: RunningScheduler = this.#scheduler = { role, state: undefined };
    const { config } = this.#options;
    const options = { host: SCHEDULER_HOST, port: SCHEDULER_PORT, protocol: "tcp", config } as const;
    await this.timeDriver.during(SchedulerServer.start(options, {
      platform: role.platform,
      makeState: (given) => started.state = standardState(given),
    }));
  }

  /** Kills the scheduler. */
  killScheduler(): void {
    if (this.#scheduler !== undefined) this.#kill(this.#scheduler.role, false);
  }

  /**
   * Starts a worker, and resolves when it has registered. Retries as a supervisor would, because the
   * scheduler may not have noticed yet that the previous worker of that name is gone.
   */
  async startWorker(spec: WorkerSpec): Promise<void> {
    const machine = ++this.#machines;
    const host = `10.1.${machine >> 8}.${machine & 255}`;
    for (let tries = 1;; tries++) {
      try {
        return await this.#startWorker(spec, host);
      } catch (error) {
        if (tries === TRIES_MAX) throw error;
        await this.timeDriver.pass(PAUSE_MS);
      }
    }
  }

  async #startWorker(spec: WorkerSpec, host: string): Promise<void> {
    const { name, nthreads, resources } = spec;
    const role = this.#makeRole("worker", name, host);
    const member: Member = { spec, role, runners: new Set(), worker: undefined };
    this.#members.set(name, member);
    const { config, taskMs } = this.#options;
    const setting = {
      random: this.world.random,
      taskMs,
      outside: this.#outside,
      onStep: () => this.timeDriver.step(),
    };
    const options = { name, nthreads, resources, host, port: WORKER_PORT, protocol: "tcp", config } as const;
    const starting = ReconnectingWorker.start(
      SCHEDULER_ADDRESS,
      { ...options, deathTimeout: SEARCH_MS },
      {
        platform: role.platform,
        makeStore: () => new MemoryStore(),
        startExecutor: (given) => {
          const runner = new SimulatedExecutor(role, setting, given, () => member.runners.delete(runner));
          member.runners.add(runner);
          return Promise.resolve(runner);
        },
        usage: () => ({ memory: 0, cpuSeconds: 0 }),
      },
    );
    const worker = await this.timeDriver.during(Promise.race([starting, role.killed]));
    if (worker === undefined) return; // killed during start-up
    member.worker = worker;
    const onEnd = () => void (this.#members.get(name) === member && this.#members.delete(name));
    worker.finished.then(onEnd, onEnd);
  }

  /** Kills a worker, which must exist. Returns its options, for a restart. */
  killWorker(name: string, isMachineGone: boolean): WorkerSpec {
    const { role, spec } = this.#member(name);
    this.#members.delete(name);
    this.#kill(role, isMachineGone);
    return spec;
  }

  /** Freezes or resumes a worker. */
  setHalted(name: string, isHalted: boolean): void {
    const { role } = this.#member(name);
    if (isHalted) role.halt();
    else role.resume();
  }

  /** Freezes or resumes the scheduler. */
  setSchedulerHalted(isHalted: boolean): void {
    if (isHalted) this.#scheduler?.role.halt();
    else this.#scheduler?.role.resume();
  }

  /** Delivers the messages that were held back during a partition. */
  sendAgain(): void {
    const roles = [
      ...this.#scheduler === undefined ? [] : [this.#scheduler.role],
      ...Array.from(this.#members.values(), ({ role }) => role),
      ...Array.from(this.#clients.values(), ({ role }) => role),
    ];
    for (const { comms } of roles) for (const comm of comms) comm.sendAgain();
  }

  /** Connects a client. */
  async connect(options: SessionOptions): Promise<Client> {
    const count = ++this.#calls;
    const role = this.#makeRole("client", count === 1 ? "client" : `client-${count}`, `10.0.2.${count}`);
    const { config } = this.#options;
    const given = { config, ...options, hasHeartbeatThread: false };
    const session = await this.timeDriver.during(Session.open(SCHEDULER_ADDRESS, given, role.platform));
    session.lifecycle.activity.onWait = () => this.timeDriver.wake();
    const client = clientOf(session);
    this.#clients.set(client, { session, role });
    onceClosed(client, () => this.#clients.delete(client));
    return client;
  }

  /** Calls `program` with virtual timers, clocks and randomness. */
  async run<T>(program: () => T | Promise<T>): Promise<T> {
    const role = this.#makeRole("client", "program", "10.0.3.1");
    const timers = new VirtualTimers(
      role.platform.clock,
      () => this.timeDriver.step(),
      () => this.timeDriver.wake(),
    );
    const around: Surroundings = { timers, random: () => this.world.random.next() };
    this.#programs.add(around);
    this.timeDriver.step();
    try {
      return await Promise.race([runIn(around, async () => await program()), this.#stalled.promise]);
    } finally {
      timers.stop();
      this.#programs.delete(around);
    }
  }

  /** Advances time until `holds` returns true. */
  async until(holds: () => boolean): Promise<void> {
    await Promise.race([this.timeDriver.until(holds), this.#stalled.promise]);
  }

  /**
   * Closes like a real cluster, and kills the workers and the scheduler. `cancel` ends the wait for tasks.
   */
  async close(cancel: AbortSignal): Promise<void> {
    const { platform } = this.#makeRole("client", "cluster", "10.0.3.2");
    const { config } = this.#options;
    const control = new SchedulerRequests({
      address: SCHEDULER_ADDRESS,
      security: undefined,
      config,
      platform,
    });
    const cluster = new OwnCluster({
      clock: platform.clock,
      fireAndForgetTasks: (signal) =>
        Promise.race([control.fireAndForgetTasks(signal), this.#stalled.promise]),
      canGrow: () => false,
      close: () => control[Symbol.asyncDispose](),
    });
    for (const { session } of this.#clients.values()) cluster.add(session);
    const closeClients = () =>
      Promise.all(Array.from(this.#clients.keys(), (client) => client.close({ cancel: true })));
    try {
      // After a stall, waiting would only repeat its error, and `using` would hide the first one.
      await this.timeDriver.during(
        cluster.close(this.#hasStalled ? AbortSignal.abort() : cancel, closeClients),
      );
    } finally {
      this.timeDriver.stop();
      for (const { role } of this.#members.values()) role.kill(false);
      this.#scheduler?.role.kill(false);
    }
  }

  #makeRole(kind: RoleKind, name: string, host: string): SimulatedProcess {
    return new SimulatedProcess(this.world, this.#network, {
      kind,
      number: ++this.#roles,
      name,
      host,
      epoch: EPOCH,
    });
  }

  #kill(role: SimulatedProcess, isMachineGone: boolean): void {
    this.#network.drop(role, isMachineGone);
    role.kill(isMachineGone);
  }

  #member(name: string): Member {
    const member = this.#members.get(name);
    if (member !== undefined) return member;
    const there = [...this.#members.keys()].join(", ") || "none";
    throw new DistributedError(
      "NO_WORKER",
      `There is no worker "${name}" in the test cluster; there are: ${there}`,
    );
  }

  #isWanted(): boolean {
    for (const { session } of this.#clients.values()) if (session.lifecycle.activity.isAwaited) return true;
    for (const { timers } of this.#programs) if (timers.areRunning) return true;
    return false;
  }

  /** Fails everything that waits for the cluster, because it has made no progress within the limit. */
  #stall(): void {
    const tasks = this.#scheduler?.state?.view.snapshot().tasks ?? [];
    const waiting = tasks.filter(({ state }) => state !== "memory" && state !== "erred");
    const named = waiting.slice(0, NAMED_MAX).map(({ key, state }) => `"${key}" is ${state}`);
    if (waiting.length > NAMED_MAX) named.push(`and ${waiting.length - NAMED_MAX} more`);
    const text =
      `The program is waiting, but nothing has made progress for ${this.#options.limit} s of the cluster's time` +
      (named.length === 0 ? "" : `: ${named.join(", ")}`) +
      `. Workers: ${[...this.workers.keys()].join(", ") || "none"}. ` +
      `To wait longer, raise the option "patience"`;
    this.#hasStalled = true;
    this.#stalled.reject(new DistributedError("STALLED", text));
    for (const { session } of this.#clients.values()) void session.close(text);
  }
}
