/** Fan-out requests: client requests that the scheduler answers by querying workers or their nannies. */

import { profileTasks } from "./profile_tasks.ts";
import { recentLines } from "../../runtime/config/logging.ts";
import { ownVersions } from "../../internal/versions.ts";
import { type Address, isString, type Key } from "../../protocol/messages/types/field_validators.ts";
import type { ByWorker, FAN_OUT_REQUESTS } from "../../protocol/messages/requests/fan_out.ts";
import type { Named } from "../../protocol/messages/types/operation_table.ts";
import type { Handlers } from "../../comm/rpc/handlers.ts";
import { Broadcast, type BroadcastHost } from "../driver/broadcast.ts";
import { writeDump } from "./cluster_dump.ts";
import { WorkerProfiling } from "./worker_profiling.ts";
import { runtimeOfPeer } from "../python/peer_adapter.ts";
import { WorkerPluginRegistry } from "../streams/worker_plugin_registry.ts";
import { type RestartHost, restartWorkers } from "./restart.ts";
import type { ProgramId } from "../../protocol/messages/types/programs.ts";

/** What fan-out requests need from the scheduler. */
export interface FanOutHost extends BroadcastHost, RestartHost {
  /** Returns the scheduler's whole state, without the fields named in `exclude`. */
  describe(exclude: readonly string[], signal: AbortSignal): Promise<unknown>;
}

/** Serves fan-out requests. */
export class FanOutRequests {
  /** Sends requests to workers. */
  readonly broadcast: Broadcast;
  /** Plugins of workers and nannies. */
  readonly plugins: WorkerPluginRegistry;
  /** Handlers of requests, by operation. */
  readonly handlers: Handlers<Named<typeof FAN_OUT_REQUESTS>>;
  readonly #host: FanOutHost;
  readonly #measurements: WorkerProfiling;

  constructor(host: FanOutHost) {
    this.#host = host;
    const broadcast = this.broadcast = new Broadcast(host);
    this.plugins = new WorkerPluginRegistry(broadcast, host.driver);
    const measurements = this.#measurements = new WorkerProfiling({ ...host, broadcast });
    this.handlers = {
      profile_tasks: (request, _comm, signal) => profileTasks(host, request, signal),
      broadcast: ({ msg, workers, hosts, nanny, on_error: onError }, comm, signal) => {
        const recipients = broadcast.recipients(msg.op, workers, hosts, nanny, runtimeOfPeer(comm));
        // The function of `Client.run` belongs to a program, as a task does.
        const program = msg.op === "run" ? msg["program"] : undefined;
        const ticket = isString(program) && { program: host.state.ticketOf(program as ProgramId) };
        return broadcast.askAll({ ...msg, ...ticket }, recipients, onError, signal);
      },
      proxy: async ({ msg, worker }, _comm, signal) => {
        const answers = await broadcast.askAll(
          msg,
          broadcast.recipients(msg.op, [worker], null, false),
          "raise",
          signal,
        );
        return answers[worker];
      },
      list_files: ({ workers, ...request }, { peerInfo }, signal) => {
        const { read = [] } = peerInfo.javascript?.sandbox ?? { read: true };
        const asked = new Set(workers);
        const recipients = broadcast.ofRuntime("deno", false).filter(({ worker }) => asked.has(worker));
        return broadcast.askAll(
          { ...request, ...read !== true && { readable: read } },
          recipients,
          "ignore",
          signal,
        );
      },
      versions: ({ packages }, comm, signal) =>
        runtimeOfPeer(comm) === "deno" ? ownVersions() : this.#versions(packages, signal),
      worker_logs: ({ n, workers, nanny }, _comm, signal) => this.#logs(n, workers, nanny, signal),
      logs: ({ n }) => recentLines("distributed.scheduler", n),
      get_logs: ({ n }) => recentLines("distributed.scheduler", n),
      get_cluster_state: ({ exclude }, _comm, signal) => this.#dump(exclude, signal),
      dump_cluster_state_to_url: async ({ url, exclude, format }, _comm, signal) => {
        await writeDump(url, format, () => this.#dump(exclude, signal));
        return null;
      },
      restart_workers: (request, _comm, signal) => restartWorkers(request, signal, host),
      ...measurements.handlers,
      ...this.plugins.handlers,
    };
  }

  /**
   * Returns the call stacks of running tasks, by worker and key. If `keys` is null, all tasks are included.
   */
  callStacks(keys: readonly Key[] | null, signal: AbortSignal): Promise<ByWorker> {
    return this.#measurements.callStack(keys, signal);
  }

  /** Returns the latest lines of a worker's log; undefined if there is no such worker. */
  async workerLog(worker: Address, most: number, signal: AbortSignal): Promise<unknown> {
    if (!this.#host.state.workers.has(worker)) return undefined;
    return (await this.#logs(most, [worker], false, signal))[worker];
  }

  #logs(
    n: number | null,
    workers: readonly string[] | null,
    isOfNanny: boolean,
    signal: AbortSignal,
  ): Promise<ByWorker> {
    const recipients = this.broadcast.recipients("get_logs", workers, null, isOfNanny);
    return this.broadcast.askAll({ op: "get_logs", n }, recipients, "raise", signal);
  }

  /**
   * Returns the package versions that the scheduler reports to Python clients. This scheduler has no Python
   * packages, and delegates the work that needs them to Python workers. It therefore reports the versions of
   * one of those workers.
   *
   * @param packages Packages to report in addition to the default ones.
   */
  async #versions(packages: readonly string[], signal: AbortSignal): Promise<unknown> {
    const [known] = this.#host.state.workers.versionsOf("python");
    const first = this.broadcast.python(false).slice(0, 1);
    const replies = packages.length === 0
      ? {}
      : await this.broadcast.askAll({ op: "versions", packages }, first, "ignore", signal);
    return Object.values(replies)[0] ?? known ?? { host: {}, packages: {} };
  }

  /** Returns the state of the scheduler and its workers, for debugging. */
  async #dump(exclude: readonly string[], signal: AbortSignal): Promise<unknown> {
    const all = this.broadcast.python(false); // Deno workers lack these operations
    const [workers, versions] = await Promise.all([
      this.broadcast.askAll({ op: "dump_state", exclude }, all, "return", signal),
      this.broadcast.askAll({ op: "versions" }, all, "ignore", signal),
    ]);
    const scheduler = await this.#host.describe(exclude, signal);
    return {
      scheduler,
      workers,
      versions: { scheduler: await this.#versions([], signal), workers: versions },
    };
  }
}
