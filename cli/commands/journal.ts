/** The `dask journal FILE` command. It needs no scheduler, and does not stop one that has the file open. */

import { printable } from "../../internal/escape_for_display.ts";
import { bytesText } from "../../internal/units.ts";
import { type JournalSummary, summarizeJournal, SUMMARY_STATES } from "../../scheduler/journal_summary.ts";
import { commandLine } from "../program/command_name.ts";
import { type Flags, helpText, parseFlags, UsageError } from "../flags/flags.ts";
import { asciiJson } from "../program/json.ts";
import { printText } from "../program/run_as_process.ts";
import { table } from "../program/table.ts";

/** Maximum number of rows in each table, so that a large journal does not flood the terminal. */
const LISTED = 30;

const ABOUT = "Shows what is in a scheduler's journal, without values or arguments.";

const FLAGS: Flags = {
  json: { type: "boolean", help: "Print the complete lists as JSON" },
  help: { type: "boolean", help: "Show this help and exit" },
};

/**
 * Prints the contents of the journal that the arguments name.
 *
 * @throws {UsageError} If the arguments are wrong.
 * @throws {DistributedError} With code `JOURNAL_DAMAGED`, `JOURNAL_VERSION` or `JOURNAL_FILE`.
 */
export async function showJournal(args: readonly string[]): Promise<undefined> {
  const { on, positional: [path, more] } = parseFlags(args, FLAGS);
  if (on["help"] === true) {
    return void printText(helpText(`${commandLine("journal")} [OPTIONS] FILE`, ABOUT, FLAGS));
  }
  if (path === undefined) throw new UsageError("FILE is missing");
  if (more !== undefined) throw new UsageError(`"${more}" is not expected: journal takes only one file`);
  const summary = await summarizeJournal(path);
  printText(on["json"] === true ? asciiJson(summary) : summaryText(path, summary));
}

function summaryText(path: string, summary: JournalSummary): string {
  const { clients, workers, tasks, datasets, variables, queues, semaphores, plugins } = summary;
  const head = [
    `Journal    ${path}, ${bytesText(summary.bytes)}`,
    `Versions   schema ${summary.schemaVersion}, payloads ${summary.payloadVersion}`,
    `Scheduler  ${summary.scheduler ?? "none yet"}`,
    `Functions  ${summary.functions.toLocaleString("en")}`,
  ];
  const sections = [
    section("Clients", ["id", "host"], clients, (one) => [one.id, one.host]),
    section(
      "Workers",
      ["name", "address", "threads"],
      workers,
      (one) => [one.name, one.address, one.threads],
    ),
    section(
      "Tasks",
      ["name", ...SUMMARY_STATES],
      tasks,
      (one) => [one.name, ...SUMMARY_STATES.map((state) => one[state])],
    ),
    section("Fire-and-forget tasks", ["key"], summary.fireAndForget, Array.of),
    section("Datasets", ["name", "futures"], datasets, (one) => [one.name, one.futures]),
    section("Variables", ["name", "holds"], variables, (one) => [one.name, one.holds]),
    section(
      "Queues",
      ["name", "items", "unacknowledged", "capacity"],
      queues,
      (one) => [one.name, one.items, one.unacknowledged, one.capacity ?? "unlimited"],
    ),
    section(
      "Locks and semaphores",
      ["name", "leases", "limit"],
      semaphores,
      (one) => [one.name, one.leases, one.maxLeases],
    ),
    section("Locks that a MultiLock holds", ["name"], summary.multiLocks, Array.of),
    section("Events that are set", ["name"], summary.events, Array.of),
    section("Metadata", ["name"], summary.metadata, Array.of),
    section("Plugins", ["name", "role", "runtime"], plugins, (one) => [one.name, one.role, one.runtime]),
    section("Workers and tokens that 0.3 revoked", ["id"], summary.revoked, Array.of),
  ].flat();
  const body = sections.length > 0
    ? sections
    : ["The journal has no clients, workers, tasks or shared values."];
  return `${[head.map(printable).join("\n"), ...body].join("\n\n")}\n`;
}

/** Returns a title and a table, or nothing if there are no items. */
function section<Item>(
  title: string,
  columns: readonly string[],
  items: readonly Item[],
  cellsOf: (item: Item) => (string | number)[],
): string[] {
  if (items.length === 0) return [];
  const rows = items.slice(0, LISTED).map((item) => cellsOf(item));
  const rest = (items.length - rows.length).toLocaleString("en");
  return [title, table(columns, rows) + (items.length > LISTED ? `\n… and ${rest} more; see --json` : "")];
}
