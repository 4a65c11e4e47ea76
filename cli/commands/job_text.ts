/** Formats job records for a terminal. */

import { printable, printableLines } from "../../internal/escape_for_display.ts";
import { rateText } from "../../internal/throughput.ts";
import { durationText } from "../../internal/units.ts";
import type {
  FunctionTotals,
  JobFailure,
  JobList,
  JobRecord,
  JobRun,
  JobSummary,
  StepTotals,
  TaskCounts,
} from "../../protocol/messages/monitoring/jobs.ts";
import { table } from "../program/table.ts";

/** The outcomes of tasks, in the order of their columns. */
const OUTCOMES = ["pending", "done", "failed", "skipped", "cancelled"] as const;

/** Returns a table of jobs. `now` is in seconds since the epoch. */
export function jobTable({ jobs, total }: JobList, now: number): string {
  if (total === 0) return "none";
  const rows = jobs.map((job) => [
    job.id,
    job.name,
    job.owner || "-",
    job.state,
    timeText(job.started),
    durationOf(job, now),
    ...OUTCOMES.map((outcome) => job.tasks[outcome]),
  ]);
  const rest = total > jobs.length ? `\n… and ${total - jobs.length} more jobs` : "";
  return table(["id", "name", "owner", "state", "started", "time", ...OUTCOMES], rows) + rest;
}

/** Returns all of a record. `now` is in seconds since the epoch. */
export function jobText(job: JobRecord, now: number): string {
  const { id, name, owner, worker, started, ended, tasks, steps, functions, slowest, failures } = job;
  const head = [
    `Job      ${id}, ${name}`,
    ...owner === "" ? [] : [`Owner    ${owner}`],
    `State    ${stateText(job)}`,
    ...worker === null ? [] : [`Worker   ${worker}`],
    `Started  ${timeText(started)}${ended === null ? `, ${durationOf(job, now)} ago` : ""}`,
    ...ended === null ? [] : [`Ended    ${timeText(ended)}, after ${durationOf(job, now)}`],
    `Tasks    ${countsText(tasks)}`,
    ...job.keptTasks === 0 ? [] : [`Kept     ${keptText(job)}`],
  ];
  const sections = [
    head.map(printable).join("\n"),
    ...steps.length === 0 ? [] : [stepTable(steps)],
    ...functions.length === 0 ? [] : [functionTable(functions)],
    ...slowest.length === 0 ? [] : [runTable(slowest)],
    ...failures.map(failureText),
    ...tasks.failed > failures.length ? [`… and ${tasks.failed - failures.length} more failed tasks`] : [],
    ...slowest.length + failures.length === 0 ? [] : [printable(job.inputHint)],
  ];
  return `${sections.join("\n\n")}\n`;
}

/** Returns a job's state with its cause, such as `failed, with exit code 3`. The text is not escaped. */
export function stateText({ state, reason, exitCode }: JobSummary): string {
  if (state === "cancelled") return reason || state;
  return state + (exitCode === null ? "" : `, with exit code ${exitCode}`) +
    (reason === "" ? "" : `: ${reason}`);
}

/** Returns a time in the local zone, such as `2027-01-05 02:00:00`. */
export function timeText(seconds: number): string {
  return new Date(seconds * 1000).toLocaleString("sv"); // the one common locale with ISO's order
}

/** Names a task with its function and its position in its `map`. The text is not escaped. */
export function taskText(key: string, name: string, index: number | undefined): string {
  return `${key} (${name}${index === undefined ? "" : `, index ${index} of its map`})`;
}

function keptText({ keptTasks, keptUntil }: JobRecord): string {
  const until = keptUntil === null ? "" : `, until ${timeText(keptUntil)}`;
  return `${keptTasks.toLocaleString("en")} of the failed tasks, with their inputs${until}`;
}

function durationOf({ started, ended }: JobSummary, now: number): string {
  return durationText(Math.max((ended ?? now) - started, 0));
}

/** Like {@linkcode durationText}, but precise enough for short tasks. */
function runText(seconds: number): string {
  return seconds < 1 ? `${(seconds * 1000).toFixed(seconds < 0.001 ? 3 : 1)} ms` : durationText(seconds);
}

function countsText(tasks: TaskCounts): string {
  const parts = [...OUTCOMES, "retried" as const].filter((outcome) => tasks[outcome] > 0);
  const cached = tasks.cached === 0 ? "" : ` (${tasks.cached.toLocaleString("en")} of them cached)`;
  return parts.map((one) => `${tasks[one].toLocaleString("en")} ${one}${one === "done" ? cached : ""}`)
    .join(", ") || "none";
}

function stepTable(steps: readonly StepTotals[]): string {
  const rows = steps.map(({ name, done, failed, seconds }) => [
    name,
    done,
    failed,
    runText(seconds),
    seconds > 0 ? rateText(done / seconds) : "-",
  ]);
  return table(["step", "rows done", "rows failed", "time", "rate"], rows);
}

function functionTable(functions: readonly FunctionTotals[]): string {
  const rows = functions.map((one) => [
    one.name,
    ...OUTCOMES.map((outcome) => one[outcome]),
    one.retried,
    one.cached,
    ...one.runs === 0 ? ["-", "-"] : [runText(one.seconds / one.runs), runText(one.seconds)],
  ]);
  return table(["function", ...OUTCOMES, "retried", "cached", "mean", "total"], rows);
}

function runTable(runs: readonly JobRun[]): string {
  const rows = runs.map((run) => [
    run.key,
    run.function,
    run.index ?? "-",
    run.worker,
    runText(run.seconds) + (run.hasFailed ? ", failed" : ""),
  ]);
  return table(["slowest task", "function", "index", "worker", "time"], rows);
}

function failureText({ key, index, function: name, worker, time, error }: JobFailure): string {
  const task = taskText(key, name, index);
  const title = `Task ${task} failed${worker === "" ? "" : ` on ${worker}`} at ${timeText(time)}`;
  const text = error ?? "(only the job's owner and administrators may read its errors)";
  return `${printable(title)}\n${printableLines(text.trimEnd()).replaceAll(/^/gm, "  ")}`;
}
