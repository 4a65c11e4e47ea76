/** Every example of the manual runs, and prints what its page says. */

import { assertEquals, assertThrows } from "@std/assert";
import { MANUAL_PAGES, readPage } from "../../tools/manual_pages.ts";
import { ExampleCluster, stepsOf } from "../support/docs/manual.ts";
import { blocksOf, checkLines, checkOutput, isSelfContained, needsPython } from "../support/docs/markdown.ts";
import { type Ran, runExamples } from "../support/docs/run_examples.ts";

let cluster: ExampleCluster;
Deno.test.beforeAll(async () => void (cluster = await ExampleCluster.start()));
Deno.test.afterAll(() => cluster[Symbol.asyncDispose]());

const programs: string[] = [];
let ran: Promise<Map<string, Ran>> | undefined;

for (const name of MANUAL_PAGES) {
  const page = await readPage(name);

  const own = blocksOf(page).filter(isSelfContained).map(({ text }) => text);
  programs.push(...own);
  if (own.length > 0) {
    Deno.test(`docs/${name}: the self-contained programs print the documented output`, async () => {
      const all = await (ran ??= runExamples(programs));
      for (const program of own) {
        const { stdout, error } = all.get(program) ?? { stdout: "", error: "it did not run" };
        assertEquals(error, undefined, `${program}\n${error}`);
        checkOutput(stdout, program);
      }
    });
  }

  const steps = stepsOf(page);
  if (steps.length > 0 && !needsPython(steps)) { // tests/interop/guides.ts follows pages with Python
    Deno.test(`docs/${name}: the commands and files behave as documented`, () => cluster.follow(steps));
  }
}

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
