import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { BENCHMARKS } from "../../bench/main.ts";
import { GENERATORS } from "../docs.ts";
import { root } from "./package.ts";
import { type Ran, run } from "./run.ts";
import { SIMULATIONS } from "../simulate.ts";
import { PROGRAM_SUITES } from "../suites/test_suites.ts";

function task(...args: string[]): Promise<Ran> {
  return run([Deno.execPath(), "task", "--quiet", ...args], { cwd: root, quiet: true });
}

for (
  const [name, subcommands] of Object.entries({
    bench: BENCHMARKS,
    docs: GENERATORS,
    simulate: SIMULATIONS,
    test: PROGRAM_SUITES,
  })
) {
  Deno.test(`deno task ${name} lists its subcommands for --help and for an unknown name`, async () => {
    const [help, wrong] = await Promise.all([task(name, "--help"), task(name, "toString")]);
    assertEquals([help.code, wrong.code], [0, 2]);
    assertStringIncludes(wrong.output, 'Unknown name "toString"');
    for (const { output } of [help, wrong]) {
      for (const subcommand of Object.keys(subcommands)) assertStringIncludes(output, `\n  ${subcommand} `);
    }
  });

  Deno.test(`The programs of deno task ${name} exist`, () => {
    for (const { args } of Object.values(subcommands)) {
      for (const path of args.filter((arg: string) => arg.endsWith(".ts"))) {
        assert(Deno.statSync(path).isFile);
      }
    }
  });
}

Deno.test("A subcommand gets the remaining arguments, and its exit code is passed on", async () => {
  const { code, output } = await task("simulate", "--sed");
  assertMatch(output, /did you mean --seed\?/);
  assertEquals(code, 2);
});
