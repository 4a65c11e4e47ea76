/** Lets the unawaited tasks of a closing client run to their end, and reports the work that was lost. */

import { inParts } from "../../comm/rpc/split_requests.ts";
import { StringSet } from "../../internal/collections/string_map.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { findTaskServices } from "../../runtime/task_client_interface.ts";
import type { UnfinishedTasks } from "../../protocol/messages/requests/closing.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { KeyState } from "../state/key_state.ts";
import { tasks, waitWhileClosing } from "./close_wait.ts";
import { finishActorCalls, finishPendingWork, lostWriteText } from "./finish_pending_work.ts";
import type { Session } from "./session.ts";

/** Maximum number of keys in one `unfinished_tasks` request. */
const SURVEYED_MAX = 1000;
/** Maximum number of keys that a warning lists if the scheduler gives no reasons. */
const NAMED_MAX = 3;

/**
 * Makes the client refuse new tasks, and waits until its unawaited tasks and actor calls have ended, and then
 * the work that they left pending, or until `cancel` is aborted.
 *
 * @throws {DistributedError} With code `"UNAWAITED_TASK"`, if such a task can never run, or if work was lost
 * without the program knowing. Each loss is reported once.
 */
export async function finishUnawaited(
  session: Session,
  cancel: AbortSignal = new AbortController().signal,
): Promise<void> {
  session.lifecycle.refuseTasks();
  try {
    if (!cancel.aborted) await waitForPending(session, cancel);
    if (!cancel.aborted) await finishActorCalls(session, cancel);
    const unfinished = cancel.aborted ? undefined : await unfinishedWrite(session, cancel);
    if (!cancel.aborted && session.fireAndForget.isUsed) await session.fireAndForget.confirm(true);
    const losses = cancel.aborted
      ? []
      : [unreadFailures, refusedTasks, incompleteMap, failedActorCalls, lostWrite, () => unfinished]
        .flatMap((find) => find(session) ?? []);
    if (losses.length === 0) return;
    const cause = losses.find(({ cause }) => cause !== undefined)?.cause;
    throw new DistributedError(
      "UNAWAITED_TASK",
      losses.map(({ text }) => text).join("\n"),
      cause === undefined ? {} : { cause },
    );
  } finally {
    session.tasks.abandon();
    session.unreadMaps.clear();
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
    describe: (count) => `${tasks(count)} that the program did not wait for`,
    ended,
    survey: (signal) => survey(session, pending(), signal),
    known: () => {
      const left = pending();
      return { count: left.length, names: left.slice(0, NAMED_MAX).map(({ key }) => `"${keyText(key)}"`) };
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

/** One kind of lost work, for the error of `close`. */
interface Loss {
  readonly text: string;
  readonly cause: unknown;
}

function unreadFailures(session: Session): Loss | undefined {
  const { count, first } = session.tasks.failures.summary();
  if (count === 0) return undefined;
  const cause = first && session.tasks.errorOf(first);
  const which = count === 1 ? "its error" : "their errors";
  const example = cause === undefined
    ? ", which the log has"
    : `${count === 1 ? "" : ". The first"}: ${cause.name}: ${cause.message}`;
  const text = `${tasks(count)} failed, and the program never read ${which}${example}\n` +
    "To handle such errors, read them with result(), exception() or gather(); to ignore them, release the Futures";
  return { text, cause };
}

function refusedTasks(session: Session): Loss | undefined {
  const refused = session.fireAndForget.takeRefused();
  if (refused === undefined) return undefined;
  const cause = session.tasks.errorOf(refused.first);
  return { text: `${tasks(refused.count)} of fireAndForget will not run: ${cause.message}`, cause };
}

function incompleteMap({ unreadMaps: [map] }: Session): Loss | undefined {
  if (map === undefined) return undefined;
  const cause = map.whyIncomplete();
  const text = `A map over an async iterable did not submit all of its elements: ${messageOf(cause)}\n` +
    "Loop over its Futures, or gather them, before closing";
  return { text, cause };
}

function failedActorCalls({ actorCalls }: Session): Loss | undefined {
  const error = actorCalls.takeError();
  return error && { text: error.message, cause: error.cause };
}

function lostWrite({ pendingWork }: Session): Loss | undefined {
  const { lost } = pendingWork;
  pendingWork.lost = null;
  return lost === null ? undefined : { text: lostWriteText(lost), cause: undefined };
}

/** Waits for the work that the program's tasks have left pending. */
async function unfinishedWrite(session: Session, cancel: AbortSignal): Promise<Loss | undefined> {
  const look = () => session.status === "closed" ? null : session.pendingWork.pending;
  const text = await finishPendingWork(session.platform.clock, look(), look, cancel);
  return text === undefined ? undefined : { text, cause: undefined };
}
