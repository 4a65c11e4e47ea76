/** Argument parsing for commands that inspect either a live cluster or a dump file (`--from`). */

import { type ClusterDump, readDump } from "./dump.ts";
import { type Flags, type ParsedFlags, parseFlags, UsageError } from "../flags/flags.ts";
import { type CommandArguments, parseCommand, type ParsedCommand } from "./subcommand.ts";

/** Parsed arguments of an inspection command: either a cluster to connect to, or a loaded dump file. */
export type ClusterOrDump =
  | ParsedCommand & { readonly dump?: undefined }
  | { readonly dump: ClusterDump; readonly operand: string; readonly flags: ParsedFlags };

const FROM: Flags = {
  from: {
    type: "string",
    value: "FILE",
    help: "Read a file written by the dump command, instead of ADDRESS",
  },
};

/** Like {@linkcode parseCommand}, but also accepts `--from FILE` in place of an address. */
export async function parseClusterOrDump(
  name: string,
  about: string,
  args: readonly string[],
  own: CommandArguments = {},
): Promise<ClusterOrDump | undefined> {
  const known = { ...own.flags, ...FROM };
  const isFrom = args.some((arg) => arg === "--from" || arg.startsWith("--from="));
  if (!isFrom || args.includes("--help")) {
    return await parseCommand(name, about, args, { ...own, flags: known });
  }
  const flags = parseFlags(args, known);
  const [operand, ...rest] = own.operand === undefined ? ["", ...flags.positional] : flags.positional;
  if (operand === undefined) throw new UsageError(`${own.operand} is missing`);
  if (rest[0] !== undefined) throw new UsageError(`"${rest[0]}" is not expected: --from replaces ADDRESS`);
  return { dump: await readDump(flags.text["from"] ?? ""), operand, flags };
}
