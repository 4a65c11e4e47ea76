/**
 * Converts jobs to facts, and back. The counts are stored with their job, and each task's outcome with its
 * page, in the same commit. So they agree after a restart.
 *
 * Pending and cancelled tasks are both stored as `unfinished`, because the journal does not follow the states
 * that tell them apart. They are restored as cancelled, and are pending again as soon as they are started.
 */

import { assert } from "../../../../internal/assert.ts";
import type { JobId } from "../../../../protocol/messages/monitoring/jobs.ts";
import type { ProgramId } from "../../../../protocol/messages/types/programs.ts";
import { type Counter, Job } from "../../model/jobs/job.ts";
import type { CounterFact, JobFact } from "../../model/journal_facts.ts";

/** Returns the fact of a job, without its failures. */
export function jobFact(job: Job): JobFact {
  const { number, name, owner, worker, started, ended, state, reason, exitCode, isClosed, slowest } = job;
  const functions = Array.from(job.tallies.values(), (tally) => {
    const { name, pending, cancelled, done, failed, skipped, retried, cached, runs, seconds } = tally
      .totals();
    return { name, unfinished: pending + cancelled, done, failed, skipped, retried, cached, runs, seconds };
  });
  const times = { started, ended };
  const programs = [...job.programs];
  return {
    number,
    name,
    owner,
    worker,
    ...job.keeping !== null && { keeping: job.keeping },
    ...times,
    state,
    reason,
    exitCode,
    isClosed,
    programs,
    functions,
    ...job.steps.size > 0 && { steps: job.stepTotals() },
    slowest,
  };
}

/** Returns the job that a fact describes, without its failures. */
export function restoredJob(id: string, fact: JobFact): Job {
  const job = new Job(id as JobId, fact.number, fact, fact.started);
  job.ended = fact.ended;
  job.state = fact.state;
  job.reason = fact.reason;
  job.exitCode = fact.exitCode;
  job.isClosed = fact.isClosed;
  job.slowest = fact.slowest;
  for (const [program, isConnected] of fact.programs) job.programs.set(program as ProgramId, isConnected);
  for (const { seconds, ...rows } of fact.steps ?? []) {
    job.steps.set(rows.name, rows);
    job.stepTimes.set(rows.name, { seconds, until: -Infinity });
  }
  for (const stored of fact.functions) {
    const tally = job.tallyOf(stored.name);
    tally.cancelled.size = stored.unfinished;
    tally.done.size = stored.done;
    tally.failed.size = stored.failed;
    tally.skipped.size = stored.skipped;
    tally.retried = stored.retried;
    tally.cached = stored.cached ?? 0;
    tally.runs = stored.runs;
    tally.seconds = stored.seconds;
    if (job.state !== "running") tally.job = null;
  }
  return job;
}

/** Returns the stored form of a task's counters. Those of jobs that have ended are left out. */
export function counterFacts(counters: readonly Counter[]): CounterFact[] {
  return counters.flatMap(({ tally: { job, name }, outcome }): CounterFact[] => {
    const stored = outcome === "pending" || outcome === "cancelled" ? "unfinished" : outcome;
    return job === null ? [] : [[job.id, name, stored]];
  });
}

/** Returns the counters that facts name. Their jobs may have ended since the task's page was written. */
export function restoredCounters(
  facts: readonly CounterFact[],
  running: ReadonlyMap<string, Job>,
): readonly Counter[] {
  return facts.flatMap(([id, name, outcome]) => {
    const job = running.get(id);
    if (job === undefined) return [];
    const tally = job.tallies.get(name);
    assert(tally !== undefined, () => `Job ${id} lacks the function of one of its tasks`);
    return tally[outcome === "unfinished" ? "cancelled" : outcome];
  });
}
