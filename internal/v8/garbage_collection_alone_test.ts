import { assert, assertEquals } from "@std/assert";
import { pollUntil } from "../../tests/support/poll.ts";
import { collectGarbage, onCollected } from "./garbage_collection.ts";

Deno.test("collectGarbage frees unreachable objects, even in a large heap", async () => {
  const large = Array.from({ length: 1e6 }, (_, i) => ({ i }));
  const used = () => Deno.memoryUsage().rss;
  let dropped = [new Uint8Array(new SharedArrayBuffer(300e6)).fill(1)];
  const before = used();
  let ends = 0;
  onCollected(() => ends++);
  dropped = [];
  let looks = 0;
  // Poll, as no event signals that the cool-down is over, or that the memory was returned to the system.
  await pollUntil(() => {
    assert(looks++ < 3000, "nothing was freed"); // cool-downs are longer on a busy machine
    collectGarbage();
    return ends > 0 && used() <= before - 200e6;
  }, 10);
  assertEquals([large.length, dropped.length], [1e6, 0]);
});
