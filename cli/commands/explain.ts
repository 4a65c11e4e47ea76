/** The `client.ts explain KEY ADDRESS` command: shows why a task does not run, or why it has failed. */

import { isPython } from "../../comm/core/handshake.ts";
import { DistributedError } from "../../internal/errors.ts";
import { printable, printableLines } from "../../internal/escape_for_display.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { TaskExplanation, TaskReason } from "../../protocol/messages/monitoring/cluster_info.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import type { Comm } from "../../comm/core/comm.ts";
import type { FailureReport } from "../../protocol/messages/requests/debugging.ts";
import { shortCommand } from "../program/command_name.ts";
import { type ClusterDump, failureIn, keyIn, placeIn } from "./dump.ts";
import { parseClusterOrDump } from "./cluster_or_dump_args.ts";
import { resolveKeyPrefix } from "./resolve_key_prefix.ts";
import { printText } from "../program/run_as_process.ts";
import { type CommandTarget, searchOf, type Subcommand } from "./subcommand.ts";
import { table } from "../program/table.ts";
import { namesOf, requestWorkerNames, type WorkerNames } from "./worker_names.ts";

/** The `explain` command. */
export const EXPLAIN: Subcommand = {
  about: "Why a task does not run, or has failed: what it waits for, or its error and input",
  run: async (args) => {
    const look = await parseClusterOrDump("explain", `${EXPLAIN.about}.`, args, { operand: "KEY" });
    if (look === undefined) return;
    const { dump, operand } = look;
    printText(dump === undefined ? await fetchExplanation(look, operand) : explanationFrom(dump, operand));
  },
};

/**
 * Returns the output of `explain`.
 *
 * @param typed A task's key, or a prefix of it.
 * @throws {Error} If no task matches, or if the scheduler is Python's.
 */
export async function fetchExplanation(question: CommandTarget, typed: string): Promise<string> {
  using search = searchOf(question);
  await using comm = await search.reach();
  if (isPython(comm.peerInfo)) {
    throw new DistributedError(
      "PYTHON_SCHEDULER",
      `The scheduler at "${comm.peerAddress}" is Dask's own, which can't explain a task: ` +
        `${shortCommand("story")} shows what happened to it`,
    );
  }
  const ask = (key: Key) => call(comm, SCHEDULER_OPERATIONS.explain, { keys: [key] }, search.signal);
  let explanations = await ask(typed as Key);
  if (explanations.every(({ state }) => state === null)) {
    explanations = await ask(await resolveKeyPrefix(comm, typed, search.signal));
  }
  const nameOf = await requestWorkerNames(comm, search.signal);
  const texts: string[] = [];
  for (const explanation of explanations) {
    texts.push(explanationText(explanation, nameOf));
    if (explanation.state === "erred") texts.push(await fetchFailure(comm, explanation.key, search.signal));
  }
  return texts.join("\n");
}

/** Returns the sections about a task's error and input, or why the caller may not see them. */
async function fetchFailure(comm: Comm, key: Key, signal: AbortSignal | undefined): Promise<string> {
  try {
    const report = await call(comm, SCHEDULER_OPERATIONS.explain_failure, { key }, signal);
    if (report === null) return ""; // released or retried meanwhile
    const { input, whyNoInput } = report;
    const shown = input === null ? `${printable(whyNoInput)}\n` : section("Arguments", input);
    return `${errorSection(report)}\n${shown}`;
  } catch (error) {
    if (!(error instanceof RpcError && error.remote.name === "PermissionError")) throw error;
    return `The error is not shown: ${printable(error.remote.message)}\n`;
  }
}

function errorSection({ key, index, error }: Pick<FailureReport, "key" | "index" | "error">): string {
  return section(`Error of ${printable(key)}${index === null ? "" : `, index ${index} of its map`}`, error);
}

/** Indents text from a task, so that none of its lines can pass for output of the command. */
function section(title: string, text: string): string {
  return `${title}:\n${printableLines(text).replace(/^/gm, "  ")}\n`;
}

/**
 * Returns the output of `explain` for a task in a dump.
 *
 * @throws {Error} If no task matches.
 */
export function explanationFrom(dump: ClusterDump, typed: string): string {
  const key = placeIn(dump, typed).state === null ? keyIn(dump, typed) : typed as Key;
  const explanation = dump.explanations[keyText(key)];
  const nameOf = namesOf(dump.status.identity.workers);
  const failure = failureIn(dump, key);
  const error = failure === undefined ? "" : `\n${errorSection({ ...failure, index: null })}`;
  if (explanation !== undefined) return explanationText(explanation, nameOf) + error;
  const { state, holders } = placeIn(dump, key);
  const where = holders.length === 0 ? "" : `, on ${holders.map(nameOf).join(", ")}`;
  return `${printable(keyText(key))} was in state "${state}"${where}${
    error === "" ? "; the dump does not say why" : ""
  }\n${error}`;
}

function explanationText(explanation: TaskExplanation, nameOf: WorkerNames): string {
  const { blockers, workers } = explanation;
  const row = ({ key, state, reason }: TaskReason) => [key, state ?? "unknown", reason];
  const sections = [table(["task", "state", "why"], [row(explanation)])];
  if (blockers.length > 0) sections.push(table(["waits for", "state", "why"], blockers.map(row)));
  if (Object.keys(workers).length > 0) {
    const rows = Object.entries(workers).map(([worker, condition]) => [nameOf(worker), condition]);
    sections.push(table(["worker", "for this task"], rows));
  }
  return `${sections.join("\n\n")}\n`;
}
