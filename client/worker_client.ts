/** Clients inside of tasks (`worker_client` in distributed/worker_client.py). */

import { type Platform, systemPlatform } from "../comm/core/injected_dependencies.ts";
import type { Config } from "../runtime/config/config.ts";
import { taskClientConfig } from "../runtime/config/task_client_settings.ts";
import { backgroundClock } from "../internal/async/clock.ts";
import { DistributedError } from "../internal/errors.ts";
import { BOOLEAN } from "../internal/options/validators.ts";
import { checkOptions, type Validators } from "../runtime/options/options.ts";
import { findTaskServices } from "../runtime/task_client_interface.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import { taskClientName } from "../protocol/messages/types/programs.ts";
import { type Client, clientOf } from "./client.ts";
import { SharedWorkerNetwork } from "./connection/worker_network.ts";
import { SchedulerClosed } from "./futures/errors.ts";
import { finishUnawaited } from "./session/finish_unawaited.ts";
import { Session } from "./session/session.ts";

/** The error message of a task's client after the task was stopped. */
export const STOPPED = "This client is closed, because its task was stopped";

/** The error message of a task's client after the task has finished. */
const ENDED = "This client was closed at the end of the task, call or actor that opened it. " +
  "An actor keeps only a client that it opens while it is being constructed";

/**
 * Options of {@linkcode workerClient}. `timeout` and `signal` limit the wait for the connection to the
 * scheduler. There is no default timeout, because other tasks in the same thread may delay the connection for
 * any length of time.
 */
export interface WorkerClientOptions extends WaitOptions {
  /**
   * Whether the task secedes: it gives up its thread slot, so that other tasks can start. Default: true. With
   * false, as with Dask's `get_client`, no more tasks run than there are threads. That suits tasks which only
   * call actors; a task that waits for other tasks may then deadlock.
   */
  readonly secede?: boolean | undefined;
}

const OPTIONS: Validators<WorkerClientOptions> = { ...WAIT_OPTIONS, secede: BOOLEAN };

/** The platform and configuration that all task clients in this thread share, including their connections. */
let shared: { readonly platform: Platform; readonly config: Config } | undefined;

/**
 * Returns a client for the calling task, so that tasks can submit tasks. While the task waits for them, its
 * thread by default runs other tasks, so a cluster with one thread is enough. Source:
 * https://distributed.dask.org/en/stable/task-launch.html
 *
 * Functions that are sent to workers can call it like a global. The client connects through the worker, with
 * the worker's certificate and configuration. It is closed when the task ends, at the latest; the task first
 * waits for the subtasks that it did not wait for, as in {@linkcode Client.close}. A client that is opened
 * while an actor is being constructed lasts as long as the actor.
 *
 * ```ts
 * import { Client, workerClient } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const total = client.submit(async (count: number) => {
 *   await using inner = await workerClient();
 *   const squares = inner.map((x: number) => x * x, Array.from({ length: count }, (_, i) => i));
 *   return (await inner.gather(squares)).reduce((a, b) => a + b);
 * }, 5);
 * console.log(await total.result()); // 30
 * ```
 *
 * @throws {DistributedError} With code `"NO_TASK"`, if it is called outside a task, or `"TOO_MANY_WAITING"`,
 * if 4,095 tasks of its thread have seceded already.
 */
export async function workerClient(options: WorkerClientOptions = {}): Promise<Client> {
  checkOptions("workerClient", options, OPTIONS);
  const { secede: secedes = true, ...wait } = options;
  const place = findTaskServices();
  if (place === undefined) {
    throw new DistributedError(
      "NO_TASK",
      "workerClient only works inside a task on a worker, not in a replay: elsewhere, call Client.connect",
    );
  }
  if (place.client !== undefined) return await place.client(wait, secedes) as Client;
  const { stopped, ended, spare, secede, beforeEnd } = place.noteClient();
  const { platform, config } = shared ??= {
    // The timers of a client are no pending work of its task or actor.
    platform: { ...systemPlatform, clock: backgroundClock, network: new SharedWorkerNetwork(place) },
    config: taskClientConfig(place.clientSettings),
  };
  const over = new AbortController();
  void Promise.race([stopped, ended]).then(() =>
    over.abort(new SchedulerClosed(place.scheduler as Address, STOPPED))
  );
  const task = place.task()?.key as Key | undefined;
  const program = place.program?.();
  const session = await Session.open(place.scheduler, {
    ...wait,
    timeout: options.timeout ?? Infinity,
    signal: options.signal === undefined ? over.signal : AbortSignal.any([over.signal, options.signal]),
    config,
    ...program !== undefined && { name: taskClientName(program), programTicket: program },
    task,
    hasHeartbeatThread: false,
    // This applies only with a journal. The worker limits the wait: it stops its tasks when it gives up.
    reconnect: task === undefined ? 0 : Infinity,
  }, platform).finally(() => over.signal.aborted && spare());
  const client = clientOf(session);
  // When the task is stopped, make its client fail. The task can then end by itself, and the worker does not
  // have to kill its thread, in which many other tasks may be waiting. The task keeps its locks until it has
  // ended. `spare` turns off the task's cancellation checks, so that it can clean up. It is called as soon as
  // the task receives an error: now if the task is waiting, and otherwise at its next call of the client.
  void stopped.then(() => {
    if (session.lifecycle.activity.isAwaited) spare();
    session.halt(STOPPED);
    session.lifecycle.activity.onRefused = spare;
  });
  beforeEnd?.(() => finishUnawaited(session));
  void ended.then(() => closeAfterTask(client, session, beforeEnd === undefined));
  // Secede only after the client has connected. Seceding earlier would let all sibling tasks start before
  // this task has submitted any subtask, although subtasks should run first.
  try {
    if (secedes) secede();
  } catch (error) {
    await client.close({ cancel: true });
    throw error;
  }
  return client;
}

/**
 * Closes the client of a task or actor that has ended. Later calls fail with a message that explains this. An
 * actor's thread can't wait for its unawaited tasks, so the scheduler takes them over.
 */
export function closeAfterTask(client: Client, session: Session, isActor: boolean): Promise<void> {
  if (session.status !== "closed") {
    session.lifecycle.activity.refusal = ENDED;
    const pending = isActor ? session.tasks.unawaited.pending() : [];
    if (pending.length > 0) session.tasks.runToEnd(pending);
  }
  return client.close({ cancel: true });
}
