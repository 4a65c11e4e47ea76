// Prints the three lines of a text file that are closest in meaning to a query. The first run downloads the
// model from Hugging Face.
//
//   deno run -A --no-lock examples/embeddings/main.ts README.md "What happens after a crash?"

import { Client } from "jsr:@dask/distributed";
import { from } from "jsr:@dask/distributed/bag";
import { embed } from "./model.ts";

const [file, query] = Deno.args;
if (file === undefined || query === undefined) throw new Error("Usage: main.ts FILE QUERY");
const lines = (await Deno.readTextFile(file)).split("\n").map((line) => line.trim()).filter(Boolean);

await using client = await Client.connect();
const [target = []] = await client.submit(embed, [query]).result();
// The vectors stay on the workers: only the scores come back.
const scores = await from(client, lines)
  .mapBatches(embed, { size: 16 })
  .map((vector) => vector.reduce((sum, x, i) => sum + x * (target[i] ?? 0), 0))
  .toArray({ progress: true });

const ranked = scores.map((score, i) => ({ score, line: lines[i] })).sort((a, b) => b.score - a.score);
for (const { score, line } of ranked.slice(0, 3)) console.log(`${score.toFixed(2)} ${line}`);
