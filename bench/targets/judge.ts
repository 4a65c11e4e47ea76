/**
 * Lines of the table of targets: whether a target is reached, and how that is written.
 *
 * @module
 */

import type { Kind, Protocol } from "../clusters.ts";

/** One measurement beside its target. */
export interface Reading {
  /** The number that is judged. */
  readonly value: number;
  /** The same for people, with the numbers that it comes from. */
  readonly text: string;
  /** Whether it is good enough. Nothing if it is only reported. */
  readonly isReached?: boolean;
  /** Scheme of the links, if there are any. */
  readonly link?: Protocol;
}

/** A line of the table. A row of targets has one or more. */
export interface Line {
  /** What is measured. */
  readonly what: string;
  /** What it should be. */
  readonly target: string;
  /** What it is; or why that is not known. */
  readonly readings: readonly Reading[] | string;
  /** Whether the target holds for `tcp`, too. Default: it is only reported. */
  readonly tcpCounts?: boolean;
}

const HEAD = ["| what | target | measured (tls; tcp) | reached |", "|---|---|---|---|"];

/** Returns a number with three digits that count, or as a whole number if it has more. */
export function figure(value: number): string {
  return value.toLocaleString(
    "en",
    value >= 100 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 },
  );
}

/** Returns the reading of how many times as fast this package is, from its rate and the other's. */
export function faster(ours: number, theirs: number, unit: string, least: number): Reading {
  const value = ours / theirs;
  const text = `${figure(value)}× (${figure(ours)} against ${figure(theirs)} ${unit})`;
  return { value, text, isReached: value >= least };
}

/** Returns the reading of which part of the other's time or memory this package takes. */
export function smaller(ours: number, theirs: number, unit: string, most: number): Reading {
  const value = ours / theirs;
  const part = value < 0.5 ? `1/${figure(1 / value)}` : `${figure(value)}×`;
  return {
    value,
    text: `${part} (${figure(ours)} against ${figure(theirs)} ${unit})`,
    isReached: value <= most,
  };
}

/** Returns the reading of a number that has a limit. */
export function atMost(value: number, unit: string, most: number): Reading {
  return { value, text: `${figure(value)}${unit}`, isReached: value <= most };
}

/** Returns a reading that is reached if the first is, or the second, which compares with `other`. */
export function either(first: Reading, second: Reading, other: string): Reading {
  const isReached = first.isReached === true || second.isReached === true;
  return { value: first.value, text: `${first.text}, of ${other} ${second.text}`, isReached };
}

/** Returns a reading for each scheme; by default for both. */
export function overLinks(
  read: (link: Protocol) => Reading,
  links: readonly Protocol[] = ["tls", "tcp"],
): Reading[] {
  return links.map((link) => ({ ...read(link), link }));
}

/** Returns a line without a target, for what was measured over `tls` without this package. */
export function bareLine(what: string, { value, text }: Reading): Line {
  const readings = Number.isFinite(value)
    ? [{ value, text, link: "tls" } as const]
    : "it failed, and the run printed why";
  return { what: `without this package: ${what}`, target: "none", readings };
}

/** A time that should be a small part of Dask's. */
export interface PartOfDask {
  /** What is measured. */
  readonly what: string;
  /** How many times as long Dask should take. */
  readonly times: number;
  /** Unit of all times. */
  readonly unit: string;
  /** Returns the time of a package. */
  readonly timeOf: (kind: Kind, link: Protocol) => number;
  /** A program without this package that does no work, and its time. */
  readonly bare: readonly [what: string, time: number];
}

/** Returns the line of such a target, and one that tells what it leaves beside the bare program. */
export function partOfDask({ what, times, unit, timeOf, bare: [program, bare] }: PartOfDask): Line[] {
  const read = (time: number, link: Protocol) => smaller(time, timeOf("python", link), unit, 1 / times);
  const { value, text } = read(bare, "tls");
  const left = timeOf("python", "tls") / times - bare;
  return [
    {
      what,
      target: `≤ 1/${times} of Dask's`,
      readings: overLinks((link) => read(timeOf("deno", link), link)),
    },
    bareLine(program, {
      value,
      text: `${text}, which leaves ${left > 0 ? `${figure(left)} ${unit}` : "nothing"}`,
    }),
  ];
}

/** Says whether a line's target is reached. */
export function verdictOf({ readings, tcpCounts = false }: Line): "yes" | "no" | "not measured" | "reported" {
  if (typeof readings === "string") return "not measured";
  const counting = readings.filter(({ link }) => tcpCounts || link !== "tcp");
  if (counting.length === 0 || counting.some(({ value }) => !Number.isFinite(value))) return "not measured";
  if (counting.some(({ isReached }) => isReached === false)) return "no";
  return counting.every(({ isReached }) => isReached === true) ? "yes" : "reported";
}

/** Returns a line of a row in Markdown. It begins with the row's name, by which a later run finds it. */
export function markdownOf(row: string, line: Line): string {
  const { what, target, readings } = line;
  const measured = typeof readings === "string"
    ? readings
    : readings.map(({ text, link }) =>
      link !== undefined && readings.length === 1 ? `${text}; ${link} only` : text
    )
      .join("; ");
  const verdict = verdictOf(line);
  const cells = [`\`${row}\`: ${what}`, target, measured, verdict === "no" ? "**no**" : verdict];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}

/** Returns the table of the rows in `order`. Those that were not measured keep their lines of `old`. */
export function tableOf(
  order: readonly string[],
  measured: ReadonlyMap<string, readonly Line[]>,
  old = "",
): string {
  const lines = order.flatMap((row) =>
    measured.get(row)?.map((line) => markdownOf(row, line)) ??
      old.split("\n").filter((line) => line.startsWith(`| \`${row}\`:`))
  );
  return [...HEAD, ...lines].join("\n");
}

/** Returns the section of the page after a run. If rows of `old` stay, a note says which are newer. */
export function sectionOf(
  order: readonly string[],
  measured: ReadonlyMap<string, readonly Line[]>,
  facts: string,
  old: string,
): string {
  const table = tableOf(order, measured, old);
  if (table === tableOf(order, measured)) return `${facts}\n\n${table}`;
  const [oldFacts, , ...notes] = old.trim().split("\n\n");
  const names = Array.from(measured.keys(), (name) => `\`${name}\``).join(", ");
  return [oldFacts, table, ...notes, `Measured later: ${names}. ${facts}`].join("\n\n");
}
