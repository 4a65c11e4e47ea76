/**
 * A long run of the fuzzer. It feeds malformed input to all code that reads from a socket: first within one
 * process, then to running schedulers and workers over TCP and TLS. Reports the code coverage.
 *
 * `deno task fuzz [--seed N] [--inputs N] [--live N] [--files]`
 */

import { wholeNumber } from "../cli/flags/flags.ts";
import { setLogLevel } from "../runtime/config/logging.ts";
import { runToEnd } from "../tests/support/processes.ts";
import { coverageOf, describeCoverage } from "../tests/support/fuzz/coverage.ts";
import { describeReport, FuzzFinding, type FuzzReport, pastFraming } from "../tests/support/fuzz/fuzz.ts";
import { describeLive, fuzzLive, type LiveReport } from "../tests/support/fuzz/live.ts";
import { toolFlags } from "./common/flags.ts";
import { printLine } from "./common/run.ts";

const { text, on } = toolFlags(Deno.args, {
  seed: { type: "string", value: "N", help: "Random seed [1]" },
  inputs: { type: "string", value: "N", help: "Number of inputs within one process [1000000]" },
  live: { type: "string", value: "N", help: "Number of inputs to running schedulers and workers [40000]" },
  files: { type: "boolean", help: "Coverage by file" },
});
const seed = wholeNumber("seed", text["seed"] ?? "1", 0, 2 ** 31);
const inputs = wholeNumber("inputs", text["inputs"] ?? "1000000", 1, 2 ** 40);
const live = wholeNumber("live", text["live"] ?? "40000", 0, 2 ** 40);

/** Output of {@linkcode "../tests/support/fuzz/offline.ts"}. */
interface OfflineReport extends FuzzReport {
  readonly messages: number;
  readonly rss: number;
}

async function offline(coverage: string): Promise<OfflineReport> {
  const program = new URL("../tests/support/fuzz/offline.ts", import.meta.url).href;
  const { code, stdout, stderr } = await runToEnd({
    command: [
      Deno.execPath(),
      ...["run", "--allow-read", `--coverage=${coverage}`, program],
      ...[String(seed), String(inputs)],
    ],
  });
  if (code !== 0) throw new FuzzFinding(`${stdout}${stderr}`);
  return JSON.parse(stdout) as OfflineReport;
}

async function main(): Promise<void> {
  setLogLevel("distributed", "error"); // hides the logs of the well-behaved client
  const coverage = await Deno.makeTempDir({ prefix: "distributed-fuzz-" });
  try {
    let started = performance.now();
    const seconds = () => ((performance.now() - started) / 1000).toFixed(0);
    const report = await offline(coverage);
    printLine(describeReport(report));
    printLine(
      `${inputs} inputs of ${report.messages} messages in ${seconds()} s, ` +
        `${(100 * pastFraming(report)).toFixed(0)} % past framing, ${
          (report.rss / 2 ** 20).toFixed(0)
        } MiB resident`,
    );
    started = performance.now();
    const reports: LiveReport[] = [];
    for (const scheme of live > 0 ? ["tcp", "tls"] as const : []) {
      const attacks = await fuzzLive({ scheme, seed, inputs: Math.ceil(live / 4), coverage });
      printLine(describeLive(attacks));
      reports.push(...attacks);
    }
    const sum = (of: (report: LiveReport) => number) => reports.reduce((all, one) => all + of(one), 0);
    const heard = sum((one) => one.inputs);
    if (live > 0) printLine(`${heard} live inputs in ${seconds()} s`);
    const framed = sum((one) => one.framed) + pastFraming(report) * inputs;
    printLine(
      `${inputs + heard} inputs in all, ${(100 * framed / (inputs + heard)).toFixed(0)} % past framing\n`,
    );
    printLine(describeCoverage(await coverageOf(coverage), on["files"] === true));
  } finally {
    await Deno.remove(coverage, { recursive: true });
  }
}

try {
  await main();
} catch (error) {
  if (!(error instanceof FuzzFinding)) throw error;
  printLine(error.message);
  if (error.cause !== undefined) printLine(String(error.cause));
  Deno.exitCode = 1;
}
