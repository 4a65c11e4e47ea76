/** The `dask sql` command: runs a statement on files, and prints or writes its rows. */

import { constants } from "node:os";
import { basename } from "node:path";
import process from "node:process";
import { Client } from "../../../client/client.ts";
import { orAborted } from "../../../internal/async/deadline.ts";
import { messageOf } from "../../../internal/errors.ts";
import { printableLines } from "../../../internal/escape_for_display.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { AlignedText, type TextRow } from "../../../collections/table/output/aligned_text.ts";
import { query } from "../../../collections/table/query.ts";
import type { Table } from "../../../collections/table/table.ts";
import type { Schema } from "../../../collections/table/tasks/common/contract.ts";
import { withTextRows } from "../../../collections/table/text_rows.ts";
import { CONFIG_FLAGS, configFromFlags } from "../../flags/config_flags.ts";
import {
  durationMs,
  type Flags,
  helpText,
  type ParsedFlags,
  parseFlags,
  UsageError,
} from "../../flags/flags.ts";
import { SCHEDULER_FILE_FLAG, schedulerFromFlags } from "../../flags/scheduler_address.ts";
import { securityFromFlags, securityOfFlags, TLS_FLAGS } from "../../flags/security_flags.ts";
import { commandLine } from "../../program/command_name.ts";
import { printText } from "../../program/run_as_process.ts";
import { inTermsOfFlags } from "./advice.ts";
import { INPUT_FLAGS, inputsFromFlags, tablesOf } from "./inputs.ts";
import { OUTPUT_FLAGS, outputFromFlags, writeResult } from "./output.ts";

const FLAGS: Flags = {
  ...INPUT_FLAGS,
  file: { type: "string", value: "PATH", help: "Read the statement from this file, instead of STATEMENT" },
  explain: { type: "boolean", help: "Print the stages of the statement, and don't run it" },
  ...OUTPUT_FLAGS,
  ...TLS_FLAGS,
  ...CONFIG_FLAGS,
  ...SCHEDULER_FILE_FLAG,
  timeout: { type: "string", value: "TIME", help: "Give up connecting after this time [30s]" },
  help: { type: "boolean", help: "Show this help and exit" },
};

/** Runs `dask sql`. At SIGINT or SIGTERM, it cancels the job and exits with 128 plus that number. */
export async function runSql(args: readonly string[]): Promise<undefined> {
  // A statement that begins with a comment is not a flag.
  const flags = parseFlags(args.map((arg) => /^--[^=\s]*\s/.test(arg) ? ` ${arg}` : arg), FLAGS);
  if (flags.on["help"] === true) return void printText(help());
  const [file, isExplained] = [flags.text["file"], flags.on["explain"] === true];
  const [given, address] = operandsOf(flags);
  const output = outputFromFlags(flags);
  if (output !== undefined && isExplained) {
    throw new UsageError("--explain writes nothing: leave out --output");
  }
  const inputs = await inputsFromFlags(flags);
  const statement = given ?? await readStatement(file);
  if (statement.trim() === "") throw new UsageError("the statement is empty");

  const stop = new AbortController();
  const { signal } = stop;
  for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => stop.abort(name));
  try {
    await using client = await connect(flags, address, basename(file ?? "sql"), signal);
    const table = query(client, statement, tablesOf(client, inputs));
    if (isExplained) printText(`${printableLines(await table.explain({ signal }))}\n`);
    else if (output === undefined) await printRows(client, table, signal);
    else {
      const { rows } = await writeResult(table, output, signal);
      printText(`Wrote ${rows.toLocaleString("en")} ${rows === 1 ? "row" : "rows"}\n`);
    }
  } catch (error) {
    if (signal.aborted) runtime.exit(128 + constants.signals[signal.reason as "SIGINT" | "SIGTERM"]);
    if (error instanceof Error) error.message = inTermsOfFlags(error.message, inputs);
    throw error;
  }
  return undefined;
}

function help(): string {
  const command = commandLine("sql");
  const about = `Runs a SELECT in DuckDB's SQL on files, and prints its rows or writes them.
If STATEMENT is - or left out, it is read from stdin. Without ADDRESS or a configured
scheduler, it runs on this machine's cores.

  ${command} "select city, sum(net) from sales group by city" --table "sales=2024/*.parquet"`;
  return helpText(`${command} [OPTIONS] [STATEMENT] [ADDRESS]`, about, FLAGS);
}

/** The statement is undefined if it comes from a file or from stdin. */
function operandsOf(
  { positional, text }: ParsedFlags,
): [statement?: string | undefined, address?: string | undefined] {
  const isLeftOut = text["file"] !== undefined || /^(?:\w+:\/\/\S*|\S+:\d+)$/.test(positional[0] ?? "");
  const [statement, address, more] = isLeftOut ? [undefined, ...positional] : positional;
  const unexpected = /\s/.test(address ?? "") ? address : more;
  if (unexpected === undefined) return [statement === "-" ? undefined : statement, address];
  throw new UsageError(
    `"${unexpected}" is not expected: sql takes one statement, in quotes or from --file, and then an address. ` +
      "Put globs in quotes too",
  );
}

async function readStatement(file: string | undefined): Promise<string> {
  if (file === undefined && Deno.stdin.isTerminal()) throw new UsageError("STATEMENT is missing");
  try {
    const bytes =
      await (file === undefined ? new Response(Deno.stdin.readable).bytes() : Deno.readFile(file));
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch (cause) {
    const source = file === undefined ? "stdin" : `"${file}"`;
    throw new UsageError(`${source} can't be read as UTF-8 text: ${messageOf(cause)}`, { cause });
  }
}

/** Connects to the scheduler that the command line or the configuration names, or else starts a cluster. */
function connect(
  flags: ParsedFlags,
  given: string | undefined,
  name: string,
  signal: AbortSignal,
): Promise<Client> {
  const config = configFromFlags(flags);
  const timeout = flags.text["timeout"];
  const options = {
    name,
    config,
    signal,
    ...timeout !== undefined && { timeout: durationMs("timeout", timeout) },
  };
  const scheduler = given ?? flags.text["scheduler-file"] ?? config.text("scheduler-address");
  if (scheduler === undefined && securityOfFlags("client", flags) === undefined) {
    // The command prints the error of a failed task, which the cluster would also log as a warning.
    return Client.connect(undefined, { ...options, protocol: "inproc", silenceLogs: "error" });
  }
  const { address, schedulerFile } = schedulerFromFlags(flags, config, given);
  const security = securityFromFlags("client", flags, config);
  return Client.connect(address, {
    ...options,
    ...schedulerFile !== undefined && { schedulerFile },
    ...security !== undefined && { security },
  });
}

/** Writes asynchronously, so that the client stays connected while a pager does not read. */
function printRows(client: Client, table: Table, signal: AbortSignal): Promise<void> {
  return withTextRows(client, table, { signal }, (columns, batches) => {
    const bytes = ReadableStream.from(resultText(columns, batches)).pipeThrough(new TextEncoderStream());
    return orAborted(bytes.pipeTo(Deno.stdout.writable, { preventClose: true, preventAbort: true }), signal);
  });
}

/**
 * Yields the text of a table, with a line for each row. Nothing is yielded before the first rows, so a job
 * that fails early prints only its error.
 */
async function* resultText(
  columns: Schema,
  batches: AsyncIterable<readonly TextRow[]>,
): AsyncGenerator<string> {
  const table = new AlignedText(columns);
  for await (const batch of batches) if (batch.length > 0) yield table.lines(batch);
  yield table.lines([]); // the head, if there were no rows
}
