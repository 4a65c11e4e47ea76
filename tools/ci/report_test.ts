import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { gateReport, parseAllowedSkips, type StepLog } from "./report.ts";
import { checkoutFiles, root } from "../common/package.ts";
import { run } from "../common/run.ts";
import { closingLine, denoCounts, none } from "../common/summary.ts";

const ALLOWED = parseAllowedSkips("# a comment\n\nextra seeds *\tno time\nneeds IPv6\tnot everywhere\n");

function step(output: string, code = 0): StepLog {
  return { name: "test", output, end: { code, seconds: 1 } };
}

/** Returns whether the gate passes, and its last line. */
function verdict(...steps: StepLog[]): [boolean, string | undefined] {
  const { passes, lines } = gateReport(steps, ALLOWED);
  return [passes, lines.at(-1)];
}

Deno.test("gateReport adds up the last counts of each step, and accepts listed skips", () => {
  const seeds = step("skipped: extra seeds in long runs: no time\n3 passed, 0 failed, 1 skipped\n");
  const tests = step("0 passed, 9 failed\nneeds IPv6 ... ignored (0ms)\n4 passed, 0 failed, 1 skipped\n");
  assertEquals(verdict(seeds, tests), [true, "7 passed, 0 failed"]);
  assertEquals(verdict(seeds, step("4 passed, 2 failed\n", 1)), [false, "7 passed, 2 failed"]);
});

Deno.test("gateReport fails on a skip that is not listed, and names it", () => {
  for (const line of ["skipped: browser tests: no Chromium", "needs IPv6 and root ... ignored (0ms)"]) {
    const { passes, lines } = gateReport([step(`${line}\n5 passed, 0 failed, 1 skipped\n`)], ALLOWED);
    assertEquals([passes, lines.at(-1)], [false, "5 passed, 1 failed"]);
    assert(lines.some((one) => /not listed in .*: (browser tests|needs IPv6 and root)/.test(one)));
  }
});

Deno.test("gateReport fails on a skip that is counted but not named", () => {
  assertEquals(verdict(step("5 passed, 0 failed, 268 skipped\n")), [false, "5 passed, 1 failed"]);
  const partly = step("skipped: extra seeds in long runs: no time\n5 passed, 0 failed, 2 skipped\n");
  assertEquals(verdict(partly), [false, "5 passed, 1 failed"]);
});

Deno.test("gateReport fails on a step that crashes, does not finish or runs nothing", () => {
  const good = step("5 passed, 0 failed\n");
  assertEquals(verdict(good, step("error: Module not found\n")), [false, "5 passed, 1 failed"]);
  assertEquals(verdict(step("5 passed, 0 failed\n", 137)), [false, "5 passed, 1 failed"]);
  assertEquals(verdict({ ...good, end: undefined }), [false, "5 passed, 1 failed"]);
  assertEquals(verdict(good, step("0 passed, 0 failed\n")), [false, "5 passed, 1 failed"]);
  assertEquals(verdict(), [false, "0 passed, 1 failed"]);
});

Deno.test("gateReport repeats notes and errors", () => {
  const output = `note: 2 retries\n ERRORS \nsum is wrong\n${"more\n".repeat(60)}1 passed, 1 failed\n`;
  const report = gateReport([step(output, 1)], ALLOWED).lines.join("\n");
  for (const text of ["note: 2 retries", "sum is wrong"]) assertStringIncludes(report, text);
});

Deno.test("gateReport names a test that hung", () => {
  const tests = "hangs ... cancelled (0ms)\nnever starts ... cancelled (0ms)";
  const report = gateReport([step(`${tests}\n ERRORS \n0 passed, 3 failed\n`, 1)], ALLOWED).lines;
  assertEquals(report.filter((line) => line.includes("cancelled")), ["  hangs ... cancelled (0ms)"]);
});

Deno.test("gateReport reads the ignored tests and steps in the real output of deno test", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-gate-" });
  try {
    await Deno.writeTextFile(
      `${folder}/a_test.js`,
      `Deno.test({ name: "needs IPv6", ignore: true, fn() {} });
       Deno.test("outer", (t) => t.step({ name: "inner", ignore: true, fn() {} }));`,
    );
    for (const flags of [[], ["--parallel"]]) {
      const command = [Deno.execPath(), "test", "--no-config", ...flags, `${folder}/a_test.js`] as const;
      const { output } = await run(command, { quiet: true, env: { NO_COLOR: "1" } });
      const { lines } = gateReport(
        [step(`${output}\n${closingLine(denoCounts(output) ?? none)}\n`)],
        ALLOWED,
      );
      const failures = lines.filter((line) => line.includes("FAILED"));
      assertEquals(failures.map((line) => /not listed.* inner$/.test(line)), [true], lines.join("\n"));
    }
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("parseAllowedSkips refuses a skip without a reason, and accepts the committed list", async () => {
  assertThrows(() => parseAllowedSkips("needs root\n"), Error, 'The skip "needs root" has no reason');
  assert(parseAllowedSkips(await Deno.readTextFile(new URL(".ci/skips.tsv", root))).length > 0);
});

Deno.test("Every test name in .ci/skips.tsv is the name of an existing test", async () => {
  const read = (path: string) => Deno.readTextFileSync(new URL(path, root));
  const sources = (await checkoutFiles()).filter((path) => /^tests\/.*\.ts$|_test\.ts$/.test(path)).map(read);
  const names = parseAllowedSkips(read(".ci/skips.tsv")).map(({ pattern }) => pattern);
  const isStale = (name: string) => !name.endsWith("*") && !sources.some((source) => source.includes(name));
  assertEquals(names.filter(isStale), []);
});
