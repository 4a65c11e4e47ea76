/** Answers diagnostic requests to a worker: call stacks, profiles, system samples and hardware benchmarks. */

import type { SampledTasks } from "../../protocol/messages/monitoring/sampled_calls.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Profile, Profiled } from "../../protocol/messages/monitoring/profile.ts";
import {
  type CallStacks,
  type MonitorInfo,
  type Speeds,
  WORKER_OPERATIONS,
} from "../../protocol/messages/requests/worker_operations.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { benchmark } from "./hardware_benchmarks.ts";
import type { WorkerDriver } from "../driver/worker_driver.ts";
import type { WorkerState } from "../state/worker_state.ts";
import type { SystemMonitor } from "../driver/system_monitor.ts";

/** The data sources of {@linkcode Diagnostics}. */
export interface DiagnosticsParts {
  readonly clock: Clock;
  /** The state machine, which is only read. */
  readonly state: WorkerState;
  /** The state machine's driver. */
  readonly driver: WorkerDriver;
  /** Connections to other workers, for the network benchmark. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** Directory for the disk benchmark; empty if there is none. */
  readonly directory: string;
  /** Samples the process and its host; undefined in simulations. */
  readonly monitor: SystemMonitor | undefined;
}

/** Answers diagnostic requests about one worker. */
export class Diagnostics {
  readonly #parts: DiagnosticsParts;

  constructor(parts: DiagnosticsParts) {
    this.#parts = parts;
  }

  /**
   * Returns one line per running task (`call_stack` in distributed/worker.py). Deno cannot inspect another
   * thread's stack, so the only frame is the task's function.
   *
   * @param keys The tasks to report; null for all.
   */
  callStacks(keys: readonly Key[] | null): CallStacks {
    const { state, driver } = this.#parts;
    const stacks: Record<Key, readonly string[]> = Object.create(null);
    const running = driver.executing();
    for (const key of keys ?? Object.keys(running) as Key[]) {
      const seconds = Object.hasOwn(running, key) ? running[key] : undefined;
      const task = state.executingTask(key);
      if (seconds === undefined || task === undefined) continue;
      const name = driver.functionOf(key);
      stacks[key] = [`${name}, attempt ${task.attempt}, since ${seconds.toFixed(1)} s`];
    }
    return stacks;
  }

  /** Returns the run-time profile of task functions. */
  profile(asked: Profiled): Profile {
    return this.#parts.driver.profile(asked);
  }

  /** Samples the running tasks, or the task `key`. */
  async sampleTasks(seconds: number, key: Key | null, signal: AbortSignal): Promise<SampledTasks> {
    const sampled = await this.#parts.driver.executor.sample?.(seconds, key, signal);
    return sampled ?? { calls: [], notes: ["Simulated workers can't be sampled"] };
  }

  /** Returns the system monitor's samples. */
  monitorInfo(asked: Parameters<SystemMonitor["info"]>[0]): MonitorInfo {
    return this.#parts.monitor?.info(asked) ?? { range_query: {}, count: 0, last_time: 0 };
  }

  /**
   * Measures the throughput of memory, the disk, or the network to a peer.
   *
   * @param duration Seconds spent measuring each block size.
   */
  benchmark(what: "memory" | "disk" | Address, duration: number, signal: AbortSignal): Promise<Speeds> {
    const { clock, directory, pool } = this.#parts;
    const echo = (data: Uint8Array) => pool.call(what as Address, WORKER_OPERATIONS.echo, { data }, signal);
    return benchmark(what, echo, directory, { clock, duration, signal });
  }
}
