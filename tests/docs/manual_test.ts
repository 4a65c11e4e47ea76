/** Every example of the manual runs, and prints what its page says. */

import { assertEquals, assertThrows } from "@std/assert";
import { MANUAL_PAGES, readPage } from "../../tools/docs/manual_pages.ts";
import { ExampleCluster, stepsOf } from "../support/docs/manual.ts";
import { blocksOf, checkLines, checkOutput, isSelfContained, needsPython } from "../support/docs/markdown.ts";
import { runExamples } from "../support/docs/run_examples.ts";

const pages = await Promise.all(
  MANUAL_PAGES.filter((name) => name !== "guide.md") // it has its own cluster, in guide_test.ts
    .map(async (name) => ({ name, text: await readPage(name) })),
);

Deno.test("The manual's self-contained programs print the documented output", async (t) => {
  const programsOf = (page: string) => blocksOf(page).filter(isSelfContained).map(({ text }) => text);
  const all = pages.flatMap(({ text }) => programsOf(text));
  const writes = (program: string) => program.includes("Deno.makeTemp");
  const ran = new Map([
    ...await runExamples(all.filter((program) => !writes(program))),
    ...await runExamples(all.filter(writes), ["--allow-write"]),
  ]);
  for (const { name, text } of pages) {
    for (const [i, program] of programsOf(text).entries()) {
      await t.step(`${name}, program ${i + 1}`, () => {
        const { stdout, error } = ran.get(program) ?? { stdout: "", error: "it did not run" };
        assertEquals(error, undefined, `${program}\n${error}`);
        checkOutput(stdout, program);
      });
    }
  }
});

Deno.test("The manual's commands and files behave as documented, on the example cluster", async (t) => {
  await using cluster = await ExampleCluster.start();
  for (const { name, text } of pages) {
    const steps = stepsOf(text);
    // tests/interop/guides.ts follows the pages that need Python.
    if (steps.length > 0 && !needsPython(steps)) await t.step(name, () => cluster.follow(steps));
  }
});

Deno.test("checkOutput compares a program's output with the expected output in its comments", () => {
  const program = `console.log(1 + 1); // 2\nconsole.log("a"); // a…\n`;
  checkOutput("2\nabc\n", program);
  assertThrows(() => checkOutput("3\nabc\n", program), Error, 'printed "3" for "2"');
  assertThrows(() => checkOutput("2\nb\n", program));
  assertThrows(() => checkOutput("2\n", program));
});

Deno.test("checkLines compares what a command prints with a block of output", () => {
  checkLines("a  (1)  x\nb\nc\n", "a (1) …\n…\nc\n");
  checkLines("a\n", "a\n");
  assertThrows(() => checkLines("a\nb\n", "a\n"), Error, "printed\na\nb");
  assertThrows(() => checkLines("a b\n", "a c\n"));
});
