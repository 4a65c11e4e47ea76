/**
 * The name under which the user started this program, for help texts and hints: `dask`, another name for it,
 * or one of the entry points that `deno run` starts.
 */

const ROLE = "deno run --allow-net --allow-read jsr:@dask/distributed";

/** Command lines of the subcommands that have an entry point of their own. The others are the client's. */
const ENTRY_POINTS: Readonly<Record<string, string>> = {
  scheduler: `${ROLE}/scheduler`,
  worker: `${ROLE}/worker`,
  certs: "deno run --allow-read=DIR --allow-write=DIR jsr:@dask/distributed/security/create",
};

let name: string | undefined;

/** Records that this program is the `dask` command, started as `typed`. */
export function setCommandName(typed: string): void {
  name = typed;
}

/** Returns the name of the `dask` command; undefined if another entry point was started. */
export function commandName(): string | undefined {
  return name;
}

/** Returns what the user types to run `subcommand`, such as `dask worker`. */
export function commandLine(subcommand: string): string {
  if (name !== undefined) return `${name} ${subcommand}`;
  return ENTRY_POINTS[subcommand] ?? `${ROLE}/client ${subcommand}`;
}

/** Returns a short name for one of the client's subcommands, for use in a sentence, such as `dask story`. */
export function shortCommand(subcommand: string): string {
  return `${name ?? "client"} ${subcommand}`;
}
