import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { optimizedEarly, suitsEarlyOptimizing } from "./early_optimizing.ts";

/**
 * Runs `fn` on a hundred lists in a thread, then the statements of `rest`, and returns what was printed. V8
 * optimizes there before it goes on, so load on the machine does not matter.
 */
async function afterWarmUp(fn: string, rest: string, flags = ""): Promise<string> {
  const program = `
    import { Harness } from "${import.meta.resolve("../../../testing/executor_harness.ts")}";
    import { remoteModule } from "${import.meta.resolve("../../../client/functions/remote_module.ts")}";
    await using harness = await Harness.start({ heapBytes: 2 ** 25, grace: 10 });
    const list = (length) => Array.from({ length }, Math.random);
    const fn = ${fn};
    for (let i = 0; i < 100; i++) await harness.run(fn, [list(400)]);
    ${rest}`;
  const { stdout, stderr, code } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", `--v8-flags=--no-concurrent-recompilation${flags}`, program],
  }).output();
  assertEquals(code, 0, new TextDecoder().decode(stderr));
  return new TextDecoder().decode(stdout);
}

const PRODUCTS =
  "(xs) => xs.reduce((all, x) => { return xs.reduce((sum, y) => { return sum + x * y }, all) })";

Deno.test("optimizedEarly has V8 inline a task's function after some dozen calls, and stacks stay", async () => {
  const printed = await afterWarmUp(
    "function pairs(xs) { return xs.map((x) => xs.filter((y) => y < x).length); }",
    "console.log((await harness.fail(fn, [null])).tracebackText);",
    ",--trace-turbo-inlining",
  );
  assertMatch(printed, /^Inlining .*<SharedFunctionInfo pairs>.* into /m);
  assertMatch(printed, /at pairs \(task:pairs/);
  assertNotMatch(printed, /early_optimizing/);
});

Deno.test("optimizedEarly leaves tasks to be ended by time-outs, also those of modules", async () => {
  const module = `data:text/javascript,${encodeURIComponent(`export const products = ${PRODUCTS}`)}`;
  const rest = "console.log((await harness.fail(fn, [list(500_000)], { timeout: 500 })).exceptionText);";
  for (const fn of [PRODUCTS, `remoteModule("${module}").products`]) {
    assertMatch(await afterWarmUp(fn, rest), /^TaskTimeoutError/);
  }
});

Deno.test("optimizedEarly leaves a task to be ended when its heap is full", async () => {
  const printed = await afterWarmUp(
    `(xs) => {
      let last = null;
      xs.forEach(() => { xs.forEach(() => { last = { last }; }); });
      return last === null;
    }`,
    `const watch = setInterval(() => Deno.memoryUsage().rss > 2 ** 31 && Deno.exit(1), 50);
    console.log((await harness.fail(fn, [list(100_000)])).exceptionText);
    clearInterval(watch);`,
  );
  assertMatch(printed, /its thread ran out of memory/);
});

Deno.test("optimizedEarly passes any number of arguments as they are, and no this", () => {
  const fn = optimizedEarly(function (this: unknown, ...args) {
    new Array(20_000).fill(0).join();
    return [this, ...args];
  });
  for (let i = 0; i < 60; i++) {
    const args = Array.from({ length: i % 20 }, (_, j) => j);
    assertEquals(fn(...args), [undefined, ...args]);
  }
});

Deno.test("suitsEarlyOptimizing leaves out functions with loops, and those that reach code without checks", () => {
  const sources = {
    "(xs) => xs.reduce((seen, x) => { seen[x] = true; return seen; }, {})": true,
    "(xs) => { for (const x of xs.map(Number)) return x; }": false,
    "(xs) => xs.map(globalThis.helper)": false,
    "(xs, text) => xs.map(eval(text))": false,
    "(x) => x + 1": false,
  };
  for (const [source, suits] of Object.entries(sources)) {
    assertEquals(suitsEarlyOptimizing(source), suits, source);
  }
});
