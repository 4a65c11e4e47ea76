/**
 * What clients are not told that may only look: what tasks print, and why they failed. Both can have
 * arguments and results in them.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { TaskRecord } from "../../protocol/messages/requests/diagnostics.ts";
import { includes } from "../../protocol/messages/types/grant.ts";
import { isOfTasks } from "../../protocol/messages/streams/scheduler_worker.ts";
import type { ProgressReport } from "../extensions/diagnostics/progress.ts";

/** Whether the peer is a client that may not submit. */
export function mayOnlyLook({ tls }: Comm): boolean {
  const grant = tls?.peer.grant;
  return grant?.role === "client" && !includes(grant.access, "submit");
}

/** Returns runs of tasks as the peer may see them. */
export function runsFor(comm: Comm, runs: readonly TaskRecord[]): readonly TaskRecord[] {
  return mayOnlyLook(comm) ? runs.map(({ exception_text: _, ...run }) => run) : runs;
}

/** Returns a report of progress as the peer may see it. */
export function progressFor(comm: Comm, report: ProgressReport): ProgressReport {
  return report.status === "error" && mayOnlyLook(comm) ? { ...report, exception: null } : report;
}

/** Returns events of one topic, or of all topics by name, as the peer may see them. */
export function eventsFor(comm: Comm, topic: string | null, events: unknown): unknown {
  if (!mayOnlyLook(comm)) return events;
  if (topic !== null) return isOfTasks(topic) ? [] : events;
  return Object.fromEntries(Object.entries(events as object).filter(([name]) => !isOfTasks(name)));
}
