/**
 * The way of one task through a cluster, and how the marks of `marks.ts` tell the time of each step.
 *
 * @module
 */

import { sum } from "../../internal/sum.ts";
import { quantile } from "../report.ts";

/** What can happen in a process. */
export type MarkName =
  | "submit"
  | "write"
  | "read"
  | "handle"
  | "handled"
  | "post"
  | "start"
  | "stop"
  | "result";

/** What happened, and when, in milliseconds. */
export type Mark = readonly [name: MarkName, at: number];

/** The marks of each process. */
export type Marks = Readonly<Record<"client" | "scheduler" | "worker", readonly Mark[]>>;

/** Each step ends with the next such mark. The first begins with `submit`. */
export const STEPS: readonly (readonly [what: string, role: keyof Marks, end: MarkName])[] = [
  ["client: find the function, encode the arguments, make the key", "client", "handle"],
  ["client: note the task, encode the message", "client", "write"],
  ["*to the scheduler*", "scheduler", "read"],
  ["scheduler: decode and check", "scheduler", "handle"],
  ["scheduler: take the task in, choose a worker", "scheduler", "handled"],
  ["scheduler: encode", "scheduler", "write"],
  ["*to the worker*", "worker", "read"],
  ["worker: decode and check", "worker", "handle"],
  ["worker: take the task in, pack it for a thread", "worker", "post"],
  ["*to the thread*", "worker", "start"],
  ["thread: decode the arguments, **run the function**, encode the result", "worker", "stop"],
  ["*to the worker's main thread*, which stores the result", "worker", "handle"],
  ["worker: note the result, encode", "worker", "write"],
  ["*to the scheduler*", "scheduler", "read"],
  ["scheduler: decode and check", "scheduler", "handle"],
  ["scheduler: note the result", "scheduler", "handled"],
  ["scheduler: encode", "scheduler", "write"],
  ["*to the client*", "client", "read"],
  ["client: decode, resolve the Future", "client", "result"],
];

/**
 * Returns the microseconds of each step, for each task in turn. A task whose marks are not all there before
 * its result has `undefined`.
 */
export function stepsOfTasks(marks: Marks): (number[] | undefined)[] {
  const timesOf = (role: keyof Marks, wanted: MarkName) =>
    marks[role].filter(([name]) => name === wanted).map(([, at]) => at);
  const ends = STEPS.map(([, role, name]) => timesOf(role, name));
  const results = timesOf("client", "result");
  return timesOf("client", "submit").map((begin, task) => {
    let time = begin;
    const steps = ends.map((times) => {
      const before = time;
      time = times.find((at) => at >= before) ?? NaN;
      return 1000 * (time - before);
    });
    return time === results[task] ? steps : undefined;
  });
}

/** A column of the table. */
export interface Column {
  readonly title: string;
  /** The steps of its tasks. */
  readonly tasks: readonly (readonly number[])[];
  /** Which of them count, as quantiles of their whole times. */
  readonly between: readonly [from: number, to: number];
}

/** Returns the table. A cell is a mean, so that the steps add up to the whole. */
export function stepsTable(columns: readonly Column[]): string {
  const whole = (steps: readonly number[]) => sum(steps, (us) => us);
  const means = columns.map(({ tasks, between }) => {
    const [least = 0, most = 0] = between.map((at) => quantile(tasks.map(whole), at));
    const chosen = tasks.filter((steps) => whole(steps) >= least && whole(steps) <= most);
    return STEPS.map((_, i) => sum(chosen, (steps) => steps[i] ?? NaN) / chosen.length);
  });
  const line = (what: string, cell: (steps: readonly number[]) => number) =>
    `| ${what} | ${means.map((steps) => Math.round(cell(steps)).toLocaleString("en")).join(" | ")} |`;
  return [
    `| step, in µs | ${columns.map(({ title }) => title).join(" | ")} |`,
    `|---|${"--:|".repeat(columns.length)}`,
    ...STEPS.map(([what], i) => line(what, (steps) => steps[i] ?? NaN)),
    line("sum", whole),
  ].join("\n");
}
