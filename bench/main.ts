/**
 * Entry point of `deno task bench [NAME]`. Without a name, it compares this package with Python's Dask, and
 * then with Ray and other task systems. `docs/performance.md` describes each benchmark.
 */

import { printLine } from "../tools/common/run.ts";
import { dispatch, program, runSubcommand, USAGE_ERROR } from "../tools/common/subcommands.ts";

/** The benchmarks, by name. */
export const BENCHMARKS = {
  dask: program("bench/dask.ts", "Throughput and latency, compared with Dask"),
  transfers: program("bench/transfers/main.ts", "Large values over TLS, compared with Dask and a socket"),
  peers: program(
    "bench/peers.ts",
    "Small tasks, compared with Dask, Ray, HyperQueue, BullMQ and a thread pool",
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

async function compareWithPeers(args: readonly string[]): Promise<number> {
  const other = args.find((arg) => arg !== "--quick" && arg !== "--no-write");
  if (other !== undefined) {
    printLine(
      `${other} needs the name of a benchmark before it, as in: deno task bench dask ${args.join(" ")}`,
    );
    return USAGE_ERROR;
  }
  const code = await runSubcommand(BENCHMARKS.dask, args);
  if (code !== 0 || args.includes("--quick")) return code;
  return await runSubcommand(BENCHMARKS.transfers, []) || await runSubcommand(BENCHMARKS.peers, args);
}

if (import.meta.main) {
  Deno.exitCode = await dispatch({
    task: "bench",
    summary:
      "Without a name, runs `dask`, `transfers` and `peers`, which install the other systems. The tables\n" +
      "of `dask` and `peers` go to docs/performance.md, unless --no-write is given. --quick is a short run\n" +
      "of `dask` alone.\n" +
      "`deno task bench NAME --help` lists the options of a benchmark.",
    subcommands: BENCHMARKS,
    runDefault: compareWithPeers,
  }, Deno.args);
}
