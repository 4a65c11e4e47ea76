/** Dispatches `deno task TASK NAME ARGUMENTS...` to the program that implements the subcommand `NAME`. */

import { fileURLToPath } from "node:url";
import { root } from "./package.ts";
import { printLine } from "./run.ts";

/** A subcommand that runs in a Deno process of its own. */
export interface Subcommand {
  /** One line for `--help`. */
  readonly help: string;
  /** Arguments of `deno`. The user's arguments are appended. */
  readonly args: readonly string[];
}

/** Subcommands by name. */
export type Subcommands = Readonly<Record<string, Subcommand>>;

/** Exit code for a wrong command line. */
export const USAGE_ERROR = 2;

/** Returns a subcommand that runs the module at `path`, which is relative to the root of the checkout. */
export function program(path: string, help: string, denoFlags: readonly string[] = []): Subcommand {
  return { help, args: ["run", "-A", ...denoFlags, fileURLToPath(new URL(path, root))] };
}

/** Formats names and their descriptions as two columns. */
export function listNames(entries: Readonly<Record<string, { readonly help: string }>>): string {
  return Object.entries(entries).map(([name, { help }]) => `  ${name.padEnd(13)}${help}`).join("\n");
}

/** Runs a subcommand with the standard streams of this process, and returns its exit code. */
export async function runSubcommand({ args }: Subcommand, userArgs: readonly string[]): Promise<number> {
  const child = new Deno.Command(Deno.execPath(), { args: [...args, ...userArgs] }).spawn();
  return (await child.status).code;
}

/**
 * Runs the subcommand that the first of `args` names, and returns its exit code. Lists the subcommands for
 * `--help` and for an unknown name.
 *
 * @param summary Describes the task, and what it does without a name.
 * @param runDefault Runs if `args` is empty or begins with a flag. Without it, a name is required.
 */
export async function dispatch(
  { task, summary, subcommands, runDefault }: {
    readonly task: string;
    readonly summary: string;
    readonly subcommands: Subcommands;
    readonly runDefault?: (args: readonly string[]) => Promise<number>;
  },
  args: readonly string[],
): Promise<number> {
  const [first, ...rest] = args;
  const name = first?.startsWith("-") ? undefined : first;
  const chosen = Object.entries(subcommands).find(([other]) => other === name)?.[1];
  if (chosen !== undefined) return await runSubcommand(chosen, rest);
  const wantsHelp = name === undefined && args.includes("--help");
  if (name === undefined && !wantsHelp && runDefault !== undefined) return await runDefault(args);
  if (name !== undefined) printLine(`Unknown name "${name}"\n`);
  printLine(`Usage: deno task ${task} ${runDefault === undefined ? "NAME" : "[NAME]"} [OPTIONS]\n`);
  printLine(`${summary}\n\n${listNames(subcommands)}`);
  return wantsHelp ? 0 : USAGE_ERROR;
}
