/**
 * The process of a worker that has a nanny: `launch.ts` starts it. Its arguments are only there for those who
 * list the processes of a machine.
 *
 * @module
 */

import { ConfigError } from "../../runtime/config/errors.ts";
import { announceConfig, configBy } from "../../runtime/config/load.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { DistributedError, messageOf, TimeoutError } from "../../internal/errors.ts";
import { mayPass } from "../../internal/runtime.ts";
import { Parent } from "../../runtime/processes/parent.ts";
import { seedTls } from "../../security/live/seeding.ts";
import { SecurityError } from "../../security/material/errors.ts";
import { startThreadsAhead } from "../executor/threads/launch.ts";
import { MOVING_MS } from "../driver/options.ts";
import { RejoiningWorker } from "../rejoining.ts";
import { mayStartThreads } from "./options.ts";
import { ExitCode } from "./state/supervisor.ts";
import { announceOwnProcess } from "../registration/lost_threads.ts";
import type { FromWorker, Preparation, ToWorker, WorkerTask } from "./worker_task.ts";

const logger = getLogger("distributed.worker");

/** Milliseconds between two signs of life. */
const ALIVE_MS = 500;
/** Milliseconds in which a worker that replaces another one must find their scheduler. */
const REPLACEMENT_MS = 30_000;

/** Whether somebody else than the nanny told this process to end. */
let wasSignalled = false;

/** Runs a worker until it ends. Returns the exit code. `ahead` has the threads that wait for it. */
async function run(parent: Parent, given: WorkerTask, ahead: AsyncDisposable): Promise<number> {
  const tell = (message: FromWorker) => parent.send(message);
  const { scheduler, options, config: recipe, nanny, ...task } = given;
  const end = new AbortController();
  let worker: RejoiningWorker;
  try {
    const config = configBy(recipe);
    announceConfig(config, "worker");
    announceOwnProcess();
    // Its settings can differ from the nanny's: it has variables of its own, and reads the files again.
    if (!mayStartThreads(options, config)) await ahead[Symbol.asyncDispose]();
    const deathTimeout = options.deathTimeout ?? (task.isReplacement ? REPLACEMENT_MS : undefined);
    const starting = RejoiningWorker.start(scheduler, {
      ...options,
      ...deathTimeout !== undefined && { deathTimeout },
      config,
      signal: end.signal,
    }, { nanny });
    void obey(parent, starting, end, task.followsSignalled);
    worker = await starting;
  } catch (error) {
    if (end.signal.aborted) return 0;
    const isOfFiles = error instanceof ConfigError || error instanceof SecurityError;
    if (task.isReplacement && isOfFiles && mayPass(error)) {
      logger.error(error.message);
      return ExitCode.crashed; // the next one may be able to read the file
    }
    tell({ op: "failed", message: messageOf(error) });
    return task.isReplacement && error instanceof TimeoutError ? ExitCode.schedulerLost : ExitCode.refused;
  }
  const tellUp = () => {
    const { address, name, memoryLimit, schedulerAddress } = worker.shell;
    tell({ op: "up", address, name, memoryLimit: memoryLimit ?? 0, scheduler: schedulerAddress });
  };
  tellUp();
  worker.onRejoin = tellUp;
  await ahead[Symbol.asyncDispose](); // those that did not fit its settings
  try {
    await worker.finished;
  } catch (error) {
    return error instanceof DistributedError && error.code === "SCHEDULER_LOST"
      ? ExitCode.schedulerLost
      : ExitCode.crashed;
  }
  if (!wasSignalled && !(worker.isTimeOver && task.restartsAfterLifetime)) tell({ op: "leaving" });
  return 0;
}

/**
 * Does what the nanny says, and ends the process when the nanny has ended.
 *
 * @param blamesTasks Whether a signal counts as a death for the tasks that run. Supervisors send one to all
 * processes of a service. But where one worker after the other gets one, a task may send them.
 */
async function obey(
  parent: Parent,
  starting: Promise<RejoiningWorker>,
  end: AbortController,
  blamesTasks: boolean,
): Promise<void> {
  const close = async (isGraceful: boolean) => {
    end.abort();
    const worker = await starting.catch(() => undefined); // `run` handles it
    if (worker === undefined) return;
    if (isGraceful) await RejoiningWorker.closeGracefully([worker], { timeout: MOVING_MS, blamesTasks });
    else await worker.close();
  };
  // A terminal sends this to all processes: the nanny gets it, too, and says what to do.
  Deno.addSignalListener("SIGINT", () => {});
  if (Deno.build.os !== "windows") {
    Deno.addSignalListener("SIGHUP", () => {}); // likewise, at a logout or for new certificates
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
      logger.error("Ending: the nanny is gone");
      Deno.exit(ExitCode.crashed);
    }
    if (message.op === "close") void close(false);
    else {
      const worker = await starting.catch(() => undefined);
      await worker?.reloadSecurity(message.security).catch(() => {}); // it logs failures
    }
  }
}

/** Errors that were not caught: another worker may fare better. */
function onCrash(event: Event, error: unknown): void {
  event.preventDefault();
  logger.error(`Worker failed: ${error instanceof Error ? error.stack ?? error.message : String(error)}`);
  Deno.exit(ExitCode.crashed);
}

if (import.meta.main) {
  globalThis.addEventListener("error", (event) => onCrash(event, event.error));
  globalThis.addEventListener("unhandledrejection", (event) => onCrash(event, event.reason));
  const parent = await Parent.meet();
  const { speaksTls, nthreads, threadHeap } = parent.task as Preparation;
  if (speaksTls) void seedTls(); // the exit of this process ends it
  const ahead = startThreadsAhead(nthreads, threadHeap);
  const task = await parent.next() as WorkerTask | undefined;
  if (task === undefined) Deno.exit(0); // the nanny has ended before it needed a worker
  const live = () => parent.mention({ op: "alive", memory: Deno.memoryUsage().rss } satisfies FromWorker);
  live();
  systemClock.every(ALIVE_MS, live);
  const code = await run(parent, task, ahead);
  // A thread in an endless loop of a task would keep the process alive.
  Deno.exit(code);
}
