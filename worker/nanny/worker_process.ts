/**
 * Entry point of a worker process under a nanny, spawned by `launch.ts`. Its command-line arguments only
 * label it in process listings such as `ps`.
 */

import { workingDirectory } from "../../internal/absolute_path.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { announceConfig, configBy } from "../../runtime/config/load.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { DistributedError, messageOf, TimeoutError } from "../../internal/errors.ts";
import { hasTransientCause } from "../../internal/system_errors.ts";
import { adoptPipes } from "../../internal/user_files.ts";
import { containPluginError } from "../../runtime/plugins/background_errors.ts";
import { Parent } from "../../runtime/processes/parent.ts";
import { seedTls } from "../../security/live/tls_warm_up.ts";
import { SecurityError } from "../../security/material/errors.ts";
import { startThreadsAhead } from "../executor/threads/launch.ts";
import { RETIRE_TIMEOUT_MS } from "../driver/options.ts";
import { ReconnectingWorker } from "../reconnecting_worker.ts";
import { mayStartThreads } from "./options.ts";
import { ExitCode } from "./state/supervisor.ts";
import { announceOwnProcess } from "../registration/exit_on_stuck_threads.ts";
import type { JoinedCredentials } from "../join/joined_credentials.ts";
import {
  type FromWorker,
  type Preparation,
  type ToWorker,
  trustFromJson,
  trustToJson,
  type WorkerStartMessage,
} from "./ipc_messages.ts";

const logger = getLogger("distributed.worker");

/** Milliseconds between heartbeats to the nanny. */
const ALIVE_MS = 500;
/** Default time, in ms, within which a replacement worker must reach the scheduler. */
const REPLACEMENT_MS = 30_000;

/** Whether this process received a SIGTERM, which the nanny never sends. */
let wasSignalled = false;

/** Makes relative paths, such as those of preloads, mean what they did for the nanny's first worker. */
function enter(directory: string | undefined): void {
  if (directory === undefined || directory === workingDirectory()) return;
  try {
    Deno.chdir(directory);
  } catch (error) {
    logger.warning(
      `The worker runs in "${workingDirectory()}" instead of "${directory}": ${messageOf(error)}`,
    );
  }
}

/** Runs a worker until it closes, and returns the exit code. `ahead` holds the pre-started threads. */
async function run(parent: Parent, given: WorkerStartMessage, ahead: AsyncDisposable): Promise<number> {
  const send = (message: FromWorker) => parent.send(message);
  const { scheduler, options, config: recipe, pipes = {}, nanny, identity, trust, ...task } = given;
  adoptPipes(pipes);
  enter(task.directory);
  const end = new AbortController();
  let worker: ReconnectingWorker;
  try {
    const config = configBy(recipe);
    announceConfig(config, "worker");
    announceOwnProcess();
    // Stop the pre-started threads if this process's configuration rules them out. It can differ from the
    // nanny's, because this process has its own environment and rereads the configuration files.
    if (!mayStartThreads(options, config)) await ahead[Symbol.asyncDispose]();
    const deathTimeout = options.deathTimeout ?? (task.isReplacement ? REPLACEMENT_MS : undefined);
    const joined = identity &&
      await (await import("../join/joined_credentials.ts")).JoinedCredentials.load(identity, {
        ...options,
        config,
      });
    const starting = ReconnectingWorker.start(
      scheduler,
      { ...options, ...deathTimeout !== undefined && { deathTimeout }, config, signal: end.signal },
      {
        nanny,
        relayedNanny: task.relayedNanny,
        wasRelayed: task.wasRelayed,
        replaceProcess: () => send({ op: "restart" }),
        onRegistered: (address) => send({ op: "registered", address }),
        onTrust: (trust) => send({ op: "trust", trust: trustToJson(trust) }),
        rejoinTimeout: options.deathTimeout,
      },
      { joined, trust: trust && trustFromJson(trust) },
    );
    void handleCommands(parent, starting, end, task.followsSignalled, joined);
    worker = await starting;
  } catch (error) {
    if (end.signal.aborted) return 0;
    const isFileError = error instanceof ConfigError || error instanceof SecurityError;
    if (task.isReplacement && isFileError && hasTransientCause(error)) {
      logger.error(error.message);
      return ExitCode.crashed; // the next process may be able to read the file
    }
    send({ op: "failed", message: messageOf(error) });
    return task.isReplacement && error instanceof TimeoutError ? ExitCode.schedulerLost : ExitCode.refused;
  }
  const sendUp = () => {
    const { name, memoryLimit, schedulerAddress } = worker.shell;
    send({ op: "up", name, memoryLimit: memoryLimit ?? 0, scheduler: schedulerAddress });
  };
  sendUp();
  worker.onReconnect = sendUp;
  await ahead[Symbol.asyncDispose](); // stops pre-started threads that were not used
  try {
    await worker.finished;
  } catch (error) {
    if (!(error instanceof DistributedError && error.code === "SCHEDULER_LOST")) return ExitCode.crashed;
    send({ op: "failed", message: error.message });
    return ExitCode.schedulerLost;
  }
  if (!wasSignalled && !(worker.isTimeOver && task.restartsAfterLifetime)) send({ op: "leaving" });
  return 0;
}

/**
 * Handles the nanny's commands and OS signals, and exits the process if the nanny is gone.
 *
 * @param blamesTasks Whether a SIGTERM counts as a worker death against the running tasks. Usually it comes
 * from a service manager, but if successive workers each receive one, a task may be sending it.
 */
async function handleCommands(
  parent: Parent,
  starting: Promise<ReconnectingWorker>,
  end: AbortController,
  blamesTasks: boolean,
  joined: JoinedCredentials | undefined,
): Promise<void> {
  const close = async (isGraceful: boolean) => {
    end.abort();
    const worker = await starting.catch(() => undefined); // `run` reports the error
    if (worker === undefined) return;
    if (isGraceful) {
      await ReconnectingWorker.closeGracefully([worker], { timeout: RETIRE_TIMEOUT_MS, blamesTasks });
    } else await worker.close();
  };
  // A terminal sends SIGINT to the whole process group. Ignore it: the nanny gets it too, and decides.
  Deno.addSignalListener("SIGINT", () => {});
  if (Deno.build.os !== "windows") {
    Deno.addSignalListener("SIGHUP", () => {}); // SIGHUP is also left to the nanny
    Deno.addSignalListener("SIGTERM", () => {
      logger.info("Received signal SIGTERM");
      wasSignalled = true;
      parent.send({ op: "signalled" } satisfies FromWorker);
      void close(true);
    });
  }
  for (;;) {
    const message = await parent.next() as ToWorker | undefined;
    if (message === undefined) {
      logger.error("Exiting: the nanny is gone");
      Deno.exit(ExitCode.crashed);
    }
    if (message.op === "close") void close(false);
    else if (message.op === "renewed") joined?.renew(message.identity);
    else {
      const worker = await starting.catch(() => undefined);
      await worker?.reloadSecurity(message.security).catch(() => {}); // failures are logged
    }
  }
}

/** Exits on an uncaught error, unless it is a plugin's, so that the nanny restarts the worker. */
function onCrash(event: Event, error: unknown): void {
  if (containPluginError(event, error)) return;
  event.preventDefault();
  logger.error(`Worker failed: ${error instanceof Error ? error.stack ?? error.message : String(error)}`);
  Deno.exit(ExitCode.crashed);
}

if (import.meta.main) {
  globalThis.addEventListener("error", (event) => onCrash(event, event.error));
  globalThis.addEventListener("unhandledrejection", (event) => onCrash(event, event.reason));
  const parent = await Parent.connect();
  const { speaksTls, nthreads, threadHeap } = parent.task as Preparation;
  if (speaksTls) void seedTls(); // needs no cancelling: this process always exits explicitly
  const ahead = startThreadsAhead(nthreads, threadHeap);
  const task = await parent.next() as WorkerStartMessage | undefined;
  if (task === undefined) Deno.exit(0); // the nanny exited before it needed a worker
  const sendHeartbeat = () =>
    parent.mention({ op: "alive", memory: Deno.memoryUsage().rss } satisfies FromWorker);
  sendHeartbeat();
  systemClock.every(ALIVE_MS, sendHeartbeat);
  const code = await run(parent, task, ahead);
  // Exit explicitly: a task's thread stuck in an endless loop would keep the process alive.
  Deno.exit(code);
}
