/**
 * Entry point of `deno task bench [NAME]`. Without a name, it measures all figures of
 * `docs/reference/performance.md`, which describes each benchmark.
 */

import { printLine } from "../tools/common/run.ts";
import { dispatch, program, runSubcommand, USAGE_ERROR } from "../tools/common/subcommands.ts";
import { pythonWithDask } from "../tools/setup/python.ts";
import { writeHeadlines } from "./headlines.ts";
import { describeEnvironment, writeSection } from "./report.ts";

/** The benchmarks, by name. */
export const BENCHMARKS = {
  dask: program("bench/dask.ts", "Throughput and latency, compared with Dask"),
  transfers: program("bench/transfers/main.ts", "Large values over TLS, compared with Dask and a socket"),
  peers: program(
    "bench/peers.ts",
    "Small tasks, compared with Dask, Ray, HyperQueue, BullMQ and a thread pool",
  ),
  features: program(
    "bench/features/main.ts",
    "Closures, Bags, Tables, the cache, the relay and commands, on small and large inputs",
    ["--no-lock"],
  ),
  jobs: program("bench/jobs/main.ts", "The thumbnails and the sweep of examples/, compared with piscina"),
  idioms: program("bench/idioms/main.ts", "Concurrent calls, locks, tables and spilling, compared with Dask"),
  bag: program(
    "bench/bag/main.ts",
    "Bags on large files, compared with Dask's Bag and DataFrame, and DuckDB",
  ),
  "bag-large": program("bench/bag/large.ts", "A shuffle that is larger than memory, with a killed worker"),
  table: program("bench/table/main.ts", "Tables on large files, compared with Dask's DataFrame and DuckDB", [
    "--no-lock",
  ]),
  "table-large": program(
    "bench/table/large.ts",
    "A join of ten times the workers' memory, with a killed worker",
    ["--no-lock"],
  ),
  tpch: program("bench/tpch/main.ts", "The 22 statements of TPC-H, compared with Dask, Daft and DuckDB", [
    "--no-lock",
  ]),
  network: program("bench/network/main.ts", "A client with high latency to its cluster, compared with Dask"),
  relay: program("bench/relay.ts", "Transfers from a worker without an open port, compared with direct ones"),
  compare: program(
    "bench/compare_revisions.ts",
    "Two git revisions of this package; fails if the newer is slower",
  ),
  micro: { help: "The micro-benchmarks in *_bench.ts", args: ["bench", "-A"] },
  core: program("bench/scheduler_state.ts", "The scheduler's state machine, without I/O", [
    "--v8-flags=--expose-gc",
  ]),
  placement: program("bench/placement/main.ts", "Makespan, bytes moved and peak memory, in virtual time"),
  profile: program("bench/profile.ts", "CPU and allocation profiles of scheduler, worker and client"),
  leak: program("bench/leak.ts", "Memory that is retained after a million tasks"),
  journal: program("bench/journal/main.ts", "The overhead of a journal, and the time of a restart from it"),
} as const;

/** The benchmarks of `docs/reference/performance.md`, with their options. */
const MANUAL: readonly (readonly [name: keyof typeof BENCHMARKS, ...options: string[]])[] = [
  ["peers"],
  ["dask"],
  ["features"],
  ["idioms", "--rounds", "1"],
  ["transfers", "--rounds", "3"],
  ["bag"],
  ["table"],
  ["tpch"],
  ["jobs"],
  ["journal"],
  ["relay", "--rounds", "3"],
  ["bag-large", "--size", "2GB"],
  ["table-large", "--random", "--size", "3GiB"],
];

/** Measures all figures of the manual, and writes them. One benchmark's failure does not stop the others. */
async function measureAll(args: readonly string[]): Promise<number> {
  if (args.length > 0) {
    printLine(
      `Options need the name of a benchmark before them, as in: deno task bench dask ${args.join(" ")}`,
    );
    return USAGE_ERROR;
  }
  await writeSection("machine", await describeEnvironment(await pythonWithDask()));
  const failed: string[] = [];
  for (const [name, ...options] of MANUAL) {
    printLine(`\n== ${name}`);
    if (await runSubcommand(BENCHMARKS[name], [...options, "--write"]) !== 0) failed.push(name);
  }
  await writeHeadlines();
  if (failed.length > 0) {
    printLine(`These failed, and may still have their old figures: ${failed.join(", ")}`);
  }
  return failed.length > 0 ? 1 : 0;
}

if (import.meta.main) {
  Deno.exitCode = await dispatch({
    task: "bench",
    summary:
      "Without a name, measures all figures of docs/reference/performance.md and README.md, and writes them there.\n" +
      "That installs the other systems, and takes over an hour on two cores.\n" +
      "`deno task bench NAME --help` lists the options of a benchmark.",
    subcommands: BENCHMARKS,
    runDefault: measureAll,
  }, Deno.args);
}
