import { assertEquals } from "@std/assert";
import { registerHooks } from "node:module";
import { pathToFileURL } from "node:url";
import { importModule } from "./import_module.ts";

Deno.test("importModule goes through what a module imports once, however many ask for it at once", async () => {
  const folder = await Deno.makeTempDir();
  await using stack = new AsyncDisposableStack();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  await Deno.writeTextFile(`${folder}/outer.js`, `export { value } from "./inner.js";`);
  await Deno.writeTextFile(`${folder}/inner.js`, `export const value = 1;`);
  let looks = 0;
  const hooks = registerHooks({
    load: (url, context, next) => {
      if (url.endsWith("/outer.js")) looks++;
      return next(url, context);
    },
  });
  stack.defer(() => hooks.deregister());
  const url = pathToFileURL(`${folder}/outer.js`).href;
  const modules = await Promise.all(Array.from({ length: 20 }, () => importModule(url)));
  assertEquals([new Set(modules.map(({ value }) => value)), looks], [new Set([1]), 1]);
});
