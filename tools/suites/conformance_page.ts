/** Formats the results of Dask's own tests as `docs/internals/conformance.md`. */

import { wrapped } from "../common/wrap_text.ts";
import { type Result, RETRY_BUDGET } from "./conformance_results.ts";

const INTRODUCTION = [
  "Written by `deno task test conformance --tests FOLDER --write`, where the folder is a checkout of Dask's " +
  "`distributed`; do not edit. Clients, workers and nannies are Python's, unchanged; the scheduler is ours, in " +
  "a process of its own. A test counts if it speaks to its scheduler over the address alone, and passes on " +
  "Python's own scheduler in a process of its own (`tests/conformance/scheduler_plugin.py`).",
  "CI runs a sample of the older and smaller set of tests that Debian packages (`tests/conformance/debian.txt`). " +
  "A run fails if that download or its checksum fails, if a test fails that " +
  `\`tests/conformance/failures.tsv\` does not list, or if it needs more than ${RETRY_BUDGET} retries in ` +
  "total. Many tests depend on timing, so a failing one is retried up to three times, unless it is listed.",
];

/**
 * Returns the page. `known` has the reasons of expected failures by test id, `source` says where the tests
 * are from, and `version` is that of the installed `distributed`.
 */
export function conformancePage(
  results: readonly Result[],
  known: ReadonlyMap<string, string>,
  source: string,
  version: string,
): string {
  const isPassed = ({ outcome }: Result) => outcome === "passed";
  const rows = Array.from(
    Map.groupBy(results, ({ id }) => id.split("::")[0] ?? id),
    ([file, some]) => `| ${file} | ${some.length} | ${some.filter(isPassed).length} |`,
  );
  const failed = results.filter((result) => !isPassed(result));
  const others = [...known].filter(([id]) => !failed.some((result) => result.id === id));
  const blocks = [
    "# Dask's own tests on our scheduler",
    ...INTRODUCTION.map((paragraph) => wrapped(paragraph)),
    `Dask: ${version}. Tests: ${source}. Passed: ${results.length - failed.length} of ${results.length}.`,
    ["| file | counted | passed |", "|---|--:|--:|", ...rows.sort()].join("\n"),
    "## Known failures",
    `\`tests/conformance/failures.tsv\` lists ${known.size} tests.`,
    ...listOf("Failed in this run", failed.map(({ id, reason }) => [id, known.get(id) ?? reason])),
    ...listOf("Did not fail in this run", others),
  ];
  return `${blocks.join("\n\n")}\n`;
}

/** Returns a caption and a list of tests with their reasons; nothing if there are no tests. */
function listOf(caption: string, tests: readonly (readonly [id: string, reason: string])[]): string[] {
  if (tests.length === 0) return [];
  const items = tests.map(([id, reason]) => wrapped(`- \`${id}\`: ${reason}`, "  "));
  return [`${caption} (${tests.length}):`, items.join("\n")];
}
