/**
 * Prints the verdict of `.ci/run`: `deno run -A tools/ci/verdict.ts FOLDER`. For each step, the folder has
 * its output in `NAME.log`, and, once it has finished, its exit code and seconds in `NAME.end`.
 */

import { gateReport, parseAllowedSkips, type StepLog } from "./report.ts";
import { root } from "../common/package.ts";
import { printLine } from "../common/run.ts";

const [folder = "."] = Deno.args;
const files = Array.from(Deno.readDirSync(folder), ({ name }) => name).sort();
const read = (file: string): string => Deno.readTextFileSync(`${folder}/${file}`);

const steps = files.filter((file) => file.endsWith(".log")).map((file): StepLog => {
  const name = file.slice(0, -".log".length);
  if (!files.includes(`${name}.end`)) return { name, output: read(file), end: undefined };
  const [code = NaN, seconds = NaN] = read(`${name}.end`).split(" ").map(parseFloat);
  return { name, output: read(file), end: { code, seconds } };
});
const allowed = parseAllowedSkips(Deno.readTextFileSync(new URL(".ci/skips.tsv", root)));
const { passes, lines } = gateReport(steps, allowed);
for (const line of lines) printLine(line);
Deno.exit(passes ? 0 : 1);
