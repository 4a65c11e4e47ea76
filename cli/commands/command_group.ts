/** Dispatches a command line to one command of a table, and lists the table for `--help`. */

import { UsageError } from "../flags/flags.ts";
import { commandLine } from "../program/command_name.ts";
import { printText, type RunningRole } from "../program/run_as_process.ts";
import type { Subcommand } from "./subcommand.ts";

/** Runs the command of `group` that the first argument names. */
export async function commandGroup(
  group: "client" | "job",
  commands: Readonly<Record<string, Subcommand>>,
  [name, ...rest]: readonly string[],
): Promise<RunningRole | undefined> {
  if (name === "--help") {
    const usage = commandLine(group === "client" ? "COMMAND" : `${group} COMMAND`);
    return void printText(`Usage: ${usage} [OPTIONS] ADDRESS\n\n${commandList(commands)}`);
  }
  const names = Object.keys(commands).join(", ");
  if (name === undefined) throw new UsageError(`a command is missing; the commands are ${names}`);
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command === undefined) {
    throw new UsageError(`"${name}" is not a ${group} command; the commands are ${names}`);
  }
  return await command.run(rest) ?? undefined;
}

/** Returns the part of `--help` that lists commands. */
export function commandList(commands: Readonly<Record<string, Pick<Subcommand, "about">>>): string {
  const width = Math.max(...Object.keys(commands).map((name) => name.length));
  const lines = Object.entries(commands).map(([name, { about }]) => `  ${name.padEnd(width)}  ${about}`);
  return `Commands:\n${lines.join("\n")}\n\nCOMMAND --help lists the options of a command.\n`;
}
