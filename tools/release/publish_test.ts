import { assertEquals } from "@std/assert";
import { failedDownload } from "./publish.ts";

Deno.test("failedDownload gives the reason why Deno could not get the jsr CLI", () => {
  const unresolved =
    "error: Failed resolving the jsr CLI\n\nCaused by:\n    No jsr CLI version matches >=0.16.0\n";
  assertEquals(
    failedDownload(unresolved),
    "Failed resolving the jsr CLI: No jsr CLI version matches >=0.16.0",
  );
  assertEquals(
    failedDownload("error: Failed downloading the jsr CLI 0.16.0\n"),
    "Failed downloading the jsr CLI 0.16.0",
  );
});

Deno.test("failedDownload ignores every other failure of deno publish", () => {
  for (
    const output of [
      "",
      "error[missing-explicit-return-type]: missing explicit return type in the public API\n",
      'Using downloaded jsr CLI 0.16.0\nerror: Module not found "file:///package/gone.ts"\n',
      "error: Failed downloading npm:acorn\n",
    ]
  ) assertEquals(failedDownload(output), undefined, output);
});
