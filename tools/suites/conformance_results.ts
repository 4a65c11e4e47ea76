/** Retries Dask's own tests, and decides whether a conformance run passes. */

import { type Counts, noteLine, skipLine } from "../common/summary.ts";

/**
 * Maximum number of retries of one test. Many of Dask's tests expect an event within a fraction of a second.
 */
const RETRIES_PER_TEST = 3;
/** Maximum number of retries in a whole run. A run that needs more fails. */
export const RETRY_BUDGET = 8;

/** The result of one attempt at a test. */
export interface Result {
  /** File and name, such as `test_client.py::test_submit`. */
  readonly id: string;
  /** `"passed"`, `"failed"` or `"skipped"`. */
  readonly outcome: string;
  /** The error message; empty if there is none. */
  readonly reason: string;
}

/** The results of a run. */
export interface Results {
  /** The last attempt at each test. */
  readonly results: readonly Result[];
  /** Each attempt that did not pass and was repeated. */
  readonly retried: readonly Result[];
}

/**
 * Runs the tests `ids` with `attempt`, and repeats those that do not pass, up to three times. Tests in
 * `known` are not repeated. A test for which `attempt` returns no result has failed.
 */
export async function runWithRetries(
  ids: readonly string[],
  known: ReadonlyMap<string, string>,
  attempt: (ids: readonly string[], isRetry: boolean) => Promise<readonly Result[]>,
): Promise<Results> {
  const latest = new Map<string, Result>();
  const resultOf = (id: string): Result =>
    latest.get(id) ?? { id, outcome: "failed", reason: "it did not run" };
  const retried: Result[] = [];
  for (const result of await attempt(ids, false)) latest.set(result.id, result);
  for (let retry = 0; retry < RETRIES_PER_TEST; retry++) {
    const again = ids.map(resultOf).filter(({ id, outcome }) => outcome !== "passed" && !known.has(id));
    if (again.length === 0) break;
    retried.push(...again);
    for (const result of await attempt(again.map(({ id }) => id), true)) latest.set(result.id, result);
  }
  return { results: ids.map(resultOf), retried };
}

/**
 * Returns the counts of a run, and the lines that explain them. `known` has the reasons of expected failures,
 * which count as skipped. An exceeded retry budget, or a run without tests, counts as one more failure.
 */
export function judge(
  { results, retried }: Results,
  known: ReadonlyMap<string, string>,
): { counts: Counts; lines: string[] } {
  const counts = { passed: 0, failed: 0, skipped: 0 };
  const lines = retried.map(({ id, reason }) => noteLine(`retried ${id}: ${reason}`));
  const fail = (line: string): void => {
    counts.failed++;
    lines.push(line);
  };
  for (const { id, outcome, reason } of results) {
    if (outcome === "passed") {
      counts.passed++;
      if (known.has(id)) lines.push(noteLine(`${id} passed, although failures.tsv lists it`));
    } else if (known.has(id)) {
      counts.skipped++;
      lines.push(skipLine(`known failure ${id}`, known.get(id) ?? reason));
    } else fail(`failed: ${id}: ${reason || outcome}`);
  }
  if (results.length === 0) fail("failed: no test ran");
  const retries = `${retried.length} retries, with a budget of ${RETRY_BUDGET}`;
  if (retried.length > RETRY_BUDGET) fail(`failed: ${retries}. Look for a race in the retried tests`);
  else lines.push(noteLine(retries));
  return { counts, lines };
}
