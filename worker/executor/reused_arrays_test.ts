/** Which arrays of tasks get used memory, in threads and in processes. */

import { assert, assertEquals } from "@std/assert";
import { Harness } from "../../tests/support/executor_harness.ts";

/** Its first number tells how often its buffer was used. To name `buffer` would rule that out. */
function counted(name: "buffer"): Float64Array {
  const array = new Float64Array(20_000).fill(1);
  const buffer: ArrayBuffer & { uses?: number } = array[name];
  array[0] = buffer.uses = (buffer.uses ?? 0) + 1;
  return array;
}

function cached(): Float64Array {
  const self: { (): unknown; array?: Float64Array } = cached;
  return self.array ??= new Float64Array(20_000).fill(-1);
}

for (const start of ["start", "startProcesses"] as const) {
  const where = start === "start" ? "thread" : "process";

  Deno.test(`Tasks in a ${where} make arrays in used memory, but not in that of an array that is kept`, async () => {
    await using harness = await Harness[start]({ nthreads: 1 });
    const uses = [];
    for (let round = 0; round < 20; round++) {
      assertEquals((await harness.run(cached) as Float64Array)[0], -1);
      uses.push((await harness.run(counted, ["buffer"]) as Float64Array)[0]);
    }
    assert(uses.includes(2), uses.join());
  });
}
