/** The client's command line: dispatches to the subcommands that inspect a cluster. */

import { commandLine } from "./program/command_name.ts";
import { UsageError } from "./flags/flags.ts";
import { printText, type RunningRole, VERSION } from "./program/run_as_process.ts";
import type { Subcommand } from "./commands/subcommand.ts";
import { CACHE } from "./commands/cache.ts";
import { CHECK } from "./commands/check_connection.ts";
import { DASHBOARD } from "./commands/dashboard.ts";
import { DUMP } from "./commands/dump.ts";
import { EXPLAIN } from "./commands/explain.ts";
import { LOGS } from "./commands/logs.ts";
import { STORY } from "./commands/story.ts";
import { STATUS } from "./commands/status.ts";
import { TOP } from "./commands/top.ts";

/** Commands by name. The `dask` command has them too. */
export const SUBCOMMANDS: Readonly<Record<string, Subcommand>> = {
  status: STATUS,
  check: CHECK,
  explain: EXPLAIN,
  story: STORY,
  logs: LOGS,
  top: TOP,
  dashboard: DASHBOARD,
  dump: DUMP,
  cache: CACHE,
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
  return `Usage: ${commandLine("COMMAND")} [OPTIONS] ADDRESS\n\n${commandList(SUBCOMMANDS)}`;
}

/** Returns the part of `--help` that lists commands. */
export function commandList(commands: Readonly<Record<string, Pick<Subcommand, "about">>>): string {
  const width = Math.max(...Object.keys(commands).map((name) => name.length));
  const lines = Object.entries(commands).map(([name, { about }]) => `  ${name.padEnd(width)}  ${about}`);
  return `Commands:\n${lines.join("\n")}\n\nCOMMAND --help lists the options of a command.\n`;
}
