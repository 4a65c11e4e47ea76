/**
 * A client program that runs one task after the other, says "done", and waits until it is killed.
 *
 * `client.ts ADDRESS CA CERT KEY TASKS`
 *
 * @module
 */

import { say } from "../../tools/run.ts";
import { connectByArguments } from "../connect.ts";
import { mark } from "./marks.ts";

await using client = await connectByArguments(1);

for (let x = 0; x < Number(Deno.args[4]); x++) {
  mark("submit");
  using future = client.submit((x: number) => x + 1, x);
  const value = await future.result();
  mark("result");
  if (value !== x + 1) throw new Error(`The task of ${x} has the result ${value}`);
}
say("done");
await new Promise(() => {});
