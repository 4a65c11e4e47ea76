/** Starts the worker of a process that a cluster has started on another machine. */

import { announceConfig } from "../runtime/config/load.ts";
import { RETIRE_TIMEOUT_MS } from "../worker/driver/options.ts";
import { mayHaveNanny } from "../worker/nanny/permission_check.ts";
import { startNanny } from "../worker/nanny/nanny.ts";
import { Worker } from "../worker/worker.ts";
import { configOf, type RemoteRoleSpec, type RemoteTask } from "./remote_messages.ts";
import { quietConfig } from "./silence_logs.ts";
import type { ClusterRole } from "./spec.ts";

/** A worker, with or without a nanny. */
export interface RemoteWorker extends ClusterRole {
  /** Spends up to 10 s moving its results to other workers, then closes. */
  closeGracefully(): Promise<void>;
}

/** What the process adds to the cluster's instructions. */
export interface RemoteWorkerStart {
  /** Aborts start-up. */
  readonly signal?: AbortSignal;
  /** Called with the new address whenever a nanny has restarted the worker. */
  readonly onWorker?: (address: string) => void;
  /** A token to join with, if the instructions have no certificates. */
  readonly join?: string;
  /** Deno flags for the worker's process, if it has a nanny. */
  readonly denoFlags?: readonly string[];
}

/** Starts a worker: with `--allow-run` in a process of its own under a nanny, else in this process. */
export async function startRemoteWorker(
  task: RemoteTask,
  role: Extract<RemoteRoleSpec, { role: "worker" }>,
  { signal, onWorker, join, denoFlags = [] }: RemoteWorkerStart,
): Promise<RemoteWorker> {
  const config = configOf(task);
  const options = { ...role.options, security: task.security, ...signal && { signal }, ...join && { join } };
  if (!await mayHaveNanny()) {
    const worker = await Worker.start(role.scheduler, { ...options, config });
    return {
      address: worker.address,
      finished: worker.finished,
      close: () => worker.close(),
      closeGracefully: () => Worker.closeGracefully([worker], { timeout: RETIRE_TIMEOUT_MS }),
    };
  }
  announceConfig(config, "worker");
  const quiet = quietConfig(config, task.silenceLogs);
  const nanny = await startNanny(role.scheduler, { ...options, denoFlags, config: quiet });
  if (onWorker !== undefined) nanny.onWorker = onWorker;
  return {
    address: nanny.workerAddress ?? "",
    finished: nanny.finished,
    close: () => nanny.close(),
    // Imported late, because `startNanny` loads this module while the worker's process starts.
    closeGracefully: async () =>
      (await import("../worker/nanny/nanny_shell.ts")).NannyShell.closeGracefully([nanny]),
  };
}
