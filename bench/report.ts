/**
 * Computes medians and ratios from the measurements of `dask.ts`, and writes benchmark tables to
 * `docs/reference/performance.md`.
 */

import { wrapped } from "../tools/common/wrap_text.ts";
import type { Kind, Protocol } from "./clusters.ts";

/** Sizes of the workloads. */
export interface Sizes {
  /** Rounds of map+gather and tree reduction per cluster. */
  readonly rounds: number;
  /** Tasks of one map. */
  readonly tasks: number;
  /** Leaves of one tree. */
  readonly leaves: number;
  /** Tasks submitted one after the other. */
  readonly submits: number;
  /** RPC calls one after the other. */
  readonly calls: number;
  /** Bytes of a large result. */
  readonly nbytes: number;
  /** Large results per cluster. */
  readonly transfers: number;
}

/** Seconds by workload, of one client program on one cluster. */
export type Measured = Readonly<Record<string, readonly number[]>>;

/** All measurements by cluster kind and protocol; "bare" is the baseline without this package. */
export type Runs = Readonly<Record<Kind | "bare", Readonly<Record<Protocol, readonly Measured[]>>>>;

/** One line of the table. */
interface Row {
  readonly name: string;
  readonly unit: string;
  /** Whether more is better. */
  readonly isRate: boolean;
  /** Returns the number to show from one cluster's measurements. */
  readonly value: (measured: Measured) => number;
  /** Returns the corresponding number for a plain socket. */
  readonly bare?: (measured: Measured) => number;
}

/** Returns the quantile `at` of `values`; default: the median. */
export function quantile(values: readonly number[], at = 0.5): number {
  return values.toSorted((a, b) => a - b)[Math.min(values.length - 1, Math.floor(values.length * at))] ?? NaN;
}

function rows(sizes: Sizes): Row[] {
  const of = (measured: Measured, name: string) => measured[name] ?? [];
  const count = (n: number) => n.toLocaleString("en");
  return [
    {
      name: `map + gather of ${count(sizes.tasks)} tasks, new cluster`,
      unit: "tasks/s",
      isRate: true,
      value: (m) => sizes.tasks / (of(m, "mapGather")[0] ?? NaN),
    },
    {
      name: `tree reduction of ${count(sizes.leaves)} numbers`,
      unit: "tasks/s",
      isRate: true,
      value: (m) => (2 * sizes.leaves - 1) / quantile(of(m, "tree")),
    },
    {
      name: "RPC round trip, median",
      unit: "ms",
      isRate: false,
      value: (m) => 1e3 * quantile(of(m, "rpc")),
      bare: (m) => 1e3 * quantile(of(m, "rpc")),
    },
    {
      name: "RPC round trip, p99",
      unit: "ms",
      isRate: false,
      value: (m) => 1e3 * quantile(of(m, "rpc"), 0.99),
      bare: (m) => 1e3 * quantile(of(m, "rpc"), 0.99),
    },
  ];
}

/** Returns the table, with one line per workload and protocol: medians over the clusters. */
export function table(runs: Runs, sizes: Sizes, daskSizes: Sizes = sizes): string {
  const lines = [
    "| workload | protocol | Python Dask | this package | speed-up | TLS overhead | plain socket |",
    "|---|---|---:|---:|---:|---:|---:|",
  ];
  for (const [i, row] of rows(sizes).entries()) {
    const daskRow = rows(daskSizes)[i] ?? row;
    const tcp = cell(runs.deno.tcp, row);
    for (const protocol of ["tls", "tcp"] as const) {
      const [python, deno] = [cell(runs.python[protocol], daskRow), cell(runs.deno[protocol], row)];
      const gain = row.isRate ? deno / python : python / deno;
      const cost = row.isRate ? tcp / deno - 1 : deno / tcp - 1;
      const costText = protocol === "tls" ? `${(100 * cost).toFixed(0)} %` : "";
      const bare = row.bare === undefined ? "" : shown(quantile(runs.bare[protocol].map(row.bare)), row);
      const cells = [
        row.name,
        protocol,
        shown(python, row),
        shown(deno, row),
        `${gain.toFixed(1)}×`,
        costText,
        bare,
      ];
      lines.push(`| ${cells.join(" | ")} |`);
    }
  }
  return `${lines.join("\n")}\n\n${threadBaseline(runs)}`;
}

function cell(clusters: readonly Measured[], row: Row): number {
  return quantile(clusters.map(row.value));
}

/** Describes the baseline that uses no socket: a message to a thread. */
function threadBaseline({ bare }: Runs): string {
  const seconds = quantile([...bare.tls, ...bare.tcp].map((measured) => quantile(measured["thread"] ?? [])));
  return `In the same run, a message to a thread and back took ${Number((1e3 * seconds).toPrecision(2))} ms.`;
}

function shown(value: number, { unit }: Row): string {
  const digits = value >= 100 ? 0 : value >= 10 ? 1 : 2;
  const text = value.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return `${text} ${unit}`;
}

/** The page with the tables. */
export const PAGE: URL = new URL("../docs/reference/performance.md", import.meta.url);

/** The flag with which a benchmark writes its section of the page. */
export const WRITE_FLAG = {
  type: "boolean",
  help: "Write the results to docs/reference/performance.md [off]",
} as const;

/** Splits a Markdown file at the markers `<!-- NAME: begin -->` and `<!-- NAME: end -->`. */
export async function aroundSection(
  file: URL,
  name: string,
): Promise<readonly [before: string, section: string, after: string]> {
  const [begin, end] = [`<!-- ${name}: begin -->`, `<!-- ${name}: end -->`];
  const old = await Deno.readTextFile(file);
  const [from, to] = [old.indexOf(begin), old.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`"${file.pathname}" has no lines "${begin}" and "${end}"`);
  return [old.slice(0, from + begin.length), old.slice(from + begin.length, to), old.slice(to)];
}

/** Replaces the text between two markers in a Markdown file. Long lines are wrapped, except in tables. */
export async function replaceSection(file: URL, name: string, text: string): Promise<void> {
  const [before, , after] = await aroundSection(file, name);
  const lines = text.split("\n").map((line) => line.startsWith("|") ? line : wrapped(line)).join("\n");
  await Deno.writeTextFile(file, `${before}\n${lines}\n${after}`);
}

/** Replaces a section of `docs/reference/performance.md`. */
export function writeSection(name: string, text: string): Promise<void> {
  return replaceSection(PAGE, name, text);
}

/** Describes the machine and the versions. */
export async function describeEnvironment(python: string): Promise<string> {
  const output = await new Deno.Command(python, {
    args: ["-c", "import sys, distributed; print(sys.version.split()[0], distributed.__version__)"],
  }).output();
  const [pythonVersion, dask] = new TextDecoder().decode(output.stdout).trim().split(" ");
  return `${await machine()}; Python ${pythonVersion}, distributed ${dask}; ${today()}.`;
}

/** Describes the machine and this version of Deno. */
export async function machine(): Promise<string> {
  const cpu = await Deno.readTextFile("/proc/cpuinfo").then(
    (text) => text.match(/^model name\s*:\s*(.*)$/m)?.[1],
    () => undefined,
  );
  const gib = (Deno.systemMemoryInfo().total / 2 ** 30).toFixed(0);
  const hardware = `${navigator.hardwareConcurrency} cores (${cpu ?? Deno.build.arch}), ${gib} GiB`;
  return `${hardware}, ${Deno.build.os}; Deno ${Deno.version.deno} (V8 ${Deno.version.v8})`;
}

/** Returns today's date as `YYYY-MM-DD`. */
export function today(): string {
  return new Date().toISOString().slice(0, 10);
}
