/**
 * Measures transfers from a relayed worker beside direct ones, with real processes over mutual TLS: their
 * rate, the memory that they add to the scheduler, and the latency of another client's tasks. Needs Linux.
 *
 * `deno task bench relay [--mib N] [--pieces N] [--rounds N] [--write]`
 */

import { wholeNumber } from "../cli/flags/flags.ts";
import { Client } from "../mod.ts";
import { startSchedulerProcess, startWorkerProcess } from "../tests/support/clusters/role_processes.ts";
import { startDecoy } from "../tests/support/network/relayed.ts";
import { statusBytes } from "../tests/support/processes.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import { makeCertificates } from "./clusters.ts";
import { quantile, WRITE_FLAG, writeSection } from "./report.ts";

const MIB = 2 ** 20;
/** Milliseconds between the other client's tasks, so that they take little CPU time from the transfer. */
const PAUSE_MS = 10;
/** Milliseconds for which the latency is measured without a transfer, in each round. */
const IDLE_MS = 2000;

/** What was measured in all rounds of one row. */
class Row {
  /** MiB per second. */
  readonly rates: number[] = [];
  /** Milliseconds of each of the other client's tasks. */
  readonly latencies: number[] = [];
  /** The most that the scheduler's resident memory rose during one round, in MiB. */
  addedMib = 0;
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Until `work` ends, times tasks on an idle worker, and samples the scheduler's memory. */
async function probeDuring(
  client: Client,
  schedulerPid: number,
  work: Promise<unknown>,
  row: Row,
): Promise<void> {
  const before = statusBytes(schedulerPid, "VmRSS");
  let isOver = false;
  const ended = work.finally(() => isOver = true);
  const probe = async () => {
    while (!isOver) {
      const start = performance.now();
      using future = client.with({ workers: ["idle"] }).submit((x: number) => x, start);
      await future.result();
      row.latencies.push(performance.now() - start);
      row.addedMib = Math.max(row.addedMib, (statusBytes(schedulerPid, "VmRSS") - before) / MIB);
      await sleep(PAUSE_MS);
    }
  };
  await Promise.all([ended, probe()]);
}

async function main(): Promise<void> {
  const { text, on } = toolFlags(Deno.args, {
    mib: { type: "string", value: "N", help: "MiB of each transfer [2048]" },
    pieces: { type: "string", value: "N", help: "Results that make up a transfer [4]" },
    rounds: { type: "string", value: "N", help: "Transfers of each kind [5]" },
    write: WRITE_FLAG,
  });
  const mib = wholeNumber("mib", text["mib"] ?? "2048", 1, 65_536);
  const pieces = wholeNumber("pieces", text["pieces"] ?? "4", 1, 10_000);
  const rounds = wholeNumber("rounds", text["rounds"] ?? "5", 1, 100);

  await using stack = new AsyncDisposableStack();
  const certificates = stack.use(await makeCertificates());
  const { security } = certificates;
  const [scheduler, address] = await startSchedulerProcess(certificates);
  stack.use(scheduler);
  const decoy = stack.use(await startDecoy(security));
  for (const name of ["direct", "relayed", "receiver", "idle"]) {
    const flags = ["--name", name, "--memory-limit", "0", ...name === "relayed" ? decoy.flags : []];
    stack.use(await startWorkerProcess(address, certificates, ...flags));
  }
  const client = stack.use(await Client.connect(address, { security }));
  const other = stack.use(await Client.connect(address, { security }));

  const nbytes = Math.ceil(mib * MIB / pieces);
  const transfer = async (source: string, row: Row) => {
    const make = (seed: number, length: number) => new Uint8Array(length).fill(seed % 251);
    const seeds = Array.from({ length: pieces }, (_, i) => row.rates.length * pieces + i);
    const made = seeds.map((seed) => client.with({ workers: [source] }).submit(make, seed, nbytes));
    for (const future of made) await future.exception();
    const start = performance.now();
    using ends = client.with({ workers: ["receiver"] })
      .submit((values: Uint8Array[]) => values.map((value) => value.at(-1)), made);
    const timed = ends.result().then((last) => {
      row.rates.push(mib / (performance.now() - start) * 1000);
      if (last.join() !== seeds.map((seed) => seed % 251).join()) throw new Error("Wrong bytes arrived");
    });
    await probeDuring(other, scheduler.pid, timed, row);
    for (const future of made) future.release();
  };

  await probeDuring(other, scheduler.pid, sleep(IDLE_MS), new Row()); // warms up
  const before = statusBytes(scheduler.pid, "VmRSS");
  const [idle, direct, relayed] = [new Row(), new Row(), new Row()];
  for (let round = 0; round < rounds; round++) {
    await probeDuring(other, scheduler.pid, sleep(IDLE_MS), idle);
    await transfer("direct", direct);
    await transfer("relayed", relayed);
  }
  const added = (statusBytes(scheduler.pid, "VmHWM") - before) / MIB;

  const line = (name: string, { rates, latencies, addedMib }: Row) => {
    const rate = rates.length === 0 ? "" : `${quantile(rates).toFixed(0)} MiB/s`;
    const waits = [0.5, 0.99].map((at) => `${quantile(latencies, at).toFixed(1)} ms`);
    return `| ${[name, rate, `${addedMib.toFixed(0)} MiB`, ...waits].join(" | ")} |`;
  };
  const ratio = quantile(relayed.rates.map((rate, i) => rate / (direct.rates[i] ?? NaN)));
  const report = [
    `Rounds: ${rounds}.`,
    "",
    `| transfer of ${mib} MiB | rate | added to the scheduler, at most | another client's task, median | p99 |`,
    "|---|--:|--:|--:|--:|",
    line("none", idle),
    line("direct", direct),
    line("relayed", relayed),
    "",
    `The relay reaches ${
      (100 * ratio).toFixed(0)
    } % of the direct rate. The scheduler's peak memory over all ` +
    `rounds is ${
      added.toFixed(0)
    } MiB above its memory before them, which includes the other client's tasks.`,
  ].join("\n");
  printLine(report);
  if (on["write"] === true) await writeSection("relay", report);
}

if (import.meta.main) await main();
