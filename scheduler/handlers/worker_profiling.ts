/** Collects call stacks, profiles and hardware benchmarks from workers. */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { ByWorker, FAN_OUT_REQUESTS } from "../../protocol/messages/requests/fan_out.ts";
import { keyedFromWire } from "../../protocol/messages/types/keys.ts";
import { type Named, untyped } from "../../protocol/messages/types/operation_table.ts";
import { mergeProfiles, NO_PROFILE, type Profile } from "../../protocol/messages/monitoring/profile.ts";
import type { Handlers } from "../../comm/rpc/handlers.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { Broadcast, Recipient } from "../driver/broadcast.ts";
import { checkTasks } from "../python/peer_adapter.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

/** What {@linkcode WorkerProfiling} needs from its scheduler. */
export interface MeasurementHost {
  /** Sends requests to workers. */
  readonly broadcast: Broadcast;
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
}

/** Handles `call_stack`, `profile` and `benchmark_hardware`. */
export class WorkerProfiling {
  readonly #host: MeasurementHost;

  constructor(host: MeasurementHost) {
    this.#host = host;
  }

  /** Handlers of requests, by operation. */
  readonly handlers: Pick<
    Handlers<Named<typeof FAN_OUT_REQUESTS>>,
    "call_stack" | "profile" | "benchmark_hardware"
  > = {
    call_stack: ({ keys }, comm, signal) => {
      checkTasks(comm, keys, this.#host.state);
      return this.callStack(keys, signal);
    },
    profile: (request, _comm, signal) => this.#profile(request, signal),
    benchmark_hardware: (_request, _comm, signal) => this.#benchmark(signal),
  };

  #supporting(op: string): Recipient[] {
    return this.#host.broadcast.recipients(op, null, null, false);
  }

  /**
   * Returns the call stacks of running tasks, by worker and key. If `keys` is null, all tasks are included.
   */
  async callStack(keys: readonly Key[] | null, signal: AbortSignal): Promise<ByWorker> {
    const supporting = new Set(this.#supporting("call_stack").map(({ worker }) => worker));
    const running = [...this.#host.state.tasks.runningFor(keys)].filter(([address]) =>
      supporting.has(address)
    );
    const stacks = await Promise.all(running.map(([address, own]) => {
      return this.#host.pool.call(address, untyped("call_stack"), { keys: own }, signal);
    }));
    const found = running.map(([address], i) => [address, stacksByTask(stacks[i])] as const);
    return Object.fromEntries(found.filter(([, own]) => Object.keys(own).length > 0));
  }

  async #profile(
    { workers, merge_workers: isMerged, scheduler, op: _, ...asked }: ReturnType<
      typeof FAN_OUT_REQUESTS.profile.request
    >,
    signal: AbortSignal,
  ): Promise<unknown> {
    if (scheduler) return NO_PROFILE;
    const recipients = this.#host.broadcast.recipients("profile", workers, null, false);
    const profiles = await this.#host.broadcast.askAll(
      { op: "profile", ...asked },
      recipients,
      "ignore",
      signal,
    );
    return isMerged ? mergeProfiles(Object.values(profiles) as Profile[]) : profiles;
  }

  /** Runs the disk, memory and network benchmarks. Returns the mean over all workers, by payload size. */
  async #benchmark(signal: AbortSignal): Promise<unknown> {
    const workers = this.#supporting("benchmark_disk");
    const disk = await this.#host.broadcast.askAll({ op: "benchmark_disk" }, workers, "raise", signal);
    const memory = await this.#host.broadcast.askAll({ op: "benchmark_memory" }, workers, "raise", signal);
    const network: unknown[] = [];
    for (let i = 0; i + 1 < workers.length; i += 2) {
      const [one, other] = workers.slice(i, i + 2) as [Recipient, Recipient];
      const request = { address: other.address };
      network.push(await this.#host.pool.call(one.address, untyped("benchmark_network"), request, signal));
    }
    return {
      disk: means(Object.values(disk)),
      memory: means(Object.values(memory)),
      network: means(network),
    };
  }
}

/** Returns stacks by canonical key. Python workers send a `Map` if a key is not a string. */
function stacksByTask(answer: unknown): Readonly<Record<Key, unknown>> {
  return typeof answer === "object" && answer !== null ? keyedFromWire(answer) ?? {} : {};
}

function means(results: readonly unknown[]): Record<string, number> {
  const all = results.flatMap((result) => Object.entries(result as Readonly<Record<string, number>>));
  return Object.fromEntries(
    Array.from(Map.groupBy(all, ([size]) => size), ([size, same]) => {
      return [size, same.reduce((sum, [, value]) => sum + value, 0) / same.length];
    }),
  );
}
