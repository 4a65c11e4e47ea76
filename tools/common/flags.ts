/** Parses the command lines of tools and benchmarks. */

import { fileURLToPath } from "node:url";
import { type Flags, helpText, type ParsedFlags, parseFlags, UsageError } from "../../cli/flags/flags.ts";
import { printLine } from "./run.ts";

const ABOUT = "The comment at the top of that file describes it.";

/**
 * Parses flags with the parser of the scheduler's and worker's command lines. Exits the process after
 * `--help`, and on an invalid flag.
 *
 * @param takesOthers Whether positional arguments are allowed. Default: false.
 */
export function toolFlags(args: readonly string[], flags: Flags, takesOthers = false): ParsedFlags {
  const all: Flags = { ...flags, help: { type: "boolean", help: "Show this text" } };
  try {
    const parsed = parseFlags(args, all);
    const [other] = parsed.positional;
    if (other !== undefined && !takesOthers) {
      throw new UsageError(
        `"${other}" is not an option, and this command takes no other arguments; see --help`,
      );
    }
    if (parsed.on["help"] !== true) return parsed;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    printLine(error.message);
    Deno.exit(2);
  }
  printLine(helpText(`deno run -A ${fileURLToPath(Deno.mainModule)} [OPTIONS]`, ABOUT, all).trimEnd());
  Deno.exit(0);
}
