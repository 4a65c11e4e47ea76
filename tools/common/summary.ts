/** Parses the output of test runners, and formats the final `N passed, N failed` line. */

/** Number of tests by result. */
export interface Counts {
  /** Number of tests that passed. */
  readonly passed: number;
  /** Number of tests that failed. */
  readonly failed: number;
  /** Number of tests that were skipped. */
  readonly skipped: number;
}

/** The counts of an empty run. */
export const none: Counts = { passed: 0, failed: 0, skipped: 0 };

/** Adds two counts. */
export function sum(a: Counts, b: Counts): Counts {
  return { passed: a.passed + b.passed, failed: a.failed + b.failed, skipped: a.skipped + b.skipped };
}

/**
 * Matches V8's and Deno's reports of an uncaught error. Deno also prints the error that ends a thread, as
 * tasks in some tests do on purpose; if the thread's parent does not handle that, Deno itself fails the test.
 */
const UNCAUGHT = /(?::\d+|^error): Uncaught (?!\(in worker)/gm;

/**
 * Returns the counts of the closing line of `deno test`, including steps; undefined if there is none. An
 * uncaught error counts as a failure: if a finalizer throws, Deno prints the error and passes.
 */
export function denoCounts(output: string): Counts | undefined {
  // deno-lint-ignore no-control-regex
  const plain = output.replace(/\x1b\[[0-9;]*m/g, "");
  const closing =
    /^(?:ok|FAILED) \| (\d+) passed(?: \((\d+) steps?\))? \| (\d+) failed(?: \((\d+) steps?\))?(.*)$/gm;
  const last = [...plain.matchAll(closing)].at(-1);
  if (last === undefined) return undefined;
  const rest = last[5] ?? "";
  const ignored = /\| (\d+) ignored(?: \((\d+) steps?\))?/.exec(rest);
  return {
    passed: number(last[1]) + number(last[2]),
    failed: number(last[3]) + number(last[4]) || (plain.match(UNCAUGHT)?.length ?? 0),
    skipped: number(ignored?.[1]) + number(ignored?.[2]),
  };
}

function number(text: string | undefined): number {
  return text === undefined ? 0 : Number(text);
}

/** Returns the last line of a run. */
export function closingLine(counts: Counts): string {
  const skipped = counts.skipped > 0 ? `, ${counts.skipped} skipped` : "";
  return `${counts.passed} passed, ${counts.failed} failed${skipped}`;
}

/** Returns the line that names a skipped test. `.ci/run` fails if a counted skip has no such line. */
export function skipLine(name: string, reason: string): string {
  return `skipped: ${name}: ${reason}`;
}

/** Returns a line for a notice that is not a failure. `.ci/run` repeats such lines in its final report. */
export function noteLine(text: string): string {
  return `note: ${text}`;
}

/** Returns the lines of {@linkcode noteLine} in `output`. */
export function notesIn(output: string): string[] {
  return [...output.match(/^note: .+$/gm) ?? []];
}

/** Matches a skip in the output of our tools or of `deno test`. */
const SKIP = /^skipped: (.+)$|^ *(.+) \.\.\. ignored \(\w+\)$/gm;

/** Returns the names of the tests that `output` reports as skipped. */
export function skipsIn(output: string): string[] {
  return Array.from(output.matchAll(SKIP), ([, ours, denos]) => ours ?? denos ?? "");
}
