/**
 * Fake workers, hundreds of which fit in one process. They register over real connections, accept tasks, and
 * report each as finished after its duration without running it.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { connect } from "../../comm/core/connect.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import {
  type Address,
  isRecord,
  type Key,
  type RawMessage,
} from "../../protocol/messages/types/field_validators.ts";
import type { WorkerMetrics } from "../../protocol/messages/monitoring/cluster_info.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import {
  type ComputeTask,
  inputsOf,
  type SchedulerCommand,
} from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { encodeError } from "../../protocol/values/errors/remote_error.ts";
import { BatchedSend } from "../../comm/rpc/batched.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import type { Security } from "../../security/security.ts";
import { registration } from "../../tests/support/peers/registration.ts";

/** What a task costs. */
export interface SimulatedTask {
  /** Seconds that it runs. */
  readonly seconds: number;
  /** Bytes of its result. */
  readonly nbytes: number;
  /** Whether it fails. */
  readonly fails?: boolean;
}

/** Options of {@linkcode SimulatedWorkers}. */
export interface SimulatedWorkersOptions {
  /** Number of workers. */
  readonly count: number;
  /** Threads of each. */
  readonly nthreads: number;
  /** Bytes of memory of each. */
  readonly memoryLimit: number;
  /** Certificates. */
  readonly security: Security;
  /** Returns what a task costs. */
  readonly taskOf: (key: Key) => SimulatedTask;
}

/** Bytes that a process needs without any result. */
const PROCESS_BYTES = 90e6;
/** Bytes per second between workers. */
const BANDWIDTH = 200e6;

/** Many workers. */
export class SimulatedWorkers implements AsyncDisposable {
  readonly #workers: readonly SimulatedWorker[];

  private constructor(workers: readonly SimulatedWorker[]) {
    this.#workers = workers;
  }

  /** Registers them with the scheduler at `address`. */
  static async start(address: string, options: SimulatedWorkersOptions): Promise<SimulatedWorkers> {
    const workers: SimulatedWorker[] = [];
    for (let i = 0; i < options.count; i++) workers.push(await SimulatedWorker.start(address, i, options));
    return new SimulatedWorkers(workers);
  }

  /** Ends them. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker[Symbol.asyncDispose]()));
  }
}

/** A worker. */
class SimulatedWorker implements AsyncDisposable {
  readonly #options: SimulatedWorkersOptions;
  readonly #address: Address;
  readonly #comm: Comm;
  readonly #requests: Comm;
  readonly #stream: BatchedSend;
  readonly #waiting: ComputeTask[] = [];
  readonly #results = new Map<string, number>();
  /** The running tasks, each with its start in seconds since the epoch. */
  readonly #executing = new Map<Key, number>();
  readonly #timers = new Set<ReturnType<typeof setTimeout>>();
  readonly #threads: number[];
  #busySeconds = 0;
  #isClosed = false;

  private constructor(comm: Comm, requests: Comm, address: Address, options: SimulatedWorkersOptions) {
    this.#options = options;
    this.#address = address;
    this.#comm = comm;
    this.#requests = requests;
    this.#stream = new BatchedSend(comm);
    this.#threads = Array.from({ length: options.nthreads }, (_, i) => i + 1);
  }

  static async start(
    scheduler: string,
    number: number,
    options: SimulatedWorkersOptions,
  ): Promise<SimulatedWorker> {
    const commOptions = await loadCommOptions(options.security, "worker");
    const comm = await connect(scheduler, commOptions);
    const address = comm.localAddress as Address; // nobody dials it
    const worker = new SimulatedWorker(comm, await connect(scheduler, commOptions), address, options);
    const reply = await call(comm, SCHEDULER_OPERATIONS["register-worker"], {
      ...registration(address, `worker-${String(number + 1).padStart(String(options.count).length, "0")}`),
      nthreads: options.nthreads,
      now: Date.now() / 1000,
      memory_limit: options.memoryLimit,
      metrics: worker.#metrics(),
      extra: { runtime: "deno" },
      server_id: `Worker-${number}`,
    });
    if (reply.status !== "OK") throw new Error(reply.message);
    worker.#stream.send({ op: "worker-status-change", status: "running", stimulus_id: "start" });
    void worker.#read();
    void worker.#sendHeartbeats();
    return worker;
  }

  #metrics(): WorkerMetrics {
    const managed = this.#results.values().reduce((sum, nbytes) => sum + nbytes, 0);
    const room = this.#options.memoryLimit * 0.6;
    const disk = Math.max(managed - room, 0);
    const busy = this.#busySeconds;
    this.#busySeconds = 0;
    return {
      bandwidth: { total: BANDWIDTH, workers: {}, types: {} },
      digests_total_since_heartbeat: {},
      memory: PROCESS_BYTES + Math.min(managed, room) * 1.1,
      managed_bytes: managed - disk,
      spilled_bytes: { memory: disk, disk },
      task_counts: { executing: this.#options.nthreads - this.#threads.length },
      time: Date.now() / 1000,
      cpu: Math.min(busy * 100, this.#options.nthreads * 100),
    };
  }

  async #sendHeartbeats(): Promise<void> {
    let pause = 1;
    while (!this.#isClosed) {
      await new Promise<void>((resolve) => this.#later(pause, resolve));
      if (this.#isClosed) return;
      this.#stream.send({ op: "keep-alive" });
      const reply = await call(this.#requests, SCHEDULER_OPERATIONS.heartbeat_worker, {
        address: this.#address,
        now: Date.now() / 1000,
        metrics: this.#metrics(),
        executing: Object.fromEntries(
          Array.from(this.#executing, ([key, start]) => [key, Math.max(Date.now() / 1000 - start, 0)]),
        ),
        extensions: {},
      }).catch(() => undefined);
      pause = reply?.["heartbeat-interval"] ?? pause;
    }
  }

  async #read(): Promise<void> {
    try {
      for (;;) {
        const batch = await this.#comm.read();
        for (const command of Array.isArray(batch) ? batch : [batch]) {
          if (isRecord(command)) this.#handle(command as unknown as SchedulerCommand);
        }
        this.#run();
      }
    } catch {
      this.#end(); // the connection ended
    }
  }

  #end(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) clearTimeout(timer);
  }

  #handle(command: SchedulerCommand): void {
    if (command.op === "compute-task") this.#waiting.push(command);
    else if (command.op === "free-keys") { for (const key of command.keys) this.#results.delete(key); }
    else if (command.op === "recall-tasks") {
      for (const key of command.keys) {
        const at = this.#waiting.findIndex((task) => task.key === key);
        const [task] = at < 0 ? [] : this.#waiting.splice(at, 1);
        if (task === undefined) continue;
        this.#stream.send({ op: "reschedule", key, run_id: task.run_id, stimulus_id: "recalled" });
      }
    }
  }

  #later(seconds: number, callback: () => void): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      callback();
    }, seconds * 1000);
    this.#timers.add(timer);
  }

  #run(): void {
    while (this.#threads.length > 0 && this.#waiting.length > 0) {
      const task = this.#waiting.shift() as ComputeTask;
      const costs = this.#options.taskOf(task.key);
      const start = Date.now() / 1000;
      const fetched = inputsOf(task).filter(([key]) => !this.#results.has(key));
      const bytes = fetched.reduce((sum, [, nbytes]) => sum + nbytes, 0);
      const begin = start + bytes / BANDWIDTH;
      const stop = begin + costs.seconds;
      const thread = this.#threads.shift() ?? 1;
      this.#executing.set(task.key, begin);
      const end = () => {
        this.#executing.delete(task.key);
        this.#threads.push(thread);
        this.#busySeconds += costs.seconds;
        if (fetched.length > 0) {
          for (const [key, nbytes] of fetched) this.#results.set(key, nbytes);
          this.#stream.send({ op: "add-keys", keys: fetched.map(([key]) => key), stimulus_id: "fetched" });
        }
        const steps = [
          ...fetched.length > 0 ? [{ action: "transfer", start, stop: begin }] : [],
          { action: "compute", start: begin, stop },
        ];
        this.#stream.send(this.#endOf(task, costs, thread, steps));
      };
      if (stop === start) end();
      else {
        this.#later(stop - start, () => {
          end();
          this.#run();
        });
      }
    }
  }

  #endOf(
    { key, run_id }: ComputeTask,
    { nbytes, fails = false }: SimulatedTask,
    thread: number,
    startstops: readonly object[],
  ): RawMessage {
    const common = { key, run_id, thread, startstops, stimulus_id: `done-${run_id}` };
    if (fails) {
      const error = new RangeError(`No data for ${key}`);
      error.stack = `${error}\n    at ${key.split("-")[0]} (file:///app/nightly.ts:31:11)`; // not this tool's
      return {
        ...common,
        op: "task-erred",
        status: "error",
        exception: encodeError(error),
        traceback: null,
        exception_text: String(error),
        traceback_text: "",
      };
    }
    this.#results.set(key, nbytes);
    return {
      ...common,
      op: "task-finished",
      status: "OK",
      nbytes,
      type: new Uint8Array([7]),
      typename: "object",
      metadata: {},
    };
  }

  /** Ends it. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#end();
    this.#comm.abort();
    this.#requests.abort();
    await this.#stream[Symbol.asyncDispose]().catch(() => {});
  }
}
