/** The waits of `close` for actor calls that nobody awaits, and for work that tasks left pending. */

import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { PENDING_WORK_MS, type PendingWork } from "../../protocol/messages/types/pending_work.ts";
import { type ClosingWork, waitWhileClosing } from "./close_wait.ts";
import type { Session } from "./session.ts";

/** Milliseconds between two checks of the pending work. */
const POLL_MS = 10;
/** Milliseconds for which the scheduler's last reports are awaited. */
const REPORTS_MS = 1000;
/** Maximum number of calls that a warning lists. */
const NAMED_MAX = 3;

/** The scheduler knows no reasons why such work has not ended. */
const NO_SURVEY: Pick<ClosingWork, "survey" | "canGrow"> = {
  survey: () => Promise.resolve(null),
  canGrow: () => true,
};

/** Waits until the client's unawaited actor calls have ended, or `cancel` is aborted. */
export async function finishActorCalls(session: Session, cancel: AbortSignal): Promise<void> {
  const { actorCalls, scheduler } = session;
  if (!actorCalls.isUsed) return;
  const calls = actorCalls.pending();
  if (calls.length > 0) {
    await waitWhileClosing({
      ...NO_SURVEY,
      clock: session.platform.clock,
      describe: (count) => `${count} actor ${count === 1 ? "call" : "calls"} that the program did not await`,
      ended: (signal) => orAborted(actorCalls.ended(calls), signal),
      known: () => {
        const left = actorCalls.pending();
        const names = left.slice(0, NAMED_MAX).map(({ method, actor }) => `"${method}" of actor "${actor}"`);
        return { count: left.length, names };
      },
    }, cancel);
  }
  // A reply comes straight from the worker, so it overtakes the report of the call's pending work.
  if (scheduler.isPython || session.status !== "running") return;
  await scheduler.caughtUp({ signal: cancel, timeout: REPORTS_MS }).catch(() => {});
}

/**
 * Waits for pending work for `PENDING_WORK_MS`, or until `cancel` is aborted. An answer that is due then gets
 * the rest of its own time. If one is still due after that, further writes have followed.
 *
 * @param work What is pending now.
 * @param look Returns what is pending by then.
 * @returns An error message, if a write is still pending, or a connection still exchanges data.
 */
export async function finishPendingWork(
  clock: Clock,
  work: PendingWork | null,
  look: (signal: AbortSignal) => PendingWork | null | Promise<PendingWork | null>,
  cancel: AbortSignal,
): Promise<string | undefined> {
  if (work === null) return undefined;
  const end = clock.now() + PENDING_WORK_MS;
  await waitWhileClosing({
    ...NO_SURVEY,
    clock,
    describe: () => "work that tasks did not await",
    ended: async (signal) => {
      while (work !== null && clock.now() < end + (work.kind === "answer" ? PENDING_WORK_MS : 0)) {
        await clock.sleep(POLL_MS, signal);
        work = await look(signal);
      }
    },
    known: () => ({ count: 1, names: work === null ? [] : [work.description] }),
  }, cancel);
  if (cancel.aborted || work === null || !/^(?:write|answer)$/.test(work.kind)) return undefined;
  const text = lostWriteText(
    `${work.description} had not finished after closing had waited ${PENDING_WORK_MS / 1000} s`,
  );
  return work.kind === "answer"
    ? `${text}. If the connection only exchanges heartbeats, close it there`
    : text;
}

/** Returns an error message for pending work that has failed, or a write that was cut off. */
export function lostWriteText(lost: string): string {
  return `Work that nobody awaited is lost: ${lost}\nAwait it in the function that starts it`;
}
