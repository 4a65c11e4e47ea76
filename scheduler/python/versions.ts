/**
 * Checks the package versions of Python peers: refuses releases that are too old, and reports mismatches
 * (`distributed/versions.py`).
 */

import type { Versions } from "../../protocol/messages/monitoring/cluster_info.ts";

/** The oldest supported release of `distributed`: the first in which graphs are sent as expressions. */
const OLDEST = { year: 2025, month: 4 };

/** Packages for which Dask also compares the scheduler's version. */
const OF_SCHEDULER = new Set(["cloudpickle", "dask", "distributed", "lz4", "python", "toolz", "tornado"]);

/** Returns why a Python peer is too old; undefined if it is new enough, or reports no version. */
export function tooOld({ packages }: Versions): string | undefined {
  const { distributed: version } = packages as { readonly distributed?: string | null };
  const [, year, month] = /^(\d+)\.(\d+)/.exec(version ?? "") ?? [];
  if (year === undefined || Number(year) > OLDEST.year) return undefined;
  if (Number(year) === OLDEST.year && Number(month) >= OLDEST.month) return undefined;
  return `distributed ${version} is too old for this scheduler, which needs ${OLDEST.year}.${OLDEST.month}.0 or later. ` +
    `Upgrade it with: pip install --upgrade "dask[distributed]"`;
}

/**
 * Returns a table of the packages whose versions differ between a peer and the cluster; an empty string if
 * none do. It is the table that Dask's scheduler sends, and that its clients and workers show as a warning.
 *
 * @param name Column title for the client or worker.
 * @param workers Versions of the Python workers. The first worker stands in for the scheduler, because here a
 * worker does the work that depends on these packages.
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

/** Formats versions as Python would: a single version as it is, and several as a set literal. */
function shown(versions: ReadonlySet<string>): string {
  const [first = ""] = versions;
  if (versions.size === 1) return first;
  const texts = [...versions].sort().map((version) => version === "None" ? version : `'${version}'`);
  return `{${texts.join(", ")}}`;
}

/** Formats a plain-text table, like Dask's `asciitable`. */
function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = columns.map((name, i) => Math.max(name.length, ...rows.map((row) => row[i]?.length ?? 0)));
  const line = (cells: readonly string[]) =>
    `|${cells.map((cell, i) => ` ${cell.padEnd(widths[i] ?? 0)} |`).join("")}`;
  const bar = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  return [bar, line(columns), bar, ...rows.map(line), bar].join("\n");
}
