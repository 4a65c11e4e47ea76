/**
 * Command lines of tools and benchmarks.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import { type Flags, helpText, type ParsedFlags, parseFlags, UsageError } from "../cli/flags.ts";
import { say } from "./run.ts";

const ABOUT = "The comment at the top of that file describes it.";

/**
 * Parses flags as roles do. Ends the program after `--help`, and if a flag is wrong.
 *
 * @param takesOthers Whether there may be arguments that are no flags. Default: no.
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
    say(error.message);
    Deno.exit(2);
  }
  say(helpText(`deno run -A ${fileURLToPath(Deno.mainModule)} [OPTIONS]`, ABOUT, all).trimEnd());
  Deno.exit(0);
}
