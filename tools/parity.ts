/**
 * Writes `docs/parity.md`, which lists each public member of Dask's classes, each flag and each setting, with
 * its equivalent here. The names come from the installed Python package.
 *
 * Run with `deno task docs parity`. `--check` compares the page instead of writing it; `--offline` reads the
 * names from the existing page.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import type { Flags } from "../cli/flags.ts";
import { SCHEDULER_FLAGS } from "../cli/scheduler.ts";
import { WORKER_FLAGS } from "../cli/worker.ts";
import { builtIn, UNUSED } from "../runtime/config/defaults.ts";
import { root } from "./package.ts";
import { FLAGS, type Note, NOTES, SETTINGS, type State } from "./parity/notes.ts";
import {
  type Difference,
  DIFFERENCES,
  SCENARIOS,
  WORKER_DIFFERENCES,
  WORKER_SCENARIOS,
} from "./parity/scenarios.ts";
import { printLine, run } from "./run.ts";

const PAGE = new URL("docs/parity.md", root);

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
  if (flag.refused === undefined) return ["same", flag.help];
  if (name.startsWith("--no-")) return ["same", "it is so anyway"];
  const reason = FLAGS[name];
  return reason === undefined ? ["absent", `refused by name: ${flag.refused}`] : ["needless", reason];
}

function settingNote(path: string): Note {
  if (builtIn(path) !== undefined) return ["same", "counts"];
  const reason = Object.entries(SETTINGS).find(([name]) => path === name || path.startsWith(`${name}.`))?.[1];
  if (reason !== undefined) return ["needless", reason];
  const isKnown = UNUSED.some((name) => path === name || path.startsWith(`${name}.`));
  return ["absent", isKnown ? "has no effect, and a warning says so" : "is not read"];
}

/** Returns the content of the page. Throws if a name has no entry in `parity/notes.ts`. */
export function parityPage({ version, ...names }: Names): string {
  const counts: Record<State, number> = { same: 0, different: 0, needless: 0, absent: 0 };
  const sections = Object.entries(names).map(([title, all]) => {
    const rows = all.map((name) => {
      const note = title === "configuration"
        ? settingNote(name)
        : title === "dask scheduler"
        ? flagNote(SCHEDULER_FLAGS, name)
        : title === "dask worker"
        ? flagNote(WORKER_FLAGS, name)
        : NOTES[title]?.[name];
      if (note === undefined) throw new Error(`tools/parity/notes.ts has no entry for ${title}.${name}`);
      counts[note[0]]++;
      return `| \`${name}\` | ${note[0]} | ${note[1].replaceAll("|", "\\|")} |`;
    });
    return `## ${title}\n\n| Dask | here | |\n|---|---|---|\n${rows.join("\n")}\n`;
  });
  return `# Parity with Dask

Each public member of Dask's \`Client\`, \`Future\`, \`as_completed\`, \`LocalCluster\` and \`Security\`, each flag and
each setting of \`distributed\` ${version}, and what it is here. \`deno task docs parity\` writes this page from
the installed Python package: ${countsText(counts)}.

"Needless" is what is Python's own, deprecated by Dask, or replaced by a standard of the web. "Absent" is
missing: a test fails if there is any.

${sections.join("\n")}
${scenarioSection()}`;
}

function countsText({ same, different, needless, absent }: Record<State, number>): string {
  return `${same} the same, ${different} different, ${needless} needless, ${absent} absent`;
}

/** A row of the page. */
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
    const [, name, state] = /^\| `([^`]+)` \| (same|different|needless|absent) \|/.exec(line) ?? [];
    if (name !== undefined) rows.push({ section, name, state: state as State });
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

/** Counts the rows of a page by section and state. */
export function countRows(page: string): Record<string, Record<State, number>> {
  const counts: Record<string, Record<State, number>> = {};
  for (const { section, state } of rowsOf(page)) {
    const own = counts[section] ??= { same: 0, different: 0, needless: 0, absent: 0 };
    own[state]++;
  }
  return counts;
}

/** Returns the sections on how the scheduler's and the worker's state machines differ from Dask's. */
function scenarioSection(): string {
  const rows = differenceRows(DIFFERENCES);
  const workerRows = differenceRows(WORKER_DIFFERENCES);
  return `## The scheduler's decisions

\`tests/vectors/scheduler-state.json\` has ${SCENARIOS} recordings of Dask's scheduler: what clients and workers said, and
after each message the answers, the transitions and the whole state. Replayed on this scheduler, ${
    SCENARIOS - rows.length
  } are equal;
these are not:

| recording | Dask | here | where in Dask |
|---|---|---|---|
${rows.join("\n")}

The scheduler accepts a worker's claim to a replica only if it told the worker to fetch it. So the recordings
\`add-keys\` and \`amm-reduce\` are replayed with a request for those replicas added.

## A worker's decisions

\`tests/vectors/worker-state.json\` has ${WORKER_SCENARIOS} recordings of Dask's workers, of the same kind. Replayed on a worker
of this package, ${WORKER_SCENARIOS - workerRows.length} are equal; these are not:

| recording | Dask | here | where in Dask |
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
  const { pythonWithDask } = await import("./interop.ts");
  const names = Deno.args.includes("--offline")
    ? namesIn(await Deno.readTextFile(PAGE))
    : await namesOf(await pythonWithDask());
  const page = parityPage(names);
  for (const [section, counts] of Object.entries(countRows(page))) {
    printLine(`${section.padEnd(16)} ${countsText(counts)}`);
  }
  if (!Deno.args.includes("--check")) await Deno.writeTextFile(PAGE, page);
  else if (await Deno.readTextFile(PAGE) !== page) {
    printLine("docs/parity.md is out of date: run deno task docs parity");
    Deno.exitCode = 1;
  }
}
