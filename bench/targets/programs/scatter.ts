/**
 * Scatters an array, gathers it, and prints what that took as JSON. Then it waits for its stdin, so that its
 * memory can be looked at.
 *
 * `scatter.ts ADDRESS CA CERT KEY BYTES`; empty names of files for `tcp://`.
 *
 * @module
 */

import { say } from "../../../tools/run.ts";
import { connectByArguments } from "../../connect.ts";

await using client = await connectByArguments(2);
const length = Number(Deno.args[4]) / Float64Array.BYTES_PER_ELEMENT;
const before = Deno.memoryUsage().rss;
let still = 0;

/** Returns the seconds of a step and its result, and notes how long the event loop stood still. */
async function timed<T>(step: () => Promise<T>): Promise<[number, T]> {
  const start = performance.now();
  let last = start;
  const look = () => {
    const now = performance.now();
    still = Math.max(still, (now - last) / 1000);
    last = now;
  };
  const timer = setInterval(look, 5);
  const result = await step().finally(() => clearInterval(timer));
  look();
  return [(last - start) / 1000, result];
}

const value = new Float64Array(length);
for (let i = 0; i < length; i++) value[i] = i;
// Dask makes no copy either. Both hash the value for its key.
const [scatter, future] = await timed(() => client.scatter(value, { copy: false }));
value.buffer.transfer(0); // gives its memory back now, as Python's `del` does
const [gather, back] = await timed(() => future.result());
let isRight = back.length === length;
for (let i = 0; i < length; i++) isRight &&= back[i] === i;
if (!isRight) throw new Error("Another array came back");
future.release();
say(JSON.stringify({ scatter, gather, still, before }));
await Deno.stdin.read(new Uint8Array(1));
