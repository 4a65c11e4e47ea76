/**
 * What a worker tells of itself to people: what runs, for how long functions ran, how fast its machine is.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Address, Key } from "../../protocol/messages/types/common.ts";
import type { Profile, Profiled } from "../../protocol/messages/types/profile.ts";
import {
  type CallStacks,
  type MonitorInfo,
  type Speeds,
  WORKER_OPERATIONS,
} from "../../protocol/messages/requests/worker_operations.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { benchmark } from "./benchmarks.ts";
import type { Performer } from "../driver/performer.ts";
import type { WorkerState } from "../state/worker_state.ts";
import type { SystemMonitor } from "../driver/system_monitor.ts";

/** What {@linkcode Diagnostics} look at. */
export interface DiagnosticsParts {
  /** Time. */
  readonly clock: Clock;
  /** The state machine, which is only read. */
  readonly state: WorkerState;
  /** Runs it. */
  readonly performer: Performer;
  /** Links to peers. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** Folder that the worker may write to; empty if there is none. */
  readonly directory: string;
  /** Looks at process and machine; undefined in simulations. */
  readonly monitor: SystemMonitor | undefined;
}

/** Answers questions about one worker. */
export class Diagnostics {
  readonly #parts: DiagnosticsParts;

  constructor(parts: DiagnosticsParts) {
    this.#parts = parts;
  }

  /**
   * Returns a line for each running task (`call_stack` in distributed/worker.py). Deno can't look into the
   * stack of another thread, so there is one frame: the function.
   *
   * @param keys Tasks that are meant; null for all.
   */
  callStacks(keys: readonly Key[] | null): CallStacks {
    const { state, performer } = this.#parts;
    const stacks: Record<Key, readonly string[]> = Object.create(null);
    const running = performer.executing();
    for (const key of keys ?? Object.keys(running) as Key[]) {
      const seconds = Object.hasOwn(running, key) ? running[key] : undefined;
      const task = state.executingTask(key);
      if (seconds === undefined || task === undefined) continue;
      const name = performer.functionOf(key);
      stacks[key] = [`${name}, attempt ${task.attempt}, since ${seconds.toFixed(1)} s`];
    }
    return stacks;
  }

  /** Returns how long functions ran. */
  profile(asked: Profiled): Profile {
    return this.#parts.performer.profile(asked);
  }

  /** Returns samples of what the process and its machine did. */
  monitorInfo(asked: Parameters<SystemMonitor["info"]>[0]): MonitorInfo {
    return this.#parts.monitor?.info(asked) ?? { range_query: {}, count: 0, last_time: 0 };
  }

  /**
   * Measures how fast the memory or the disk is, or the way to a peer.
   *
   * @param duration Seconds for each size.
   */
  benchmark(what: "memory" | "disk" | Address, duration: number, signal: AbortSignal): Promise<Speeds> {
    const { clock, directory, pool } = this.#parts;
    const echo = (data: Uint8Array) => pool.call(what as Address, WORKER_OPERATIONS.echo, { data }, signal);
    return benchmark(what, echo, directory, { clock, duration, signal });
  }
}
