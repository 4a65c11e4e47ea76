import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { gateReport, parseAllowedSkips, type StepLog } from "./report.ts";
import { checkoutFiles, root } from "../common/package.ts";
import { moduleReport } from "../runner/module_report.ts";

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

Deno.test("gateReport names every failed test", () => {
  const failure = (name: string) => `failed: a_test.ts: ${name}\n ERRORS \n${"more\n".repeat(200)}`;
  const { lines } = gateReport(
    [step(`${failure("hangs")}${failure("adds")}0 passed, 2 failed\n`, 1)],
    ALLOWED,
  );
  assertEquals(lines.filter((line) => line.includes("a_test.ts")), [
    "  failed: a_test.ts: hangs",
    "  failed: a_test.ts: adds",
  ]);
});

Deno.test("gateReport tells how many modules ran and which cost most, and fails if one did not run", () => {
  const cpu = new Map([["a.ts", 1], ["b.ts", 30.25], ["c.ts", 2]]);
  const ran = (...modules: string[]) =>
    step(`${moduleReport(modules, cpu, 2).join("\n")}\n3 passed, 0 failed\n`);
  assertEquals(gateReport([ran("a.ts"), ran("a.ts", "b.ts", "c.ts")], ALLOWED).lines.slice(-4), [
    "3 of 3 test modules ran",
    "   30.3 s of CPU: b.ts",
    "    2.0 s of CPU: c.ts",
    "6 passed, 0 failed",
  ]);
  const { passes, lines } = gateReport([ran("a.ts", "d.ts")], ALLOWED);
  assertEquals([passes, ...lines.slice(-5, -3)], [false, "1 of 2 test modules ran", "  no test ran: d.ts"]);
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
