/**
 * Runs random client programs that cancel, release and resubmit tasks, and checks the final state of each
 * Future: `deno task simulate programs [--seed N] [--runs N] [--live]`.
 */

import { wholeNumber } from "../../cli/flags/flags.ts";
import { Client } from "../../mod.ts";
import { startWorkerProcess } from "../../tests/support/clusters/role_processes.ts";
import { ProcessCluster } from "../../tests/support/clusters/process_cluster.ts";
import { runOnCluster } from "../../tests/support/programs/clients.ts";
import { runOnMachines } from "../../tests/support/programs/machines.ts";
import { makeProgram, type Program } from "../../tests/support/programs/program.ts";
import { toolFlags } from "../common/flags.ts";
import { printLine } from "../common/run.ts";

/** Maximum number of failures that are printed. */
const SHOWN = 5;

const { text, on } = toolFlags(Deno.args, {
  seed: { type: "string", value: "N", help: "First seed [1]" },
  runs: { type: "string", value: "N", help: "Number of programs [10000, or 1000 with --live]" },
  live: { type: "boolean", help: "Run them with a scheduler and workers in processes of their own" },
});
const isLive = on["live"] === true;
const seed = wholeNumber("seed", text["seed"] ?? "1", 0, 2 ** 31);
const runs = wholeNumber("runs", text["runs"] ?? (isLive ? "1000" : "10000"), 1, 2 ** 31);

const wrong = isLive ? await runLive() : await runAll((program) => runOnMachines(program));
printLine(`${runs} programs from seed ${seed}${isLive ? " on processes" : ""}: ${wrong} ended wrongly`);
if (wrong > 0) Deno.exitCode = 1;

/** Returns the number of programs that failed. */
async function runAll(runOne: (program: Program) => void | Promise<void>): Promise<number> {
  let failures = 0;
  for (let run = 0; run < runs; run++) {
    try {
      await runOne(makeProgram(seed + run));
    } catch (error) {
      if (++failures <= SHOWN) printLine(error instanceof Error ? error.message : String(error));
    }
  }
  return failures;
}

/** Runs the programs on a real cluster with two workers, which the programs kill and replace. */
async function runLive(): Promise<number> {
  await using cluster = await ProcessCluster.start(2);
  await using stack = new AsyncDisposableStack();
  const { address, certificates, client } = cluster;
  const { security } = certificates;
  const clients = [client];
  for (let i = 0; i < 2; i++) clients.push(stack.use(await Client.connect(address, { security })));
  const workers = [...cluster.workers];
  let count = workers.length;
  const loseWorker = async () => {
    workers.push(stack.use(await startWorkerProcess(address, certificates, "--name", `w${count++}`)));
    workers.shift()?.kill("SIGKILL");
  };
  return await runAll((program) => runOnCluster(program, { clients, loseWorker }));
}
