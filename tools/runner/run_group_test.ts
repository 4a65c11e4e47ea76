import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Folder } from "../../tests/support/files/files.ts";
import { root } from "../common/package.ts";
import { type GroupOptions, runGroup } from "./run_group.ts";

/** Runs modules that have these texts. Their folder is left out of the results. */
async function runTexts(texts: Readonly<Record<string, string>>, options?: GroupOptions) {
  using folder = new Folder();
  const paths = Object.entries(texts).map(([name, text]) => folder.file(name, text));
  const { counts, lines, cpuSeconds } = await runGroup(paths, options);
  const short = (text: string) => text.replaceAll(`${folder.path}/`, "");
  return {
    counts,
    output: short(lines.join("\n")),
    failures: lines.filter((line) => line.startsWith("failed: ")).map(short),
    cpuSeconds: Object.fromEntries([...cpuSeconds].map(([path, seconds]) => [short(path), seconds])),
  };
}

const passing = (name: string) =>
  `Deno.test("${name}", () => new Promise((done) => setTimeout(done, 20)));\n`;

Deno.test("runGroup fails a test that hangs, names it, and runs the others without its leftovers", async () => {
  const hanging = `${passing("before")}
    Deno.test("waits", { timeout: 50 }, () => new Promise(() => {
      setInterval(() => setTimeout(() => {}, 1000), 1);
    }));
    ${passing("between")}
    Deno.test({ name: "loops", timeout: 50, fn() { for (;;); } });`;
  const ran = await runTexts({ "a.js": hanging, "b.js": passing("after") }, { checksLeaks: true });
  assertEquals(ran.failures, ["failed: a.js: waits", "failed: a.js: loops"]);
  assertEquals(ran.counts, { passed: 3, failed: 2, skipped: 0 });
  assertStringIncludes(ran.output, "a.js:3:");
});

Deno.test("runGroup gives a time limit to a test that has none", async () => {
  const text = `Deno.test("waits", () => new Promise(() => setInterval(() => {}, 1000)));`;
  assertStringIncludes((await runTexts({ "a.js": text }, { timeout: 50 })).output, "timed out after 50ms");
});

Deno.test("runGroup blames a crash on its test, and a module that does not load on itself", async () => {
  const crashing = `${passing("before")}
    Deno.test("is killed", () => Deno.kill(Deno.pid, "SIGKILL"));
    Deno.test("rejects unseen", () => new Promise(() => void Promise.reject(new Error("unseen"))));
    ${passing("after")}`;
  const ran = await runTexts({
    "a.js": crashing,
    "b.js": `import "./none.js";`,
    "c.js": `Deno.kill(Deno.pid, "SIGKILL");`,
    "d.js": passing("last"),
  });
  assertEquals(ran.failures, [
    "failed: c.js: it hangs or crashes while it loads",
    "failed: a.js: is killed",
    "failed: a.js: rejects unseen",
    "failed: b.js: The module loads",
  ]);
  assertEquals(ran.counts, { passed: 3, failed: 4, skipped: 0 });
});

Deno.test("runGroup runs a test without leak checks after those that have them", async () => {
  const leaking = `Deno.test("leaks", { sanitizeOps: false, sanitizeResources: false }, () => {
    setInterval(() => setTimeout(() => {}, 1000), 1);
  });`;
  const { counts } = await runTexts({ "a.js": leaking, "b.js": passing("checked") }, { checksLeaks: true });
  assertEquals(counts, { passed: 2, failed: 0, skipped: 0 });
});

Deno.test("runGroup prints both errors if a test and its clean-up fail", async () => {
  const text = `Deno.test("fails twice", () => {
    using _ = { [Symbol.dispose]() { throw new Error(["in", "clean-up"].join(" ")); } };
    throw new Error(["in", "test"].join(" "));
  });`;
  const { output } = await runTexts({ "a.js": text });
  for (const message of ["in test", "in clean-up"]) assertStringIncludes(output, message);
});

Deno.test("runGroup fails tests that would get past it, and a hook before the first test", async () => {
  const ran = await runTexts({
    "nested.js": `Deno.test(function outer() { Deno.test("inner", () => {}); });`,
    "each.js": `Deno.test.each([1])("row", () => {});`,
  });
  assertEquals(ran.failures, ["failed: nested.js: outer", "failed: each.js: The module loads"]);
  const hook = `Deno.test.beforeAll(() => { throw new Error("no browser"); }); ${passing("never")}`;
  assertEquals((await runTexts({ "a.js": hook })).failures, ["failed: a.js: an error outside of the tests"]);
});

Deno.test("runGroup names skipped tests and steps, and filters by name", async () => {
  const text = `Deno.test({ name: "one needs IPv6", ignore: true, fn() {} });
    Deno.test("one outer", (t) => t.step({ name: "inner", ignore: true, fn() {} }));
    Deno.test("other", () => { throw new Error("filtered out"); });`;
  const { counts, output } = await runTexts({ "a.js": text }, { filter: "one" });
  assertEquals(counts, { passed: 1, failed: 0, skipped: 2 });
  assertEquals(output, "skipped: one needs IPv6\nskipped: inner");
});

Deno.test({
  name: "runGroup counts the CPU time of a module's child processes, and not its waiting",
  ignore: Deno.build.os !== "linux",
  async fn() {
    const burn = "while (process.cpuUsage().user < 1e6);";
    const { cpuSeconds } = await runTexts({
      "burns.js": `Deno.test("a", () => void Deno.spawnAndWaitSync(Deno.execPath(), ["eval", "${burn}"]));`,
      "waits.js": `Deno.test("b", () => new Promise((done) => setTimeout(done, 1000)));`,
    });
    const { "burns.js": burns = 0, "waits.js": waits = 1 } = cpuSeconds;
    assert(burns >= 0.95 && waits < 0.5, JSON.stringify(cpuSeconds));
  },
});

Deno.test("runGroup keeps the packages that a test loads out of deno.lock", async () => {
  const lock = () => Deno.readTextFileSync(new URL("deno.lock", root));
  const before = lock();
  const text = `import "npm:acorn@^8.1.0"; Deno.test("loads", () => {});`;
  assertEquals((await runTexts({ "a.js": text })).counts.passed, 1);
  assertEquals(lock(), before);
});
