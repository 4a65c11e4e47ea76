import { assert, assertEquals, assertFalse } from "@std/assert";
import { checkoutFiles, globExpression, publishedFiles, readManifest, root } from "./package.ts";
import { warnings } from "../release/publish.ts";

Deno.test("globExpression supports files, folders, * and **", () => {
  assert(globExpression("*.ts").test("mod.ts"));
  assertFalse(globExpression("*.ts").test("comm/core/comm.ts"));
  assert(globExpression("comm/**/*.ts").test("comm/core/comm.ts"));
  assert(globExpression("comm/**/*.ts").test("comm/deep/er/comm.ts"));
  assertFalse(globExpression("comm/**/*.ts").test("comm/comm_ts"));
  assert(globExpression("docs").test("docs/internals/wire.md"));
});

Deno.test("publishedFiles excludes tests and development files", async () => {
  const files = await publishedFiles(await readManifest());
  assert(files.includes("deno.json"));
  assert(files.includes("mod.ts"));
  const strangers = files.filter((path) =>
    /_(test|bench)\.ts$/.test(path) || /^(tests|tools|links|docs|examples)\//.test(path)
  );
  assertEquals(strangers, []);
});

Deno.test("warnings finds each warning and error, and nothing in a clean dry run", () => {
  const dynamic =
    "warning[unanalyzable-dynamic-import]: unable to analyze\n --> /x/mod.ts:7:76\n\n  info: a\n\n";
  const slow = "error[missing-explicit-return-type]: missing return type\n --> /x/mod.ts:1:1\n\n";
  assertEquals(
    warnings("Check mod.ts\nSimulating publish of @a/b@1.0.0 with files:\nSuccess Dry run complete"),
    [],
  );
  assertEquals(warnings(`Check mod.ts\n${dynamic}${slow}`), [
    "warning[unanalyzable-dynamic-import]: unable to analyze\n --> /x/mod.ts:7:76",
    "error[missing-explicit-return-type]: missing return type\n --> /x/mod.ts:1:1",
  ]);
  assertEquals(warnings("error: Aborting due to uncommitted changes\n"), [
    "error: Aborting due to uncommitted changes",
  ]);
});

Deno.test("No file in the checkout is larger than 2 MB, which would suggest a scratch file", async () => {
  const isLarge = (path: string) => Deno.statSync(new URL(path, root)).size > 2e6;
  const made = /^(?:cov|coverage|dist)\/|\.(?:cpuprofile|heapsnapshot|tgz)$/; // git ignores these
  assertEquals((await checkoutFiles()).filter((path) => !made.test(path) && isLarge(path)), []);
});
