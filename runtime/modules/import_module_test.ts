import { assertEquals } from "@std/assert";

/** Runs as a separate process, because registering hooks leaves a Deno operation pending forever. */
const PROGRAM = `
  import { registerHooks } from "node:module";
  import { importModule } from "${import.meta.resolve("./import_module.ts")}";
  let looks = 0;
  registerHooks({
    load: (url, context, next) => {
      if (url.endsWith("/outer.js")) looks++;
      return next(url, context);
    },
  });
  const url = new URL("./outer.js", import.meta.url).href;
  const modules = await Promise.all(Array.from({ length: 20 }, () => importModule(url)));
  console.log(JSON.stringify({ values: [...new Set(modules.map(({ value }) => value))], looks }));
`;

Deno.test("importModule walks a module's dependencies once for concurrent imports", async () => {
  const folder = await Deno.makeTempDir();
  await using stack = new AsyncDisposableStack();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  await Deno.writeTextFile(`${folder}/outer.js`, `export { value } from "./inner.js";`);
  await Deno.writeTextFile(`${folder}/inner.js`, `export const value = 1;`);
  await Deno.writeTextFile(`${folder}/main.js`, PROGRAM);
  const args = ["run", "--no-config", "--allow-read", `${folder}/main.js`];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, stderr: "inherit" }).output();
  assertEquals(JSON.parse(new TextDecoder().decode(stdout)), { values: [1], looks: 1 });
});
