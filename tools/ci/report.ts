/** Decides whether `.ci/run` passes, from the output and exit codes of its steps. */

import { closingLine, type Counts, none, notesIn, skipsIn, sum } from "../common/summary.ts";
import { findModuleReport } from "../runner/module_report.ts";

/** The output and result of one step. */
export interface StepLog {
  /** Name of the step. */
  readonly name: string;
  /** The step's stdout and stderr. */
  readonly output: string;
  /** The step's exit code and duration in seconds; undefined if it did not finish. */
  readonly end: { readonly code: number; readonly seconds: number } | undefined;
}

/** An entry of `.ci/skips.tsv`. */
export interface AllowedSkip {
  /** The name of a skipped test, or a prefix of the name followed by `*`. */
  readonly pattern: string;
  /** Why the skip is acceptable. */
  readonly reason: string;
}

const CLOSING = /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm;

/**
 * Parses lines of a pattern, a tab and a reason. Ignores empty lines and those that begin with `#`.
 *
 * @throws {Error} If a line has no reason.
 */
export function parseAllowedSkips(text: string): AllowedSkip[] {
  return text.split("\n").filter((line) => line !== "" && !line.startsWith("#")).map((line) => {
    const [pattern = "", reason = ""] = line.split("\t");
    if (reason.trim() === "") throw new Error(`The skip "${pattern}" has no reason: add one after a tab`);
    return { pattern, reason };
  });
}

function matches({ pattern }: AllowedSkip, skip: string): boolean {
  return pattern.endsWith("*") ? skip.startsWith(pattern.slice(0, -1)) : skip === pattern;
}

/**
 * Returns the first ERRORS section of `deno test`, or else the last 40 lines, and the names of all failures.
 */
function excerpt(output: string): string[] {
  const lines = output.trimEnd().split("\n");
  const errors = lines.findIndex((line) => line.startsWith(" ERRORS"));
  const names = lines.filter((line) => line.startsWith("failed: "));
  return [...errors < 0 ? lines.slice(-40) : lines.slice(errors, errors + 100), ...names];
}

function judgeStep(
  { name, output, end }: StepLog,
  allowed: readonly AllowedSkip[],
): { counts: Counts; lines: string[] } {
  const closing = [...output.matchAll(CLOSING)].at(-1);
  const [passed = 0, failed = 0, skipped = 0] = closing?.slice(1).map((count) => Number(count ?? 0)) ?? [];
  const problems: string[] = [];
  if (end === undefined) problems.push("the step did not finish");
  else if (closing === undefined) problems.push(`the step exited with ${end.code} and printed no counts`);
  else if (end.code !== 0 && failed === 0) problems.push(`the step exited with ${end.code}`);
  else if (passed + failed + skipped === 0) problems.push("the step ran nothing");
  const details = failed > 0 || problems.length > 0 ? excerpt(output) : [];

  const { ran = 0, of = 0 } = findModuleReport(output) ?? {};
  if (ran < of) problems.push(`no test ran in ${of - ran} of its test modules`);

  const remarks = notesIn(output);
  const skips = skipsIn(output);
  for (const skip of skips) {
    const entry = allowed.find((one) => matches(one, skip));
    if (entry === undefined) problems.push(`a skip is not listed in .ci/skips.tsv: ${skip}`);
    else remarks.push(`allowed skip: ${skip} (${entry.reason})`);
  }
  if (closing !== undefined && skips.length !== skipped) {
    problems.push(`the step counted ${skipped} skips and named ${skips.length}`);
  }

  const counts = { passed, failed: failed + problems.length, skipped };
  const title = `=== ${name}: ${closingLine(counts)}${end === undefined ? "" : `, in ${end.seconds} s`}`;
  const lines = [...remarks, ...details, ...problems.map((problem) => `FAILED: ${problem}`)];
  return { counts, lines: [title, ...lines.map((line) => `  ${line}`)] };
}

/**
 * Returns whether the gate passes, and its report, whose last line is `N passed, N failed`. Failed steps come
 * last. Each of these counts as a failure too: a step that does not finish, prints no counts or exits with an
 * error; a test module of which no test ran; a skip that is not in `allowed`; skips that a step counts but
 * does not name.
 */
export function gateReport(
  steps: readonly StepLog[],
  allowed: readonly AllowedSkip[],
): { passes: boolean; lines: string[] } {
  const judged = steps.map((step) => judgeStep(step, allowed));
  judged.sort((a, b) => Math.sign(a.counts.failed) - Math.sign(b.counts.failed));
  const total = judged.reduce((all, { counts }) => sum(all, counts), none);
  const { passed, skipped } = total;
  // The step that runs all modules. Another repeats a few of them.
  const [modules] = steps.flatMap(({ output }) => findModuleReport(output) ?? []).sort((a, b) => b.of - a.of);
  const failed = total.failed === 0 && passed === 0 ? 1 : total.failed;
  return {
    passes: failed === 0,
    lines: [
      ...judged.flatMap(({ lines }) => lines),
      "",
      ...modules?.lines ?? [],
      ...skipped > 0 ? [`${skipped} skipped`] : [],
      closingLine({ passed, failed, skipped: 0 }),
    ],
  };
}
