import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { encodeMsgpack } from "../../../../protocol/msgpack/msgpack.ts";
import { FunctionLoadError, loadFunction } from "./load_function.ts";

Deno.test("loadFunction creates a function from source", () => {
  const body = encodeMsgpack({ kind: "source", name: "twice", source: "(x) => x * 2 // comment" });
  assertEquals(loadFunction(body)(4), 8);
});

Deno.test("loadFunction evaluates in strict mode, with only globals in scope", () => {
  const load = (source: string) => loadFunction(encodeMsgpack({ kind: "source", name: "f", source }));
  assertEquals(load("function () { return this }")(), undefined);
  assertThrows(() => load("() => { undeclared = 1 }")(), ReferenceError);
  assertThrows(() => load("() => evaluate")(), ReferenceError);
});

Deno.test("loadFunction gives each load of one source a function of its own", () => {
  const source = "function count() { return count.calls = (count.calls ?? 0) + 1 }";
  const body = encodeMsgpack({ kind: "source", name: "count", source });
  const [first, second] = [loadFunction(body), loadFunction(body)];
  assertEquals([first(), first(), second()], [1, 2, 1]);
});

Deno.test("loadFunction refuses damaged and unknown bodies", async (t) => {
  const refused: readonly (readonly [unknown, string])[] = [
    [[1], "its body is not a map"],
    [{ kind: "pickle" }, `Cannot load a function of kind "pickle"`],
    [{ kind: "module", url: "data:," }, `fields "url" and "export" must be strings`],
    [
      { kind: "module", url: "data:,", export: "f", files: {}, imports: {}, web: {} },
      `field "web" must`,
    ],
    [{ kind: "source", name: 1, source: "x" }, `fields "name" and "source" must be strings`],
    [{ kind: "source", name: "f", source: "nope(" }, `Cannot load function "f": SyntaxError`],
    [{ kind: "source", name: "f", source: "missing" }, `Cannot load function "f": ReferenceError`],
    [{ kind: "source", name: "f", source: "1" }, "its source evaluates to type number, not to a function"],
  ];
  for (const [body, reason] of refused) {
    await t.step(reason, () => {
      const error = assertThrows(() => loadFunction(encodeMsgpack(body)), FunctionLoadError);
      assertStringIncludes(error.message, reason);
    });
  }
  await t.step("no MessagePack", () => {
    assertThrows(
      () => loadFunction(Uint8Array.of(0xc1)),
      FunctionLoadError,
      "its body is not valid MessagePack",
    );
  });
});
