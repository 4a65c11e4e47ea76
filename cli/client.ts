/**
 * The client's command line: dispatches to the subcommands that inspect a cluster.
 *
 * @module
 */

import { UsageError } from "./flags.ts";
import { printText, type RunningRole, VERSION } from "./run_as_process.ts";
import { type Subcommand, SUBCOMMAND_USAGE } from "./subcommand.ts";
import { CHECK } from "./check_connection.ts";
import { DUMP } from "./dump.ts";
import { EXPLAIN } from "./explain.ts";
import { LOGS } from "./logs.ts";
import { STORY } from "./story.ts";
import { STATUS } from "./status.ts";
import { TOP } from "./top.ts";

/** Commands by name. */
const SUBCOMMANDS: Readonly<Record<string, Subcommand>> = {
  status: STATUS,
  check: CHECK,
  explain: EXPLAIN,
  story: STORY,
  logs: LOGS,
  top: TOP,
  dump: DUMP,
};

/** Runs a client subcommand. Only commands that run until interrupted return a `RunningRole`. */
export async function runClient(args: readonly string[]): Promise<RunningRole | undefined> {
  const [name, ...rest] = args;
  if (name === "--help") return void printText(help());
  if (name === "--version") return void printText(`${VERSION}\n`);
  const names = Object.keys(SUBCOMMANDS).join(", ");
  if (name === undefined) throw new UsageError(`a command is missing; the commands are ${names}`);
  const subcommand = Object.hasOwn(SUBCOMMANDS, name) ? SUBCOMMANDS[name] : undefined;
  if (subcommand === undefined) {
    throw new UsageError(`"${name}" is not a client command; the commands are ${names}`);
  }
  return await subcommand.run(rest) ?? undefined;
}

function help(): string {
  const width = Math.max(...Object.keys(SUBCOMMANDS).map((name) => name.length));
  const lines = Object.entries(SUBCOMMANDS).map(([name, { about }]) => `  ${name.padEnd(width)}  ${about}`);
  return `Usage: ${SUBCOMMAND_USAGE} COMMAND [OPTIONS] ADDRESS\n\nCommands:\n${lines.join("\n")}\n\n` +
    `COMMAND --help lists the options of a command.\n`;
}
