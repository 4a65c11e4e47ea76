/** Connects a client in the program of a detached job to the cluster that runs it. */

import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { taskClientConfig } from "../../runtime/config/task_client_settings.ts";
import type { DetachedProgram } from "../../runtime/detached_program.ts";
import { WorkerNetwork } from "../connection/worker_network.ts";
import type { ClientOptions } from "../options/client_options.ts";
import { Session } from "./session.ts";

/**
 * Opens a session through the job's worker, with that worker's settings. The options that describe the
 * submitter's machine are ignored. There is no time limit by default, because the worker ends the program
 * when it gives up on the scheduler.
 */
export function openDetachedSession(
  program: DetachedProgram,
  { name, signal, timeout = Infinity, reconnect = Infinity }: ClientOptions,
): Promise<Session> {
  return Session.open(
    program.scheduler,
    {
      ...name !== undefined && { name },
      ...signal !== undefined && { signal },
      timeout,
      reconnect,
      config: taskClientConfig(program.clientSettings),
      directToWorkers: false,
      hasHeartbeatThread: false,
    },
    { ...systemPlatform, network: new WorkerNetwork(program) },
  );
}
