/**
 * Compares whole clusters of Python's Dask and of this package. Each has one scheduler and two
 * single-threaded workers, as real processes, and they alternate in running the same programs.
 *
 * `deno task bench dask [--quick] [--repeats N] [--python PYTHON] [--write]`. Without `--python`, an
 * environment with `distributed` is created in the user's cache.
 */

import { TestProcess } from "../tests/support/processes.ts";
import { pythonWithDask } from "../tools/setup/python.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import type { Certificates } from "../tests/support/clusters/certificates.ts";
import {
  filesOf,
  type Kind,
  makeCertificates,
  printedBy,
  type Protocol,
  PROTOCOLS,
  startCluster,
} from "./clusters.ts";
import { type Measured, type Runs, type Sizes, table, WRITE_FLAG, writeSection } from "./report.ts";
import { WorkloadRunner } from "./workload_runner.ts";
import { full } from "./workloads.ts";
import type { TlsRole } from "../mod.ts";

/** Workload sizes for `--quick`. */
const quick: Sizes = { ...full, tasks: 200, leaves: 32, calls: 200 };

/**
 * Workload sizes for Dask, which would take many minutes with the full ones. Its rates barely depend on the
 * size.
 */
const forDask: Sizes = { ...full, tasks: 2000, leaves: 512 };

/** The workloads that both kinds run, in this order. `peers.ts` has the latency of single tasks. */
const WORKLOADS = ["mapGather", "tree", "rpc"];

/** Options of a comparison. */
interface Comparison {
  /** Number of clusters of each kind and protocol. */
  readonly repeats: number;
  /** Workload sizes for each kind. */
  readonly sizes: Readonly<Record<Kind, Sizes>>;
  /** Python interpreter with `distributed`. */
  readonly python: string;
  /** Certificates of the roles. */
  readonly certificates: Certificates;
}

/** Runs a client program on a new cluster, and returns its measurements. */
async function measure(kind: Kind, protocol: Protocol, comparison: Comparison): Promise<Measured> {
  const { python, certificates, sizes: { [kind]: sizes } } = comparison;
  if (kind === "python") {
    await using cluster = await startCluster({ kind, nannies: true, protocol, python, certificates });
    const command = [...cluster.clientCommand("workloads.py"), JSON.stringify(sizes), ...WORKLOADS] as const;
    return await printedBy<Measured>({ command });
  }
  await using runner = await WorkloadRunner.start({ protocol, certificates, nannies: true }, sizes);
  const measured: Record<string, number[]> = {};
  for (const name of WORKLOADS) measured[name] = await runner.run(name);
  return measured;
}

/** Measures the baseline: what this machine and Deno achieve without this package. */
async function measureBare(protocol: Protocol, certificates: Certificates, sizes: Sizes): Promise<Measured> {
  const program = new URL("baseline.ts", import.meta.url).href;
  const files = (role: TlsRole) => filesOf(certificates, role, protocol);
  const command = [Deno.execPath(), "run", "--allow-net", "--allow-read", program] as const;
  await using server = new TestProcess({
    command: [...command, "serve", ...files("worker")],
    name: "limits",
  });
  const [, port = ""] = await server.line(/^port (\d+)\n/m, { stream: "stdout" });
  const dialled = [...command, "dial", ...files("client"), port, JSON.stringify(sizes)] as const;
  return await printedBy({ command: dialled });
}

/** Measures the baseline and new clusters of both kinds, alternating between them. */
async function compare(comparison: Comparison): Promise<Runs> {
  const { repeats, certificates, sizes } = comparison;
  const none = () => ({ tcp: [] as Measured[], tls: [] as Measured[] });
  const runs = { python: none(), deno: none(), bare: none() };
  for (let repeat = 1; repeat <= repeats; repeat++) {
    for (const protocol of PROTOCOLS) {
      runs.bare[protocol].push(await measureBare(protocol, certificates, sizes.deno));
    }
    for (const kind of ["deno", "python"] as const) {
      for (const protocol of PROTOCOLS) {
        printLine(`repeat ${repeat} of ${repeats}: ${kind === "deno" ? "here" : "Python"}, ${protocol}`);
        runs[kind][protocol].push(await measure(kind, protocol, comparison));
      }
    }
  }
  return runs;
}

async function main(): Promise<void> {
  const { text, on } = toolFlags(Deno.args, {
    python: { type: "string", value: "PROGRAM", help: "Python that has distributed" },
    repeats: { type: "string", value: "N", help: "Clusters of each kind and protocol [3]" },
    quick: { type: "boolean", help: "Small workloads on one cluster each" },
    write: WRITE_FLAG,
  });
  const isQuick = on["quick"] ?? false;
  await using certificates = await makeCertificates();
  const comparison: Comparison = {
    repeats: Number(text["repeats"] ?? (isQuick ? "1" : "3")),
    sizes: isQuick ? { deno: quick, python: quick } : { deno: full, python: forDask },
    python: text["python"] ?? await pythonWithDask(),
    certificates,
  };
  const { repeats, sizes } = comparison;
  const [tasks, leaves] = [sizes.python.tasks, sizes.python.leaves].map((n) => n.toLocaleString("en"));
  const facts =
    `Clusters of each kind: ${repeats}. Dask ran ${tasks} tasks per map and ${leaves} numbers per tree.`;
  const report = `${facts}\n\n${table(await compare(comparison), sizes.deno, sizes.python)}`;
  printLine(`\n${report}`);
  if (on["write"] === true) await writeSection("dask", report);
}

if (import.meta.main) await main();
