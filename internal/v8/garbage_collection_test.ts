import { assertEquals } from "@std/assert";
import { programCommand, runToEnd } from "../../tests/support/processes.ts";
import { coolDownAfter } from "./garbage_collection.ts";

Deno.test("collectGarbage starts a collection on its first call, even in a heap of 400 MiB", async () => {
  const program = `
    import { collectGarbage, onCollected } from "${import.meta.resolve("./garbage_collection.ts")}";

    globalThis.heap = Array.from({ length: 400 }, () => new Array(2 ** 17).fill(0.5));
    setTimeout(() => { throw new Error("No look has begun"); }, 100_000);
    for (let looks = 0; looks < 4; looks++) { // V8 lets the heap grow most after a few collections
      const begun = performance.now();
      await new Promise((resolve) => {
        onCollected(resolve);
        collectGarbage(Infinity);
      });
      await new Promise((resolve) => setTimeout(resolve, performance.now() - begun + 10)); // the cool-down
    }
    Deno.exit();
  `;
  assertEquals(await runToEnd({ command: programCommand(program) }), { code: 0, stdout: "", stderr: "" });
});

Deno.test("coolDownAfter shortens the cool-down with urgency, but never below the collection's duration", () => {
  assertEquals([1, 4, 100].map((haste) => coolDownAfter(200, 20, haste)), [4000, 1000, 200]);
});
