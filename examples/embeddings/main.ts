// Prints the three lines of a text file that are closest in meaning to a query. The first run downloads the
// model from Hugging Face.
//
//   deno run -A --no-lock examples/embeddings/main.ts README.md "What happens after a crash?"

import { Client, progress } from "jsr:@dask/distributed";
import { embed } from "./model.ts";

const BATCH_SIZE = 16;

const [file, query] = Deno.args;
if (file === undefined || query === undefined) throw new Error("Usage: main.ts FILE QUERY");
const lines = (await Deno.readTextFile(file)).split("\n").map((line) => line.trim()).filter(Boolean);
const batches: string[][] = [];
for (let i = 0; i < lines.length; i += BATCH_SIZE) batches.push(lines.slice(i, i + BATCH_SIZE));

function similarities(vectors: number[][], [target = []]: number[][]): number[] {
  return vectors.map((vector) => vector.reduce((sum, x, i) => sum + x * (target[i] ?? 0), 0));
}

await using client = await Client.connect();
const target = client.submit(embed, [query]);
// The vectors stay on the workers: only the scores come back.
const futures = client.map(embed, batches).map((vectors) => client.submit(similarities, vectors, target));
await progress(futures);
const scores = (await client.gather(futures)).flat();

const ranked = scores.map((score, i) => ({ score, line: lines[i] })).sort((a, b) => b.score - a.score);
for (const { score, line } of ranked.slice(0, 3)) console.log(`${score.toFixed(2)} ${line}`);
