/**
 * How long others wait for an answer of the scheduler while a large graph arrives: one client submits it, and
 * another one asks something small again and again.
 *
 * `deno task bench:silence [--tasks N] [--rounds N] [--protocol tls|tcp]`
 *
 * @module
 */

import { wholeNumber } from "../cli/flags.ts";
import { Client } from "../mod.ts";
import { toolFlags } from "../tools/flags.ts";
import { say } from "../tools/run.ts";
import { type Certificates, makeCertificates, type Protocol, securityOf } from "./clusters.ts";
import { machine, quantile, today } from "./report.ts";
import { WorkloadRunner } from "./workload_runner.ts";
import { full } from "./workloads.ts";

/** An answer, by the clock of `performance`. */
export interface Answer {
  /** When it was asked for. */
  readonly asked: number;
  /** When it came. */
  readonly came: number;
}

/** Asks until `isOver` says so. */
async function ask(client: Client, isOver: () => boolean): Promise<Answer[]> {
  const answers: Answer[] = [];
  while (!isOver()) {
    const asked = performance.now();
    await client.nthreads();
    answers.push({ asked, came: performance.now() });
  }
  return answers;
}

function summary(answers: readonly Answer[]): string {
  const waits = answers.map(({ asked, came }) => came - asked);
  const at = (part: number) => `${quantile(waits, part).toFixed(1)} ms`;
  return `${answers.length} answers, median ${at(0.5)}, p99 ${at(0.99)}, longest ${at(1)}`;
}

/** Asks a new cluster while it runs a workload with so many tasks. Returns its seconds, and the answers. */
async function answersDuring(
  workload: "arrive" | "announce",
  tasks: number,
  protocol: Protocol,
  certificates: Certificates,
): Promise<{ readonly seconds: readonly number[]; readonly answers: readonly Answer[] }> {
  await using runner = await WorkloadRunner.start({ protocol, certificates }, { ...full, tasks });
  await using client = await Client.connect(runner.address, { security: securityOf(certificates, protocol) });
  await runner.run("firstTask"); // the other client has started
  await client.nthreads(); // this one has its link
  let isOver = false;
  const [seconds, answers] = await Promise.all([
    runner.run(workload).finally(() => isOver = true),
    ask(client, () => isOver),
  ]);
  return { seconds, answers };
}

async function main(): Promise<void> {
  const { text } = toolFlags(Deno.args, {
    tasks: { type: "string", value: "N", help: "Tasks of the graph [300000]" },
    rounds: { type: "string", value: "N", help: "Graphs [3]" },
    protocol: { type: "string", value: "NAME", help: "tls or tcp [tls]" },
  });
  const tasks = wholeNumber("tasks", text["tasks"] ?? "300000", 1, 10_000_000);
  const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);
  const protocol = text["protocol"] === "tcp" ? "tcp" : "tls";

  await using certificates = await makeCertificates();
  say(`${await machine()}; ${today()}; ${protocol}`);
  for (let round = 0; round < rounds; round++) {
    const { seconds: [arrived = NaN, all = NaN], answers } = await answersDuring(
      "arrive",
      tasks,
      protocol,
      certificates,
    );
    const start = answers[0]?.asked ?? NaN;
    const during = answers.filter(({ asked }) => asked < start + arrived * 1000);
    say(`a graph of ${tasks} tasks arrives within ${arrived.toFixed(2)} s: ${summary(during)}`);
    say(`until their results are here, ${all.toFixed(2)} s: ${summary(answers)}`);
  }
}

if (import.meta.main) await main();
