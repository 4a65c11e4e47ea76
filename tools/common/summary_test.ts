import { assertEquals } from "@std/assert";
import { closingLine, denoCounts, moduleTimes, progressReader, sum } from "./summary.ts";

Deno.test("denoCounts reads the closing line with steps, ignored tests and colours", () => {
  assertEquals(denoCounts("ok | 7 passed | 0 failed (475ms)\n"), { passed: 7, failed: 0, skipped: 0 });
  assertEquals(
    denoCounts(
      "\nFAILED | 5 passed (3 steps) | 2 failed (1 step) | 4 ignored (2 steps) | 9 filtered out (1s)\n",
    ),
    { passed: 8, failed: 3, skipped: 6 },
  );
  assertEquals(denoCounts("\x1b[0m\x1b[32mok\x1b[0m | 1 passed | 0 failed \x1b[0m(1ms)\n"), {
    passed: 1,
    failed: 0,
    skipped: 0,
  });
});

Deno.test("denoCounts uses the last summary line, and returns undefined if there is none", () => {
  const nested = "ok | 1 passed | 0 failed (1ms)\nFAILED | 2 passed | 1 failed (2ms)\n";
  assertEquals(denoCounts(nested), { passed: 2, failed: 1, skipped: 0 });
  assertEquals(denoCounts("error: Module not found"), undefined);
});

Deno.test("denoCounts counts an uncaught error that Deno only printed as a failure", () => {
  const passing = "reports: Uncaught errors ... ok (1ms)\nok | 2 passed | 0 failed (1ms)\n";
  assertEquals(denoCounts(passing)?.failed, 0);
  assertEquals(denoCounts(`${passing}file:///a/assert.ts:134: Uncaught RangeError: boom\n`)?.failed, 1);
  assertEquals(denoCounts(`error: Uncaught (in promise) Error: boom\n${passing}`)?.failed, 1);
  assertEquals(denoCounts(`error: Uncaught (in worker "a") Error: boom\n${passing}`)?.failed, 0);
});

Deno.test("closingLine mentions skipped tests only if there are any", () => {
  const counts = sum({ passed: 1, failed: 0, skipped: 0 }, { passed: 2, failed: 1, skipped: 0 });
  assertEquals(closingLine(counts), "3 passed, 1 failed");
  assertEquals(closingLine({ passed: 1, failed: 0, skipped: 2 }), "1 passed, 0 failed, 2 skipped");
});

Deno.test("moduleTimes adds the tests of each module", () => {
  const line = (module: string, time: string) =>
    `<testcase name="a &gt; b" classname="./${module}" time="${time}" line="4" col="6">\n</testcase>\n`;
  assertEquals(
    moduleTimes(line("a_test.ts", "0.5") + line("b_test.ts", "2.000") + line("a_test.ts", "1.25")),
    [
      { module: "a_test.ts", seconds: 1.75 },
      { module: "b_test.ts", seconds: 2 },
    ],
  );
  assertEquals(moduleTimes(""), []);
});

Deno.test("progressReader prints failures and counts, and none of the tests' logs", () => {
  const printed: string[] = [];
  [
    "./group_01.ts => adds ... ok (3ms)",
    "2027-01-09 19:21:04,632 - distributed.worker - ERROR - Process 1 ended",
    "    at run (file:///task.ts:1:1)",
    "./group_01.ts => divides ...----- post-test output end -----",
    "./group_01.ts => divides ... FAILED (1s)",
    "./group_02.ts => sorts ... by key ... FAILED (due to 1 failed step) (2ms)",
    "  a step ... ok (1m2s)",
    "subtracts ... ok (0ms)",
  ].forEach(progressReader(2, (line) => printed.push(line)));
  assertEquals(printed, ["failed: divides", "failed: sorts ... by key", "2 tests have passed"]);
});
