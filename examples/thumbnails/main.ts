// Writes a thumbnail of each image in a folder. A damaged image is reported, and does not stop the others.
//
//   deno run -A --no-lock examples/thumbnails/main.ts docs/pictures /tmp/thumbnails

import { join } from "node:path";
import { Client } from "jsr:@dask/distributed";
import { thumbnail } from "./thumbnail.ts";

const [input, output] = Deno.args;
if (input === undefined || output === undefined) throw new Error("Usage: main.ts INPUT_FOLDER OUTPUT_FOLDER");
const files = (await Array.fromAsync(Deno.readDir(input)))
  .filter(({ name }) => /\.(jpe?g|png|webp)$/i.test(name))
  .map(({ name }) => ({ from: join(input, name), to: join(output, `${name}.webp`) }));
await Deno.mkdir(output, { recursive: true });

await using client = await Client.connect();
const futures = client.map(thumbnail, files);

let written = 0;
for (const [i, future] of futures.entries()) {
  const error = await future.exception();
  if (error === undefined) written++;
  else console.log(`Skipped ${files[i]?.from}: ${error.message}`);
}
console.log(`Wrote ${written} of ${files.length} thumbnails to ${output}`);
