/** The `client.ts logs ADDRESS` command: prints the merged logs of the scheduler and its workers. */

import { printableLines } from "../../internal/escape_for_display.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { wholeNumber } from "../flags/flags.ts";
import { printText } from "../program/run_as_process.ts";
import { type CommandTarget, parseCommand, searchOf, type Subcommand } from "./subcommand.ts";
import { requestWorkerNames } from "./worker_names.ts";

/** Default number of lines to print. */
const LINES = 100;
/** Length of the timestamp at the start of a log line. */
const TIMESTAMP = "2026-01-31 12:00:00,000".length;

/** The `logs` command. */
export const LOGS: Subcommand = {
  about: "The latest log lines of the scheduler and all workers, in the order of time",
  run: async (args) => {
    const flags = { lines: { type: "string", value: "N", help: `Number of lines [${LINES}]` } } as const;
    const question = await parseCommand("logs", `${LOGS.about}.`, args, { flags });
    if (question === undefined) return;
    const count = wholeNumber("lines", question.flags.text["lines"] ?? String(LINES), 1, 1_000_000);
    printText(await fetchLogs(question, count));
  },
};

/**
 * Returns the latest `count` lines, oldest first, each prefixed with the scheduler or worker that wrote it.
 */
export async function fetchLogs(question: CommandTarget, count: number): Promise<string> {
  using search = searchOf(question);
  await using comm = await search.reach();
  const { signal } = search;
  const { logs, worker_logs: workerLogs } = SCHEDULER_OPERATIONS;
  const scheduler = await call(comm, logs, { n: count }, signal);
  const workers = await call(comm, workerLogs, { n: count, workers: null, nanny: false }, signal);
  const nameOf = await requestWorkerNames(comm, signal);
  const byWorker = Object.entries(workers).map(([worker, answer]) => [nameOf(worker), answer] as const);
  return mergedLogs([["scheduler", scheduler], ...byWorker], count);
}

/**
 * Merges the logs of several roles (each newest first) by timestamp. A role's lines with equal timestamps
 * keep the order in which they were written.
 */
export function mergedLogs(
  byRole: readonly (readonly [role: string, answer: unknown])[],
  count: number,
): string {
  const width = Math.max(...byRole.map(([role]) => role.length));
  return byRole
    .flatMap(([role, answer]) =>
      linesOf(answer).reverse().map((line) => ({
        time: line.slice(0, TIMESTAMP),
        text: `${role.padEnd(width)}  ${line}`,
      }))
    )
    .sort((a, b) => a.time < b.time ? -1 : Number(a.time > b.time))
    .slice(-count)
    .map(({ text }) => `${text}\n`)
    .join("");
}

/** Returns the log lines in a reply; none if the worker replied with an error. */
function linesOf(answer: unknown): string[] {
  if (!Array.isArray(answer)) return [];
  return answer.flatMap((entry) => Array.isArray(entry) ? [printableLines(String(entry[1]))] : []);
}
