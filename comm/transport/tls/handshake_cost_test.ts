import { assert, assertEquals } from "@std/assert";
import { HandshakeCost } from "./handshake_cost.ts";

Deno.test("HandshakeCost charges a peer no more than its bytes can have caused", () => {
  const cost = new HandshakeCost();
  const plenty = 10 * 1024;
  // Work in progress counts too, because a peer is refused in the middle of it.
  cost.spend(() => {
    while (cost.total(plenty) < 20);
  });
  assert(cost.total(plenty) >= 20);
  assertEquals(cost.total(1024), 10.02);
});
