/** Lets the unawaited tasks of a closing client run to their end, and reports their failures. */

import { inParts } from "../../comm/rpc/split_requests.ts";
import { StringSet } from "../../internal/collections/string_map.ts";
import { DistributedError } from "../../internal/errors.ts";
import { findTaskServices } from "../../runtime/task_client_interface.ts";
import type { UnfinishedTasks } from "../../protocol/messages/requests/closing.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { KeyState } from "../state/key_state.ts";
import { tasks, waitWhileClosing } from "./close_wait.ts";
import type { Session } from "./session.ts";

/** Maximum number of keys in one `unfinished_tasks` request. */
const SURVEYED_MAX = 1000;
/** Maximum number of keys that a warning lists if the scheduler gives no reasons. */
const NAMED_MAX = 3;

/**
 * Waits until the client has no pending unawaited task, or `cancel` is aborted. The client stays usable
 * meanwhile, because callbacks of the tasks may submit more.
 *
 * @throws {DistributedError} With code `"UNAWAITED_TASK"`, if such a task failed, was cancelled by anything
 * but the program, or can never run. Each failure is reported once.
 */
export async function finishUnawaited(
  session: Session,
  cancel: AbortSignal = new AbortController().signal,
): Promise<void> {
  const { unawaited } = session.tasks;
  try {
    if (!cancel.aborted) await waitForPending(session, cancel);
    const failures = cancel.aborted ? [] : unawaited.failures();
    if (failures[0] !== undefined) throw failureError(session.tasks.errorOf(failures[0]), failures.length);
  } finally {
    unawaited.clear();
  }
}

async function waitForPending(session: Session, cancel: AbortSignal): Promise<void> {
  let states = session.tasks.unawaited.pending();
  if (states.length === 0) return;
  const pending = () => states.filter(({ ended }) => !ended);
  const ended = async (signal: AbortSignal) => {
    await leaveShared(session, signal);
    while ((states = session.tasks.unawaited.pending()).length > 0) {
      findTaskServices()?.secede(); // the tasks may need the calling task's slot
      await session.tasks.untilEnded(states, { signal });
    }
  };
  await waitWhileClosing({
    clock: session.platform.clock,
    kind: "that the program did not wait for",
    ended,
    survey: (signal) => survey(session, pending(), signal),
    known: () => {
      const left = pending();
      return { count: left.length, keys: left.slice(0, NAMED_MAX).map(({ key }) => keyText(key)) };
    },
    canGrow: (workers) => session.canGrow(workers),
  }, cancel);
}

/** Stops tracking the tasks that a dataset, queue or variable, or a client that read one, keeps alive. */
async function leaveShared(session: Session, signal: AbortSignal): Promise<void> {
  let kept = session.tasks.unawaited.shared();
  // Dask's scheduler can't tell: assume that all are kept.
  if (kept.length > 0 && !session.scheduler.isPython) {
    const ask = (keys: readonly Key[]) =>
      session.scheduler.ask(
        SCHEDULER_OPERATIONS.wanted_by_others,
        { keys, client: session.scheduler.clientId },
        { signal },
        "close",
      );
    // Without an answer, wait for all of them, which loses nothing.
    const replies = await inParts(kept.map(({ key }) => key), ask).catch(() => []);
    signal.throwIfAborted();
    const keys = new StringSet<Key>(replies.flat());
    kept = kept.filter(({ key }) => keys.has(key));
  }
  session.tasks.unawaited.markAwaited(kept);
}

/** Asks about the tasks in batches, until one batch has a task that can run. */
async function survey(
  session: Session,
  states: readonly KeyState[],
  signal: AbortSignal,
): Promise<UnfinishedTasks | null> {
  if (session.scheduler.isPython) return null;
  let found: UnfinishedTasks | null = null;
  for (let from = 0; from < states.length; from += SURVEYED_MAX) {
    const keys = states.slice(from, from + SURVEYED_MAX).map(({ key }) => key);
    found = await session.scheduler.ask(SCHEDULER_OPERATIONS.unfinished_tasks, { keys }, { signal }, "close");
    if (found?.unrunnable !== keys.length) return found && { ...found, unrunnable: 0 };
  }
  return found && { ...found, count: states.length, unrunnable: states.length };
}

function failureError(cause: Error, count: number): DistributedError {
  const which = count === 1 ? "failed:" : "failed. The first:";
  return new DistributedError(
    "UNAWAITED_TASK",
    `${tasks(count)} that the program did not wait for ${which} ${cause.name}: ${cause.message}\n` +
      "To handle such errors, wait for the Futures; to ignore them, release the Futures",
    { cause },
  );
}
