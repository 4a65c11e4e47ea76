/** Stores one result in each cache folder that is given as an argument. */

import { Client } from "../../mod.ts";

await using client = await Client.connect();
for (const cache of Deno.args) {
  await client.with({ cache, pure: true }).submit((folder: string) => folder, cache).result();
}
