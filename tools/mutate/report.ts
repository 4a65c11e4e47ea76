/** Formats the results of a mutation run. */

import type { Judged, Outcome } from "./judge.ts";

/** Whether a test detected the mutant. */
export function isNoticed({ outcome }: Judged): boolean {
  return outcome === "killed" || outcome === "timed out";
}

/** Returns the fraction of mutants that were detected, from 0 to 1. */
export function score(judged: readonly Judged[]): number {
  return judged.length === 0 ? 1 : judged.filter(isNoticed).length / judged.length;
}

/** Formats the counts as a table with one row per folder and one for the total. */
export function table(judged: readonly Judged[], folders: readonly string[]): string {
  const header = ["folder", "mutants", "killed", "timed out", "survived", "not reached", "score"];
  const rows = folders.map((folder) =>
    row(folder, judged.filter(({ mutant }) => mutant.path.startsWith(`${folder}/`)))
  );
  const lines = [header, ...rows, ...(folders.length > 1 ? [row("all", judged)] : [])];
  const widths = header.map((_, column) => Math.max(...lines.map((line) => (line[column] ?? "").length)));
  return lines.map((line) =>
    line.map((cell, i) => i === 0 ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0)).join("  ")
  ).join("\n");
}

function row(name: string, judged: readonly Judged[]): string[] {
  const count = (outcome: Outcome): string => String(judged.filter((one) => one.outcome === outcome).length);
  const counts = (["killed", "timed out", "survived", "not reached"] as const).map(count);
  return [name, String(judged.length), ...counts, `${(100 * score(judged)).toFixed(1)} %`];
}

/** Returns a line for each mutant that no test detected, sorted by file and position. */
export function survivors(judged: readonly Judged[]): string[] {
  const left = judged.filter((one) => !isNoticed(one));
  left.sort(({ mutant: a }, { mutant: b }) =>
    a.path === b.path ? a.line - b.line || a.column - b.column : a.path < b.path ? -1 : 1
  );
  return left.map(describe);
}

/** Describes a mutant in one line. */
export function describe({ mutant, outcome }: Judged): string {
  const { path, line, column, kind, original, replacement } = mutant;
  const change = `${short(original)} → ${short(replacement) || "nothing"}`;
  return `${path}:${line}:${column} ${kind}: ${change}${outcome === "not reached" ? " (not reached)" : ""}`;
}

function short(code: string): string {
  const flat = code.replace(/\s+/g, " ");
  return flat.length <= 100 ? flat : `${flat.slice(0, 60)} … ${flat.slice(-35)}`;
}
