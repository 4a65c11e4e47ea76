import { assertEquals, assertRejects } from "@std/assert";
import { encodeMsgpack } from "../../../../protocol/msgpack/msgpack.ts";
import { FunctionLoadError, loadFunction } from "./load_function.ts";

// The import hooks stay registered, and would count as a leak in the tests that follow.
Deno.test("loadFunction imports a module at the first call, and calls directly afterwards", {
  sanitizeOps: false,
}, async () => {
  const url = `data:text/javascript,let n = 0; export const next = (x) => x + ++n; export default 3;`;
  const load = (name: string) =>
    loadFunction(encodeMsgpack({ kind: "module", name: "f", url, export: name }));
  const next = load("next");
  assertEquals(await next(10), 11);
  assertEquals(next(10), 12);
  await assertRejects(async () => await load("default")(), FunctionLoadError, "no function by that name");
  await assertRejects(async () => await load("other")(), FunctionLoadError, "it has default, next");
  const broken = { kind: "module", name: "f", url: "data:text/javascript,%7B", export: "f" };
  await assertRejects(
    async () => await loadFunction(encodeMsgpack(broken))(),
    FunctionLoadError,
    'Cannot import "data:text/javascript,%7B" on this worker: SyntaxError',
  );
});
