/** Turns the measurements of TPC-H into tables, and compares them with the targets. */

import { sum } from "../../internal/sum.ts";

/** The systems by their names on the command line, with their titles, in the order of the columns. */
export const TITLES = {
  ours: "this package",
  dask: "Dask DataFrame",
  daft: "Daft on Ray",
  duckdb2: "DuckDB, two threads",
  duckdb1: "DuckDB, one thread",
  ours8: "eight partitions",
} as const;

/** A system's name on the command line. */
export type SystemName = keyof typeof TITLES;

/** The seconds that a query took. */
export interface Times {
  readonly wall: number;
  /** Of all processes. Only `ours8` and DuckDB have it. */
  readonly cpu?: number;
  /** Of the longest chain of tasks. Only `ours8` has it. */
  readonly chain?: number;
}

/** The times of the queries that gave the right result, and why the others have none, by number. */
export interface Outcomes {
  readonly times: ReadonlyMap<number, Times>;
  readonly problems: ReadonlyMap<number, string>;
}

/** The measurements at one scale. */
export interface Measured {
  readonly scale: number;
  readonly queries: readonly number[];
  readonly systems: Partial<Record<SystemName, Outcomes>>;
}

const NAMES = Object.keys(TITLES) as SystemName[];

const seconds = (value: number): string => `${value.toFixed(2)} s`;
const factor = (value: number): string => `${value.toFixed(2)}×`;

function tableOf(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  const [head, ...body] = [headings, ...rows].map((cells) => `| ${cells.join(" | ")} |`);
  return [head, `|---|${"--:|".repeat(headings.length - 1)}`, ...body].join("\n");
}

/** Returns the ratio of two sums over the queries that both have finished; NaN if there is none. */
function ratio(a?: Outcomes, b?: Outcomes, field: keyof Times = "wall"): number {
  const common = [...a?.times.keys() ?? []].filter((number) => b?.times.has(number));
  const [above, below] = [a, b].map((of) => sum(common, (number) => of?.times.get(number)?.[field] ?? NaN));
  return (above as number) / (below as number);
}

function total(outcomes: Outcomes | undefined, field: keyof Times = "wall"): number {
  return outcomes === undefined ? NaN : sum([...outcomes.times.values()], (times) => times[field] ?? NaN);
}

/** Returns a table with the time of each query. */
export function queryTable({ scale, queries, systems }: Measured): string {
  const names = NAMES.filter((name) => name in systems);
  const cellOf = (name: SystemName, number: number): string => {
    const { wall, cpu = NaN, chain } = systems[name]?.times.get(number) ?? {};
    if (wall === undefined) return "none";
    return chain === undefined ? seconds(wall) : `CPU ${seconds(cpu)}, chain ${seconds(chain)}`;
  };
  return tableOf(
    [`scale ${scale}`, ...names.map((name) => TITLES[name])],
    queries.map((number) => [`Q${number}`, ...names.map((name) => cellOf(name, number))]),
  );
}

/** Returns the sums of all scales, their growth from the first scale, and the queries that have no time. */
export function summary(all: readonly Measured[]): string {
  const names = NAMES.filter((name) => name !== "ours8" && all.some(({ systems }) => name in systems));
  const rows = all.flatMap((measured) => {
    const sums = [`scale ${measured.scale}, sum`, ...names.map((name) => sumCell(measured, name))];
    const [first = measured] = all;
    if (measured === first) return [sums];
    const growths = names.map((name) => ratio(measured.systems[name], first.systems[name]));
    return [sums, [`growth from scale ${first.scale}`, ...growths.map((of) => of > 0 ? factor(of) : "")]];
  });
  const problems = all.flatMap((measured) => problemsOf(measured, NAMES)).map((line) => `- ${line}`);
  return [
    tableOf(["TPC-H", ...names.map((name) => TITLES[name])], rows),
    ...all.flatMap(partitionedText),
    ...problems.length > 0 ? [problems.join("\n")] : [],
  ].join("\n\n");
}

function sumCell({ queries, systems }: Measured, name: SystemName): string {
  const outcomes = systems[name];
  if (outcomes === undefined) return "";
  const { size } = outcomes.times;
  const against = name === "ours" ? NaN : ratio(outcomes, systems.ours);
  return seconds(total(outcomes)) + (size < queries.length ? ` for ${size} of ${queries.length}` : "") +
    (against > 0 ? ` (${factor(against)})` : "");
}

function partitionedText({ scale, systems: { ours8, duckdb1 } }: Measured): string[] {
  if (ours8 === undefined) return [];
  const [cpu, chain, against] = [total(ours8, "cpu"), total(ours8, "chain"), ratio(ours8, duckdb1, "cpu")];
  return [
    `With eight partitions at scale ${scale}, all processes used ${seconds(cpu)} of CPU` +
    `${against > 0 ? `, ${factor(against)} that of one DuckDB thread` : ""}. ` +
    `The longest chains of tasks took ${seconds(chain)}, or ${(100 * chain / cpu).toFixed(0)} % of that CPU.`,
  ];
}

function problemsOf({ scale, systems }: Measured, names: readonly SystemName[]): string[] {
  return names.flatMap((name) =>
    Array.from(
      Map.groupBy(systems[name]?.problems ?? [], ([, problem]) => problem),
      ([problem, some]) =>
        `Scale ${scale}, ${TITLES[name]}, ${some.map(([number]) => `Q${number}`).join(", ")}: ${problem}.`,
    )
  );
}

/** Returns a line for each target that was measured. They are meant for the scales 1 and 10. */
export function targets({ scale, systems }: Measured): string[] {
  const { ours, ours8, dask, daft, duckdb1, duckdb2 } = systems;
  const all: readonly (readonly [what: string, value: number, most: number])[] = scale > 1
    ? [["time, against Dask", ratio(ours, dask), 1]]
    : [
      ["time, against Dask", ratio(ours, dask), 0.5],
      ["time, against Daft", ratio(ours, daft), 0.5],
      ["time, against two DuckDB threads", ratio(ours, duckdb2), 2.5],
      ["CPU with eight partitions, against one DuckDB thread", ratio(ours8, duckdb1, "cpu"), 3.5],
      ["longest chains, against that CPU", total(ours8, "chain") / total(ours8, "cpu"), 1 / 3],
    ];
  return all.filter(([, value]) => value > 0).map(([what, value, most]) =>
    `${value <= most ? "met   " : "MISSED"} scale ${scale}, ${what}: ${factor(value)}, at most ${
      factor(most)
    }`
  );
}

/**
 * Returns what fails the benchmark: a query of this package without the right result, and up to scale 1 one
 * that is far slower than DuckDB, whose order of joins can turn bad on reduced tables.
 */
export function failures(measured: Measured): string[] {
  const { scale, systems: { ours, duckdb1 } } = measured;
  const slow = [...scale > 1 ? [] : ours?.times ?? []].flatMap(([number, { wall }]) => {
    const most = 3 * (duckdb1?.times.get(number)?.wall ?? Infinity) + 1;
    const limit = `three times one DuckDB thread's time plus a second, ${seconds(most)}`;
    return wall > most ? [`Scale ${scale}, Q${number} took ${seconds(wall)}, more than ${limit}.`] : [];
  });
  return [...problemsOf(measured, ["ours", "ours8"]), ...slow];
}
