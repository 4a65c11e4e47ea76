/** The `client.ts top ADDRESS` command: a live view of the cluster's load, like Unix `top`. */

import { metricsFrom, type PerformanceMetrics } from "../../client/performance_metrics.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { sum } from "../../internal/sum.ts";
import { bytesText, durationText } from "../../internal/units.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { type ClusterStatus, requestStatus } from "./cluster_status.ts";
import { durationMs, type Flags } from "../flags/flags.ts";
import { jobTable } from "./job_text.ts";
import { parseCommand, type Subcommand } from "./subcommand.ts";
import { table } from "../program/table.ts";
import { watch, WATCH_FLAGS } from "./periodic_redraw.ts";

/** Maximum number of rows in each table. */
const [PREFIXES, WORKERS, TASKS] = [10, 20, 10];

/** The `top` command. */
export const TOP: Subcommand = {
  about: "What is busy now: jobs, functions, workers, and the tasks that run longest; until Ctrl-C",
  run: async (args) => {
    const { interval } = WATCH_FLAGS;
    const flags: Flags = interval === undefined ? {} : { interval };
    const question = await parseCommand("top", `${TOP.about}.`, args, { flags });
    if (question === undefined) return;
    let before: Sample | undefined;
    return watch(
      question,
      durationMs("interval", question.flags.text["interval"] ?? "2s"),
      async (comm, signal) => {
        const now = await requestSample(comm, question.address, signal);
        const text = topText(now, before);
        before = now;
        return text;
      },
    );
  },
};

/** One sample of the cluster's activity. */
export interface Sample {
  /** Status of the scheduler, its workers and its tasks. */
  readonly status: ClusterStatus;
  /** Task durations by prefix; undefined with Python's scheduler. */
  readonly durations: PerformanceMetrics["durations"] | undefined;
  /**
   * Call stacks of running tasks, by worker address and key. For a TypeScript task, the last line ends with
   * its running time.
   */
  readonly running: Readonly<Record<Address, Readonly<Record<string, readonly string[]>>>>;
}

async function requestSample(comm: Comm, address: Address, signal: AbortSignal): Promise<Sample> {
  const { performance, call_stack: callStack } = SCHEDULER_OPERATIONS;
  const status = await requestStatus(comm, address, signal, "running");
  const facts = isPython(comm.peerInfo) ? undefined : await call(comm, performance, {}, signal);
  const running = await call(comm, callStack, { keys: null }, signal) as Sample["running"];
  return { status, durations: facts && metricsFrom(facts).durations, running };
}

/** Returns the screen that `top` draws. Rates are computed against the previous sample, `before`. */
export function topText(now: Sample, before: Sample | undefined): string {
  const { identity, tasks = {}, jobs, now: time } = now.status;
  const tasksRunning = Object.entries(now.running).flatMap(([worker, own]) => {
    return Object.entries(own).map(([key, lines]) => ({ key, worker, seconds: secondsIn(lines.at(-1)) }));
  });
  const done = rates(now, before);
  const all = Object.values(done).reduce((total, rate) => total + rate, 0);
  const rate = before === undefined || now.durations === undefined
    ? ""
    : `, ${all.toFixed(1)} tasks done a second`;
  const head =
    `${identity.address}, up ${durationText(time - identity.started)}: ${tasksRunning.length} of ` +
    `${identity.totalThreads} threads run tasks${rate}`;
  const prefixes = Object.entries(tasks).map(([name, states]) => {
    const waiting = sum(["waiting", "queued", "no-worker"], (state) => states[state] ?? 0);
    const took = now.durations?.[name];
    return [
      name,
      states["processing"] ?? 0,
      waiting,
      states["erred"] ?? 0,
      (done[name] ?? 0).toFixed(1),
      took === undefined ? "-" : durationText(took.run.median),
      took === undefined ? "-" : durationText(took.run.p95),
      took === undefined ? "-" : durationText(took.wait.median),
    ] as const;
  }).sort((a, b) => b[1] - a[1] || Number(b[4]) - Number(a[4]) || b[2] - a[2]);
  const workers = Object.values(identity.workers).sort((a, b) =>
    (b.metrics?.cpu ?? 0) - (a.metrics?.cpu ?? 0)
  );
  const longest = tasksRunning.sort((a, b) => b.seconds - a.seconds);
  return [
    head,
    ...jobs === undefined || jobs.total === 0 ? [] : [jobTable(jobs, time)],
    table(
      ["prefix", "processing", "waiting", "erred", "done/s", "median", "95 %", "waits"],
      prefixes.slice(0, PREFIXES),
    ),
    table(
      ["worker", "cpu", "memory", "limit", "results", "on disk", "status"],
      workers.slice(0, WORKERS).map(({ name, status, memoryLimit, metrics }) => [
        String(name),
        `${Math.round(metrics?.cpu ?? 0)} %`,
        bytesText(metrics?.memory),
        bytesText(memoryLimit ?? undefined),
        bytesText(metrics?.managedBytes),
        bytesText(metrics?.spilledBytes?.disk),
        status ?? "?",
      ]),
    ),
    table(
      ["running task", "worker", "since"],
      longest.slice(0, TASKS).map(({ key, worker, seconds }) => [
        key,
        String(identity.workers[worker]?.name ?? worker),
        seconds < 0 ? "-" : durationText(seconds),
      ]),
    ),
  ].join("\n\n") + "\n";
}

/** Returns the tasks finished per second since the previous sample, by prefix. */
function rates({ durations = {}, status }: Sample, before: Sample | undefined): Record<string, number> {
  if (before?.durations === undefined) return {};
  const seconds = Math.max(status.now - before.status.now, 0.001);
  const last = before.durations;
  return Object.fromEntries(
    Object.entries(durations).map(([name, { run }]) => {
      return [name, Math.max(run.count - (last[name]?.run.count ?? 0), 0) / seconds];
    }),
  );
}

/** Parses the seconds from `"load, attempt 1, since 3.2 s"`; -1 for a line of a Python stack. */
function secondsIn(line = ""): number {
  return Number(/, since (\d+\.\d) s$/.exec(line)?.[1] ?? -1);
}
