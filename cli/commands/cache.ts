/** The `dask cache list|clear FOLDER` command. It needs no cluster. */

import { absoluteFolder, CACHE_FOLDER } from "../../client/cache/location.ts";
import { sum } from "../../internal/sum.ts";
import { bytesText } from "../../internal/units.ts";
import { commandLine } from "../program/command_name.ts";
import { type Flags, helpText, parseFlags, UsageError } from "../flags/flags.ts";
import { printText } from "../program/run_as_process.ts";
import type { Subcommand } from "./subcommand.ts";
import { table } from "../program/table.ts";

const FLAGS: Flags = {
  name: { type: "string", value: "NAME", help: "Only the entries of the function with this name" },
  help: { type: "boolean", help: "Show this help and exit" },
};

/** The `cache` command. */
export const CACHE: Subcommand = {
  about: "Lists or clears the results in a cache, a folder or an s3: URL",
  run: async (args) => {
    const { on, text, positional: [action, folder, more] } = parseFlags(args, FLAGS);
    if (on["help"] === true) {
      return printText(
        helpText(`${commandLine("cache")} list|clear [OPTIONS] FOLDER`, `${CACHE.about}.`, FLAGS),
      );
    }
    if (action !== "list" && action !== "clear") throw new UsageError('"list" or "clear" must come first');
    if (folder === undefined) throw new UsageError("FOLDER is missing");
    if (more !== undefined) throw new UsageError(`"${more}" is not expected: cache takes only one folder`);
    if (!CACHE_FOLDER.accepts(folder)) throw new UsageError(`FOLDER must be ${CACHE_FOLDER.wanted}`);
    const { CacheFolder } = await import("../../runtime/cache/cache_folder.ts");
    const cache = new CacheFolder(absoluteFolder(folder));
    if (action === "clear") return printText(`Deleted ${entriesText(await cache.clear(text["name"]))}\n`);
    const entries = await cache.list(text["name"]);
    if (entries.length > 0) {
      printText(`${table(["key", "bytes"], entries.map(({ key, size }) => [key, size]))}\n`);
    }
    printText(`${entriesText(entries.length)}, ${bytesText(sum(entries, ({ size }) => size))}\n`);
  },
};

function entriesText(count: number): string {
  return `${count.toLocaleString("en")} ${count === 1 ? "entry" : "entries"}`;
}
