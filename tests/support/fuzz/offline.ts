/**
 * The single-process part of the fuzzer, as a program: `offline.ts SEED INPUTS`. It prints a
 * {@linkcode FuzzReport}, or prints a finding and exits with 1.
 */

import { corpus } from "./corpus.ts";
import { fuzzCosts, INPUTS_PER_COST } from "./costs.ts";
import { fuzz, FuzzFinding } from "./fuzz.ts";

const [seed = "", inputs = ""] = Deno.args;
const seeds = corpus();
let output: string;
try {
  const report = fuzz(seeds, Number(seed), Number(inputs));
  fuzzCosts(seeds, Number(seed), Math.ceil(Number(inputs) / INPUTS_PER_COST));
  const { rss } = Deno.memoryUsage();
  output = JSON.stringify({ ...report, messages: seeds.captured.length + seeds.own.length, rss });
} catch (error) {
  if (!(error instanceof FuzzFinding)) throw error;
  const { cause } = error;
  output = `${error.message}\n${cause instanceof Error ? cause.stack ?? cause.message : String(cause)}`;
  Deno.exitCode = 1;
}
Deno.stdout.writeSync(new TextEncoder().encode(`${output}\n`));
