import { assert, assertEquals } from "@std/assert";
import { replay } from "../../tools/replay/replay.ts";
import { Simulation } from "../support/simulation/simulation.ts";

Deno.test("Replaying a recording of a simulated run into a fresh state machine gives the same behaviour", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const lines: string[] = [];
    const simulation = new Simulation({ seed, steps: 100, onRecord: (line) => lines.push(line) });
    const { transitions } = await simulation.run();
    const replayed = await replay(lines);
    assertEquals(replayed.transitions, transitions);
    assert(replayed.digests > 0);
  }
});
