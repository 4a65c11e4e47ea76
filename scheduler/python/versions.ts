/**
 * Versions of Python's packages: who is too old for this scheduler, and who differs
 * (`distributed/versions.py`).
 *
 * @module
 */

import type { Versions } from "../../protocol/messages/types/facts.ts";

/** First release of `distributed` whose clients send graphs as expressions, and whose workers read these. */
const OLDEST = { year: 2025, month: 4 };

/** Packages whose version matters in the scheduler, too. */
const OF_SCHEDULER = new Set(["cloudpickle", "dask", "distributed", "lz4", "python", "toolz", "tornado"]);

/** Returns why a client or a worker can't be served; undefined if it can, or does not tell its version. */
export function tooOld({ packages }: Versions): string | undefined {
  const { distributed: version } = packages as { readonly distributed?: string | null };
  const [, year, month] = /^(\d+)\.(\d+)/.exec(version ?? "") ?? [];
  if (year === undefined || Number(year) > OLDEST.year) return undefined;
  if (Number(year) === OLDEST.year && Number(month) >= OLDEST.month) return undefined;
  return `distributed ${version} is too old for this scheduler, which needs ${OLDEST.year}.${OLDEST.month}.0 or later. ` +
    `Upgrade it with: pip install --upgrade "dask[distributed]"`;
}

/**
 * Returns a table of the packages that a client or a worker has in another version than the others; an empty
 * text if there are none. It is the table that Dask's scheduler sends, and that its clients and workers show
 * as a warning.
 *
 * @param name What the client or worker is called in the table.
 * @param workers Versions of Python's workers. The first one's are taken for the scheduler's, because a
 * worker does here what depends on them in Dask's scheduler.
 */
export function mismatchedVersions(source: Versions, name: string, workers: readonly Versions[]): string {
  const [scheduler] = workers;
  const isOfPython = Object.keys(source.packages).length > 0;
  if (scheduler === undefined || !isOfPython) return "";
  const packages = new Set([source, ...workers].flatMap((versions) => Object.keys(versions.packages)));
  const rows = [...packages].sort().flatMap((name) => {
    const ofWorkers = new Set(workers.map((versions) => versionOf(versions, name)));
    const [own, ofScheduler] = [versionOf(source, name), versionOf(scheduler, name)];
    const all = new Set([own, ...OF_SCHEDULER.has(name) ? [ofScheduler] : [], ...ofWorkers]);
    return all.size > 1 ? [[name, own, ofScheduler, shown(ofWorkers)]] : [];
  });
  if (rows.length === 0) return "";
  return `Mismatched versions found\n\n${table(["Package", name, "Scheduler", "Workers"], rows)}`;
}

function versionOf({ packages }: Versions, name: string): string {
  return Object.hasOwn(packages, name) ? packages[name] ?? "None" : "MISSING";
}

/** Returns versions as Python writes them: a set, if there are several. */
function shown(versions: ReadonlySet<string>): string {
  const [first = ""] = versions;
  if (versions.size === 1) return first;
  const texts = [...versions].sort().map((version) => version === "None" ? version : `'${version}'`);
  return `{${texts.join(", ")}}`;
}

/** Dask's `asciitable`. */
function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = columns.map((name, i) => Math.max(name.length, ...rows.map((row) => row[i]?.length ?? 0)));
  const line = (cells: readonly string[]) =>
    `|${cells.map((cell, i) => ` ${cell.padEnd(widths[i] ?? 0)} |`).join("")}`;
  const bar = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  return [bar, line(columns), bar, ...rows.map(line), bar].join("\n");
}
