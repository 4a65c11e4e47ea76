/**
 * Writes `docs/reference/parity.md`, which lists each public member of Dask's classes, each flag and each
 * setting, with its equivalent here. The names come from the installed Python package.
 *
 * Run with `deno task docs parity`. `--check` compares the page instead of writing it; `--offline` reads the
 * names from the existing page.
 */

import { fileURLToPath } from "node:url";
import type { Flags } from "../../cli/flags/flags.ts";
import { SCHEDULER_FLAGS } from "../../cli/scheduler.ts";
import { WORKER_FLAGS } from "../../cli/worker.ts";
import { builtIn, UNUSED } from "../../runtime/config/defaults.ts";
import { root } from "../common/package.ts";
import { DIFFERENT, FLAGS, type Note, NOTES, SETTINGS, type State } from "./parity/notes.ts";
import {
  type Difference,
  DIFFERENCES,
  SCENARIOS,
  WORKER_DIFFERENCES,
  WORKER_SCENARIOS,
} from "./parity/scenarios.ts";
import { printLine, run } from "../common/run.ts";

const PAGE = new URL("docs/reference/parity.md", root);

/** Common start of all settings, which the page leaves out. */
const SETTING_PREFIX = "distributed.";

/** Dask's names, grouped by class, command or `configuration`, and Dask's version. */
type Names = Readonly<Record<string, readonly string[]>> & { readonly version: string };

/** Reads Dask's names from the package that `python` has installed. */
export async function namesOf(python: string): Promise<Names> {
  const script = fileURLToPath(new URL("parity/names.py", import.meta.url));
  const { code, output } = await run([python, script], { quiet: true });
  if (code !== 0) throw new Error(`Cannot read Dask's names from Python: ${output}`);
  return JSON.parse(output.slice(output.indexOf("{")));
}

function flagNote(flags: Flags, name: string): Note {
  const bare = name.replace(/^--(no-)?/, "");
  const flag = flags[name.slice(2)] ?? flags[bare];
  if (flag === undefined) return ["absent", "refused as unknown"];
  if (flag.refused === undefined) return supportedNote(name);
  if (name.startsWith("--no-")) return ["needless", "accepted; the feature is always off"];
  const reason = FLAGS[name];
  return reason === undefined ? ["absent", `refused: ${flag.refused}`] : ["needless", reason];
}

function settingNote(path: string): Note {
  if (builtIn(path) !== undefined) return supportedNote(path);
  const reason = Object.entries(SETTINGS).find(([name]) => path === name || path.startsWith(`${name}.`))?.[1];
  if (reason !== undefined) return ["needless", reason];
  const isKnown = UNUSED.some((name) => path === name || path.startsWith(`${name}.`));
  return ["absent", isKnown ? "has no effect, and causes a warning" : "is not read"];
}

/** Returns the note of a flag or setting that has an effect. */
function supportedNote(name: string): Note {
  const difference = DIFFERENT[name];
  return difference === undefined ? ["same", ""] : ["different", difference];
}

function noteOf(section: string, name: string): Note {
  if (section === "configuration") return settingNote(`${SETTING_PREFIX}${name}`);
  if (section === "dask scheduler") return flagNote(SCHEDULER_FLAGS, name);
  if (section === "dask worker") return flagNote(WORKER_FLAGS, name);
  const note = NOTES[section]?.[name];
  if (note === undefined) throw new Error(`tools/docs/parity/notes.ts has no entry for ${section}.${name}`);
  return note;
}

/** Returns a section's table. Names with the same note share a row. */
function table(section: string, all: readonly string[]): string {
  const names = all.map((name) => name.replace(SETTING_PREFIX, "")).sort();
  const groups = Map.groupBy(names, (name) => {
    const [state, text] = noteOf(section, name);
    return `${state} | ${text.replaceAll("|", "\\|")}`;
  });
  const rows = Array.from(groups, ([note, group]) => `| \`${group.join("`, `")}\` | ${note} |`);
  return `## ${section}\n\n| Dask | Here | |\n|---|---|---|\n${rows.join("\n")}\n`;
}

/** Returns the content of the page. Throws if a name has no entry in `parity/notes.ts`. */
export function parityPage({ version, ...names }: Names): string {
  const tables = Object.entries(names).map(([section, all]) => table(section, all)).join("\n");
  return `# Parity with Dask

The equivalent here of each public name, flag and setting of Python's \`distributed\` ${version}, as written by
\`deno task docs parity\`: ${countsText(countStates(rowsOf(tables)))}.

"Same" means the same behaviour, apart from [the language](python.md#coming-from-python). "Needless" means
specific to Python, deprecated by Dask, or replaced by a web standard. "Absent" means missing without a
reason, which fails a test. Settings are shown without the prefix \`${SETTING_PREFIX}\`.

${tables}
${scenarioSection()}`;
}

function countsText({ same, different, needless, absent }: Record<State, number>): string {
  return `${same} the same, ${different} different, ${needless} needless, ${absent} absent`;
}

/** One of Dask's names on the page. */
interface Row {
  readonly section: string;
  readonly name: string;
  readonly state: State;
}

function rowsOf(page: string): Row[] {
  const rows: Row[] = [];
  let section = "";
  for (const line of page.split("\n")) {
    section = /^## (.*)$/.exec(line)?.[1] ?? section;
    const [, names, state] = /^\| `([^|]+)` \| (same|different|needless|absent) \|/.exec(line) ?? [];
    for (const name of names?.split("`, `") ?? []) rows.push({ section, name, state: state as State });
  }
  return rows;
}

/** Reads Dask's names from an existing page, for use without Python. */
export function namesIn(page: string): Names {
  const version = /`distributed` (\S+),/.exec(page)?.[1] ?? "";
  const sections = Array.from(Map.groupBy(rowsOf(page), ({ section }) => section), ([section, rows]) => {
    return [section, rows.map(({ name }) => name)] as const;
  });
  return { version, ...Object.fromEntries(sections) } as Names;
}

function countStates(rows: readonly Row[]): Record<State, number> {
  const counts = { same: 0, different: 0, needless: 0, absent: 0 };
  for (const { state } of rows) counts[state]++;
  return counts;
}

/** Counts the names on a page by section and state. */
export function countRows(page: string): Record<string, Record<State, number>> {
  const sections = Map.groupBy(rowsOf(page), ({ section }) => section);
  return Object.fromEntries(Array.from(sections, ([section, rows]) => [section, countStates(rows)]));
}

/** Returns the sections on how the scheduler's and the worker's state machines differ from Dask's. */
function scenarioSection(): string {
  const rows = differenceRows(DIFFERENCES);
  const workerRows = differenceRows(WORKER_DIFFERENCES);
  return `## The scheduler's decisions

\`tests/vectors/scheduler-state.json\` has ${SCENARIOS} recordings of Dask's scheduler, with its replies, transitions
and state after each message. This scheduler reproduces ${
  SCENARIOS - rows.length
} of them exactly. These differ:

| Recording | Dask | Here | Source in Dask |
|---|---|---|---|
${rows.join("\n")}

The scheduler accepts a worker's claim to a replica only if it told the worker to fetch it. So the recordings
\`add-keys\` and \`amm-reduce\` are replayed with a request for those replicas added.

## A worker's decisions

\`tests/vectors/worker-state.json\` has ${WORKER_SCENARIOS} such recordings of Dask's workers. A worker of this package
reproduces ${WORKER_SCENARIOS - workerRows.length} of them exactly. These differ:

| Recording | Dask | Here | Source in Dask |
|---|---|---|---|
${workerRows.join("\n")}
`;
}

function differenceRows(differences: Readonly<Record<string, Difference>>): string[] {
  return Object.entries(differences).map(([id, { source, dask, here }]) =>
    `| \`${id}\` | ${dask} | ${here} | ${source} |`
  );
}

if (import.meta.main) {
  const { pythonWithDask } = await import("../setup/python.ts");
  const names = Deno.args.includes("--offline")
    ? namesIn(await Deno.readTextFile(PAGE))
    : await namesOf(await pythonWithDask());
  const page = parityPage(names);
  for (const [section, counts] of Object.entries(countRows(page))) {
    printLine(`${section.padEnd(16)} ${countsText(counts)}`);
  }
  if (!Deno.args.includes("--check")) await Deno.writeTextFile(PAGE, page);
  else if (await Deno.readTextFile(PAGE) !== page) {
    printLine("docs/reference/parity.md is out of date: run deno task docs parity");
    Deno.exitCode = 1;
  }
}
