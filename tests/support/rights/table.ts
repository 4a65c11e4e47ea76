/** The table of rights in `docs/operations/security.md`, and how a response compares with it. */

import { assertEquals } from "@std/assert";
import { ACTIONS, READ_PRIVATE, READ_RESULTS, REPLAY } from "./actions.ts";
import { PRIVATE, RESULT } from "./cluster.ts";
import type { Response } from "./transports.ts";

export type Column = "Scheduler" | "TypeScript workers" | "Python workers";

/** The words in each cell, by action and column. */
export const TABLE = readTable();

function readTable(): Record<string, Record<Column, string[]>> {
  const manual = Deno.readTextFileSync(new URL("../../../docs/operations/security.md", import.meta.url));
  const [head = [], , ...rows] = (/^\| Action \|.*\n(\|.*\n)+/m.exec(manual)?.[0] ?? "").trim().split("\n")
    .map((line) => line.split("|").slice(1, -1).map((cell) => cell.trim()));
  const table = rows.map(([text = "", ...cells]) => [
    Object.keys(ACTIONS).find((action) => text.replaceAll(/[[\]]/g, "").startsWith(action)) ?? text,
    Object.fromEntries(cells.map((cell, index) => [head[index + 1], cell === "" ? [] : cell.split(", ")])),
  ]);
  assertEquals(table.map(([action]) => action), Object.keys(ACTIONS));
  return Object.fromEntries(table);
}

/** Errors of requests that have passed all checks of rights, but need something that this cluster lacks. */
const FAILURES: Readonly<Record<string, RegExp>> = {
  "client_pulse": /is not registered/,
  "register-worker": /already/,
  "submit_job": /lacks the working directory/,
  "get_kept_call": /keeps no/,
  "get_kept_call:replay": /keeps no/,
  "profile_tasks": /No task/,
  "/dashboard/profile.json": /No task/,
  "memory_sampler_stop": /KeyError/,
  "get_runspec": /not a Python task/,
  "run_function": /runs no Python/,
  "performance_report": /runs no Python/,
  "revoke": /no connected worker has this name/,
  register_scheduler_plugin: /runs no Python/,
  unregister_scheduler_plugin: /does not exist/,
  worker_settings: /has no settings/,
  shuffle_get: /No active shuffle/,
  shuffle_get_or_create: /barrier task of shuffle s is unknown/,
  shuffle_restrict_task: /Run 1 of shuffle s has ended/,
  shuffle_barrier: /has already ended/,
};

/** What these actions reveal. A server may answer their requests, and leave out what a caller may not see. */
const REVEALED: Readonly<Record<string, string>> = {
  [READ_PRIVATE]: PRIVATE,
  [REPLAY]: PRIVATE,
  [READ_RESULTS]: RESULT,
};

/** Returns how the response to a request differs from the table. `words` describe the caller. */
export function differenceOf(
  [name, action]: readonly [string, string],
  column: Column,
  words: readonly string[],
  { isRefused, error, text }: Response,
): string | undefined {
  const may = (action: string, at = column) =>
    TABLE[action]?.[at].some((word) => words.includes(word)) === true;
  if (text.includes(RESULT) && !may(READ_RESULTS, "TypeScript workers")) return "reveals a result";
  if (text.includes(PRIVATE) && !may(READ_PRIVATE, "Scheduler")) return "reveals the owner's data";
  const mark = column === "Python workers" || name in FAILURES ? undefined : REVEALED[action];
  const isAllowed = mark === undefined ? !isRefused : text.includes(mark);
  if (isAllowed !== may(action)) return `is ${isAllowed ? "allowed" : "refused"} ${error ?? ""}`;
  if (mark !== undefined || !isAllowed) return undefined;
  return error !== undefined && !FAILURES[name]?.test(error) ? `fails: ${error}` : undefined;
}
