import { assert, assertEquals } from "@std/assert";
import { collectGarbageSync, onCollected } from "../../../../internal/v8/garbage_collection.ts";
import { freeDropped } from "../../../../internal/v8/shared_memory.ts";
import { UsedInputs } from "./release_inputs.ts";

const LARGE = 50 * 2 ** 20;

// The object lives as long as its thread, so nothing clears its last timer.
const name = "UsedInputs has a thread look for garbage when it has been idle for a while";
Deno.test({
  name,
  sanitizeOps: false,
  sanitizeResources: false,
  fn: async () => {
    collectGarbageSync(); // resets the count of dropped bytes, which other tests in this isolate have raised
    let polls = 0;
    onCollected(() => polls++);
    const inputs = new UsedInputs(() => true);
    inputs.add(LARGE);
    assertEquals(freeDropped(true), false, "the task still uses them");
    inputs.rest();
    for (let waits = 0; polls === 0 || freeDropped(false); waits++) {
      assert(waits < 3000, "nobody looks for garbage"); // cool-downs are longer on a busy machine
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  },
});
