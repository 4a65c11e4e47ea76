import { assertEquals } from "@std/assert";
import { pathToFileURL } from "node:url";
import { rememberSite, withSourceLines } from "./call_sites.ts";

Deno.test("withSourceLines searches only once for a function that it can't find", async () => {
  const hash = "0123456789abcdef";
  // Frames in this folder are not treated as call sites.
  const file = await Deno.makeTempFile({ suffix: ".mjs" });
  await Deno.writeTextFile(file, "export const submit = (act) => act();");
  const { submit } = await import(pathToFileURL(file).href);
  submit(() => rememberSite(hash, "() => missing", rememberSite, (act) => act()));
  const stack = `Error\n    at task:f/${hash}:1:20`;
  const first = withSourceLines(stack);
  await Deno.writeTextFile(file, "() => missing"); // another search would find it
  const second = withSourceLines(stack);
  await Deno.remove(file);
  assertEquals(second, first);
});
