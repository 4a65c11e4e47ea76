/**
 * Hides task output and error messages from read-only clients, because both can contain arguments and
 * results.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { JobRecord } from "../../protocol/messages/monitoring/jobs.ts";
import type { TaskRecord } from "../../protocol/messages/requests/diagnostics.ts";
import { includes } from "../../protocol/messages/types/access_grant.ts";
import { isTaskOutputTopic } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { ProgressReport } from "../extensions/diagnostics/progress.ts";

/** A connection, or an HTTP request. */
interface Peer {
  readonly tls?: Comm["tls"] | undefined;
}

/** Whether the peer is a read-only client: one without `submit` access. */
export function isReadOnly({ tls }: Peer): boolean {
  const grant = tls?.peer.grant;
  return grant?.role === "client" && !includes(grant.access, "submit");
}

/** Returns task stream records, without error messages if the peer is read-only. */
export function runsFor(comm: Comm, runs: readonly TaskRecord[]): readonly TaskRecord[] {
  return isReadOnly(comm) ? runs.map(({ exception_text: _, ...run }) => run) : runs;
}

/** Returns a job's record, without its errors if the peer is read-only. */
export function jobFor(comm: Peer, job: JobRecord): JobRecord {
  if (!isReadOnly(comm)) return job;
  return { ...job, failures: job.failures.map((failure) => ({ ...failure, error: null })) };
}

/** Returns a progress report, without its exception if the peer is read-only. */
export function progressFor(comm: Comm, report: ProgressReport): ProgressReport {
  return report.status === "error" && isReadOnly(comm) ? { ...report, exception: null } : report;
}

/**
 * Returns the events of one topic, or of all topics by name. Topics that contain task output are hidden from
 * read-only peers.
 */
export function eventsFor(comm: Comm, topic: string | null, events: unknown): unknown {
  if (!isReadOnly(comm)) return events;
  if (topic !== null) return isTaskOutputTopic(topic) ? [] : events;
  return Object.fromEntries(Object.entries(events as object).filter(([name]) => !isTaskOutputTopic(name)));
}
