import { assert } from "@std/assert";
import { measure, type Outcome } from "./job.ts";
import { SCENARIOS } from "./scenarios.ts";

/** Upper limits for the figures that a rule of placement exists for, in seconds and bytes. */
const LIMITS: readonly (readonly [scenario: string, figure: keyof Outcome, most: number])[] = [
  ["wavefront", "makespan", 0.8], // one worker alone takes 2 s
  ["fork and join, 2 ms", "makespan", 0.12],
  ["rounds over kept blocks", "bytesMoved", 20e6], // the tasks read 640 MB
  ["pairs of blocks", "bytesMoved", 50e6], // half of all pairs would be 100 MB
  ["fold", "peakBytes", 12e6], // of 200 MB
  ["inputs on one worker", "makespan", 5], // that worker alone takes 16 s
  ["rounds over blocks on one worker", "makespan", 3.5], // that worker alone takes 8 s
  ["resources", "makespan", 5.5], // the GPUs of one worker take at least 8 s
  ["urgent behind stragglers", "makespan", 6], // the stragglers take a minute
];

for (const [name, figure, most] of LIMITS) {
  Deno.test(`measure finds a ${figure} of at most ${most} in the scenario "${name}"`, () => {
    const scenario = SCENARIOS[name];
    assert(scenario !== undefined);
    const value = measure(scenario, 1)[figure];
    assert(value <= most, `It is ${value}`);
  });
}
