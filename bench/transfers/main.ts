/**
 * Measures large values over mutual TLS: between workers, to a client and from it. A bare socket, Python's
 * Dask, and this package without and with a memory limit take turns, as real processes.
 *
 * `deno task bench transfers [--route NAME] [--size MB] [--rounds N] [--python PYTHON] [--write]`
 */

import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { wholeNumber } from "../../cli/flags/flags.ts";
import type { Certificates } from "../../tests/support/clusters/certificates.ts";
import { TestProcess } from "../../tests/support/processes.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { pythonWithDask } from "../../tools/setup/python.ts";
import { type Kind, makeCertificates, startCluster } from "../clusters.ts";
import { quantile, WRITE_FLAG, writeSection } from "../report.ts";
import { MeasuringProcess } from "../workload_runner.ts";
import { type Route, ROUTES, type Transfer } from "./requests.ts";

const MB = 1e6;
const VALUE_MB = [1, 16, 256];
/** Megabytes that one measurement moves, whatever the size of its values. */
const TOTAL_MB = 256;
const MEMORY_LIMIT = "2GiB";
/**
 * Milliseconds before each round, in which the last cluster frees its values. That would slow down the bare
 * socket, which unlike the clusters has nothing to prepare before its clock starts.
 */
const REST_MS = 500;

const LABELS: Readonly<Record<Route, string>> = {
  workers: "worker to worker",
  gather: "`gather`",
  upload: "`scatter` without hash and copy",
  scatter: "`scatter`",
};

/** What takes turns, in this order. */
const SYSTEMS = ["socket", "dask", "unlimited", "limited"] as const;
type System = typeof SYSTEMS[number];

async function startSocket(
  stack: AsyncDisposableStack,
  certificates: Certificates,
): Promise<MeasuringProcess> {
  const program = fileURLToPath(new URL("socket.ts", import.meta.url));
  const command = [Deno.execPath(), "run", "--allow-net", "--allow-read", program] as const;
  const server = stack.use(new TestProcess({ command: [...command, ...certificates.files("worker")] }));
  const [, port = ""] = await server.line(/^port (\d+)\n/m, { stream: "stdout" });
  return stack.use(new MeasuringProcess([...command, ...certificates.files("client"), port]));
}

/** Starts all systems, which `stack` then owns. */
async function startSystems(
  stack: AsyncDisposableStack,
  python: string,
): Promise<Record<System, MeasuringProcess>> {
  const certificates = stack.use(await makeCertificates());
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const start = async (kind: Kind, limit: string) => {
    const memory = { limit, folder };
    const cluster = stack.use(
      await startCluster({ kind, protocol: "tls", certificates, python, nannies: true, memory }),
    );
    const program = kind === "python" ? "transfers/client.py" : "transfers/client.ts";
    return stack.use(new MeasuringProcess(cluster.clientCommand(program)));
  };
  return {
    socket: await startSocket(stack, certificates),
    dask: await start("python", "0"),
    unlimited: await start("deno", "0"),
    limited: await start("deno", MEMORY_LIMIT),
  };
}

/** Returns each system's MB/s in each round. */
async function measure(
  systems: Record<System, MeasuringProcess>,
  transfer: Transfer,
  rounds: number,
): Promise<Record<System, number[]>> {
  const rates: Record<System, number[]> = { socket: [], dask: [], unlimited: [], limited: [] };
  for (let round = 0; round < rounds; round++) {
    await sleep(REST_MS);
    for (const name of SYSTEMS) {
      const seconds = await systems[name].ask<number>(JSON.stringify(transfer));
      rates[name].push(transfer.nbytes * transfer.count / MB / seconds);
    }
  }
  return rates;
}

/** Returns the medians of the rates, and of the rounds' ratios. */
function cells(rates: Record<System, number[]>): string[] {
  const rate = (name: System) => quantile(rates[name]).toFixed(0);
  const ratio = (name: System, base: System) =>
    quantile(rates[name].map((own, round) => own / (rates[base][round] ?? NaN)));
  const ofSocket = (name: System) => `${rate(name)} (${(100 * ratio(name, "socket")).toFixed(0)} %)`;
  const speedUp = `${ratio("unlimited", "dask").toFixed(2)}×`;
  return [rate("socket"), rate("dask"), ofSocket("unlimited"), ofSocket("limited"), speedUp];
}

async function main(): Promise<void> {
  const { text, on } = toolFlags(Deno.args, {
    route: { type: "string", value: "NAME", help: `One of ${ROUTES.join(", ")} [all]` },
    size: { type: "string", value: "MB", help: `One of ${VALUE_MB.join(", ")} [all]` },
    rounds: { type: "string", value: "N", help: "Measurements for each figure [5]" },
    python: { type: "string", value: "PROGRAM", help: "Python that has distributed" },
    write: WRITE_FLAG,
  });
  const routes = ROUTES.filter((route) => route === (text["route"] ?? route));
  if (routes.length === 0) throw new RangeError(`--route must be one of ${ROUTES.join(", ")}`);
  const sizes = VALUE_MB.filter((size) => size === Number(text["size"] ?? size));
  if (sizes.length === 0) throw new RangeError(`--size must be one of ${VALUE_MB.join(", ")}`);
  const rounds = wholeNumber("rounds", text["rounds"] ?? "5", 1, 100);
  const python = text["python"] ?? await pythonWithDask();

  await using stack = new AsyncDisposableStack();
  const systems = await startSystems(stack, python);
  const lines = [
    `Rounds: ${rounds}. Rates are in MB/s.\n`,
    `| transfer | values | bare socket | Dask | this package | limit ${MEMORY_LIMIT} | speed-up |`,
    "|---|--:|--:|--:|--:|--:|--:|",
  ];
  printLine(lines.join("\n"));
  for (const route of routes) {
    await measure(systems, { route, nbytes: MB, count: TOTAL_MB }, 1); // warms up
    for (const size of sizes) {
      const rates = await measure(systems, { route, nbytes: size * MB, count: TOTAL_MB / size }, rounds);
      lines.push(`| ${[LABELS[route], `${size} MB`, ...cells(rates)].join(" | ")} |`);
      printLine(lines.at(-1) ?? "");
    }
  }
  if (on["write"] === true) await writeSection("transfers", lines.join("\n"));
}

if (import.meta.main) await main();
