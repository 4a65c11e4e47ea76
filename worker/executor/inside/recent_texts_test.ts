import { assertEquals } from "@std/assert";
import { Harness } from "../../../testing/executor_harness.ts";

type Modules = [typeof import("./recent_texts.ts"), typeof import("../../../internal/garbage.ts")];
const URLS = ["./recent_texts.ts", "../../../internal/garbage.ts"].map((path) => import.meta.resolve(path));

/** Runs in a thread, whose heap is small and its own. */
async function observe(urls: string[]) {
  const [{ keepText, takeText }, garbage] = await Promise.all(urls.map((url) => import(url))) as Modules;
  const letters = [..."abcdefghi"].map(keepText).map(takeText).join("");
  const keepLarge = () => keepText("a".repeat(120e6).toUpperCase().slice(0, 100));
  const isLargeKept = keepLarge() !== "";
  const heap = () => (garbage.collectAtOnce(), Deno.memoryUsage().heapUsed);
  const empty = heap();
  const keepAndTake = () => takeText(keepText("a".repeat(20e6).toUpperCase()))?.length;
  return { letters, isLargeKept, taken: keepAndTake(), isFreed: heap() - empty < 10e6 };
}

Deno.test("keepText keeps eight texts, none beside a full heap, and none that was taken", async () => {
  await using harness = await Harness.start({ heapBytes: 2 ** 29 });
  const expected = { letters: "bcdefghi", isLargeKept: false, taken: 20e6, isFreed: true };
  assertEquals(await harness.run(observe, [URLS]), expected);
});
