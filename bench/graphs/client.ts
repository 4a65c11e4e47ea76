/**
 * A client program that runs graphs. It reads paths of graph files from stdin, one per line, and prints the
 * duration and result of each graph as a line of JSON.
 *
 * `client.ts ADDRESS CA CERT KEY`; the three paths are empty for `tcp://`.
 */

import { type Delayed, delayed } from "../../mod.ts";
import { connectByArguments } from "../connect.ts";
import { functions } from "./functions.ts";
import type { Graph } from "./graph.ts";

await using client = await connectByArguments(1);

type AnyFunction = (...args: readonly unknown[]) => unknown;
const calls = Object.fromEntries(
  Object.entries(functions).map(([name, f]) => [name, delayed(f as AnyFunction, { pure: false })]),
);

async function run({ tasks, gathersAll = false }: Graph): Promise<unknown> {
  const made: Delayed<unknown>[] = [];
  for (const [name, ...args] of tasks) {
    const call = calls[name];
    if (call === undefined) throw new Error(`There is no function "${name}"`);
    made.push(
      call(
        ...args.map((arg) =>
          typeof arg === "number" ? arg : "task" in arg ? made[arg.task] : arg.tasks.map((i) => made[i])
        ),
      ),
    );
  }
  const goals = client.compute(gathersAll ? made : made.slice(-1));
  const results = await client.gather(goals);
  for (const future of goals) future.release();
  return gathersAll ? results : results[0] instanceof Uint8Array ? results[0].length : results[0];
}

let answered = 0;
// The runner waits for an answer before it writes the next line, so each chunk is one line.
for await (const chunk of Deno.stdin.readable.pipeThrough(new TextDecoderStream())) {
  const graph = JSON.parse(await Deno.readTextFile(chunk.trim())) as Graph;
  const start = performance.now();
  const result = await run(graph);
  const seconds = (performance.now() - start) / 1000;
  const answer = `${answered++} ${JSON.stringify({ seconds, result })}\n`;
  await Deno.stdout.write(new TextEncoder().encode(answer));
}
