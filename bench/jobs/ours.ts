/**
 * Runs one job of `main.ts` on a local cluster with a thread per core, and prints its seconds and results.
 * Arguments: the function's name, and a JSON file with its inputs.
 */

import { Estimate, price } from "../../examples/sweep/option.ts";
import { thumbnail } from "../../examples/thumbnails/thumbnail.ts";
import { Client, registerClass } from "../../mod.ts";

const [name, file = ""] = Deno.args;
const inputs = JSON.parse(await Deno.readTextFile(file));
if (name === "price") registerClass(Estimate);

await using client = await Client.connect();
const began = performance.now();
const results = await client.gather(
  name === "price" ? client.map(price, inputs) : client.map(thumbnail, inputs),
);
console.log(JSON.stringify({ seconds: (performance.now() - began) / 1000, results }));
