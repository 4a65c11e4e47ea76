import { assert, assertEquals } from "@std/assert";
import { judge, RETRY_BUDGET, runWithRetries } from "./conformance_results.ts";

/** Judges tests that each fail a given number of times before they pass. */
async function judged(failures: Record<string, number>, listed: readonly string[] = []) {
  const left = new Map(Object.entries(failures));
  const known = new Map(listed.map((id) => [id, "needs a plugin"]));
  const results = await runWithRetries([...left.keys()], known, (ids) =>
    Promise.resolve(ids.map((id) => {
      const count = left.get(id) ?? 0;
      left.set(id, count - 1);
      return count > 0 ? { id, outcome: "failed", reason: "late" } : { id, outcome: "passed", reason: "" };
    })));
  return judge(results, known);
}

Deno.test("Conformance counts and names each retry", async () => {
  assertEquals(await judged({ steady: 0, flaky: 2 }), {
    counts: { passed: 2, failed: 0, skipped: 0 },
    lines: [
      "note: retried flaky: late",
      "note: retried flaky: late",
      `note: 2 retries, with a budget of ${RETRY_BUDGET}`,
    ],
  });
});

Deno.test("Conformance fails above its retry budget, although every test passed in the end", async () => {
  const flaky = (length: number) => Object.fromEntries(Array.from({ length }, (_, i) => [`test_${i}`, 1]));
  assertEquals((await judged(flaky(RETRY_BUDGET))).counts.failed, 0);
  const { counts } = await judged(flaky(RETRY_BUDGET + 1));
  assertEquals(counts, { passed: RETRY_BUDGET + 1, failed: 1, skipped: 0 });
});

Deno.test("Conformance fails a test that never passes or never runs, and a run without tests", async () => {
  const { counts, lines } = await judged({ broken: 4 });
  assertEquals([counts.failed, lines.includes("failed: broken: late")], [1, true]);
  const lost = await runWithRetries(["lost"], new Map(), () => Promise.resolve([]));
  assert(judge(lost, new Map()).lines.includes("failed: lost: it did not run"));
  assertEquals((await judged({})).counts.failed, 1);
});

Deno.test("Conformance names a listed failure as a skip, and reports one that passes", async () => {
  const { counts, lines } = await judged({ broken: 1, fixed: 0 }, ["broken", "fixed"]);
  assertEquals(counts, { passed: 1, failed: 0, skipped: 1 });
  assertEquals(lines.slice(0, 2), [
    "skipped: known failure broken: needs a plugin",
    "note: fixed passed, although failures.tsv lists it",
  ]);
});
