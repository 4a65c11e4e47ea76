import { assertEquals, assertStringIncludes } from "@std/assert";
import { RUN_CALL_PY } from "../client/python/embedded.generated.ts";
import { TEXT_ATTRIBUTE } from "../protocol/values/errors/remote_error.ts";
import { declaration, staleModules } from "./embed.ts";

async function exported(path: string, content: string): Promise<unknown> {
  return { ...await import(`data:text/typescript,${encodeURIComponent(declaration(path, content))}`) };
}

Deno.test("The generated modules are up to date", async () => {
  const stale = [...(await staleModules()).keys()];
  assertEquals(stale, [], "Run `deno run -A tools/embed.ts`, and commit the result");
});

Deno.test("An asset is embedded unchanged", async () => {
  const content = "`${a}` \\n \\` $& \r\n";
  assertEquals(await exported("a/page.js", content), { PAGE_JS: content });
});

Deno.test("A Python file is embedded without its module docstring and its prelude import", async () => {
  const code = 'def f():\n    """Kept."""\n';
  const content = `"""First.\n\nSecond.\n"""\nfrom prelude import A, b\n${code}`;
  assertEquals(await exported("a/b_c.py", content), { B_C_PY: code });
});

Deno.test("run_call.py stores an exception's message in the attribute that clients read", () => {
  assertStringIncludes(RUN_CALL_PY, `["${TEXT_ATTRIBUTE}"]`);
});
