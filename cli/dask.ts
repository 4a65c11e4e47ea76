/**
 * The `dask` command: one program for all roles and for the client's subcommands (the table in `client.ts`).
 * Each subcommand is loaded on demand, so that a role starts as fast as from its own entry point.
 */

import { runtime } from "../internal/js_runtime_compat.ts";
import { commandList } from "./commands/command_group.ts";
import { setCommandName } from "./program/command_name.ts";
import { UsageError } from "./flags/flags.ts";
import { printText, runProgram, runRole, VERSION } from "./program/run_as_process.ts";

/** A subcommand that sets up a cluster, or needs code that the client does not load, such as its roles. */
interface SetupCommand {
  /** One line for `--help`. */
  readonly about: string;
  /** Runs the subcommand, and exits the process. */
  readonly run: (args: readonly string[]) => Promise<never>;
}

const SETUP_COMMANDS: Readonly<Record<string, SetupCommand>> = {
  certs: {
    about: "Creates the certificates of a cluster, and a configuration file for each role.",
    run: (args) =>
      runProgram(
        "create",
        async () => (await import("./certs/create_certificates.ts")).createCertificates(args),
      ),
  },
  scheduler: {
    about: "Starts a scheduler.",
    run: (args) =>
      runRole("scheduler", async (_, stop) => (await import("./scheduler.ts")).startScheduler(args, stop)),
  },
  worker: {
    about: "Starts workers.",
    run: (args) =>
      runRole("worker", async (_, stop) => (await import("./worker.ts")).startWorkers(args, stop)),
  },
  sql: {
    about: "Runs an SQL query on files, here or on a cluster.",
    run: (args) => runProgram("client", async () => (await import("./commands/sql/sql.ts")).runSql(args)),
  },
  token: {
    about: "Creates a token with which workers join.",
    run: (args) => runProgram("create", async () => (await import("./commands/token.ts")).createToken(args)),
  },
  journal: {
    about: "Shows what is in a scheduler's journal.",
    run: (args) =>
      runProgram("scheduler", async () => (await import("./commands/journal.ts")).showJournal(args)),
  },
};

/**
 * Runs the subcommand that the arguments name, and exits the process. A first argument `--as=NAME` gives the
 * name under which the command is installed, which Deno does not pass on.
 */
export async function runDask(): Promise<never> {
  const given = /^--as=(.+)$/.exec(runtime.args[0] ?? "")?.[1];
  const program = given ?? "dask";
  setCommandName(program);
  const [name = "--help", ...args] = runtime.args.slice(given === undefined ? 0 : 1);
  const setup = Object.hasOwn(SETUP_COMMANDS, name) ? SETUP_COMMANDS[name] : undefined;
  if (setup !== undefined) return await setup.run(args);
  return await runProgram("client", async () => {
    if (name === "--version") return void printText(`${VERSION}\n`);
    const { runClient, SUBCOMMANDS } = await import("./client.ts");
    if (Object.hasOwn(SUBCOMMANDS, name)) return await runClient([name, ...args]);
    const all = { ...SETUP_COMMANDS, ...SUBCOMMANDS };
    if (name === "--help") {
      return void printText(`Usage: ${program} COMMAND [OPTIONS]\n\n${commandList(all)}`);
    }
    throw new UsageError(`"${name}" is not a command; the commands are ${Object.keys(all).join(", ")}`);
  });
}
