/**
 * The wait of `close` for unfinished tasks. It says what it waits for, and gives up if the tasks can never
 * run, or on Ctrl-C.
 */

import { isMainThread } from "node:worker_threads";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { DistributedError, TimeoutError } from "../../internal/errors.ts";
import type { UnfinishedTasks } from "../../protocol/messages/requests/closing.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { findTaskServices } from "../../runtime/task_client_interface.ts";
import { onInterrupt } from "../exit/interrupt.ts";

const logger = getLogger("distributed.client");

/** Milliseconds between two checks of the tasks, and the limit for the scheduler's answer. */
const CHECK_MS = 1000;
/** Milliseconds between two warnings. */
const WARNING_MS = 60_000;

/** Tasks that `close` waits for. */
export interface ClosingWork {
  readonly clock: Clock;
  /** Returns the words for `count` of them, such as "3 tasks of fireAndForget". */
  readonly describe: (count: number) => string;
  /** Resolves when all tasks have ended. */
  ended(signal: AbortSignal): Promise<void>;
  /** Asks the scheduler about the tasks. Resolves to null if it can't tell. */
  survey(signal: AbortSignal): Promise<UnfinishedTasks | null>;
  /** Describes the tasks without the scheduler's help. */
  known(): Pick<UnfinishedTasks, "count"> & { readonly names: readonly string[] };
  /** Whether more workers than those with these names may come. */
  canGrow(workers: readonly string[]): boolean;
}

/** Ctrl-C has ended the wait of `close`. The remaining steps of closing must not wait either. */
export class ClosingInterrupted extends DistributedError {
  constructor({ describe, known }: ClosingWork) {
    super("UNAWAITED_TASK", `Ctrl-C interrupted closing, which cancelled ${describe(known().count)}`);
  }
}

/**
 * Waits until the tasks have ended, or `cancel` is aborted.
 *
 * @throws {DistributedError} With code `"UNAWAITED_TASK"`, if only tasks are left that no worker may run, and
 * the cluster can't grow.
 * @throws {ClosingInterrupted} On Ctrl-C. Ending the process instead would lose the exception with which the
 * program may be leaving an `await using` block. The next Ctrl-C has its usual effect.
 */
export async function waitWhileClosing(work: ClosingWork, cancel: AbortSignal): Promise<void> {
  const over = new AbortController();
  const signal = AbortSignal.any([cancel, over.signal]);
  const interruption = Promise.withResolvers<never>();
  const interrupt = () => interruption.reject(new ClosingInterrupted(work));
  // A simulated cluster does not wait in real time, and a task is not the program.
  const isInterruptible = work.clock === systemClock && isMainThread && findTaskServices() === undefined;
  using _listener = isInterruptible ? onInterrupt(interrupt) : undefined;
  try {
    await Promise.race([work.ended(signal), supervise(work, signal, isInterruptible), interruption.promise]);
  } catch (error) {
    if (!cancel.aborted) throw error;
  } finally {
    over.abort();
  }
}

async function supervise(work: ClosingWork, signal: AbortSignal, isInterruptible: boolean): Promise<never> {
  const { clock, describe } = work;
  for (let warnAt = -Infinity;;) {
    await clock.sleep(CHECK_MS, signal);
    using deadline = new Deadline({ signal, timeout: CHECK_MS }, () => new TimeoutError("No answer"), clock);
    // A scheduler that is busy or away only costs the warning its reasons.
    const found = await work.survey(deadline.signal ?? signal).catch(() => null);
    signal.throwIfAborted();
    if (
      found !== null && found.count > 0 && found.unrunnable === found.count && !work.canGrow(found.workers)
    ) {
      throw new DistributedError(
        "UNAWAITED_TASK",
        `Closing cancelled ${describe(found.count)}, which no worker of this cluster may run: ` +
          `${reasonsOf(found)}. Start a suitable worker before closing, or use close({ cancel: true })`,
      );
    }
    if (clock.now() < warnAt) continue;
    warnAt = clock.now() + WARNING_MS;
    const { count, names } = work.known();
    const named = found?.examples.length ? reasonsOf(found) : names.join(", ");
    logger.warning(
      `Closing waits for ${describe(count)}: ${named || "the scheduler does not answer"}. ` +
        "An exception of the program may be pending, and appears only after this wait" +
        `${isInterruptible ? "; Ctrl-C ends the wait and shows it" : ""}. ` +
        "To cancel such tasks instead, use close({ cancel: true })",
    );
  }
}

function reasonsOf({ examples }: UnfinishedTasks): string {
  return examples.map(({ key, reason }) => `"${keyText(key)}" (${reason})`).join(", ");
}

/** Returns a number of tasks in words. */
export function tasks(count: number): string {
  return count === 1 ? "1 task" : `${count} tasks`;
}
