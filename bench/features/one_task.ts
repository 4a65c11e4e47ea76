/** The shortest program: starts a local cluster, and prints the result of one task. */

import { Client } from "../../mod.ts";
import { printLine } from "../../tools/common/run.ts";

await using client = await Client.connect();
printLine(`${await client.submit((x: number) => x + 1, 41).result()}`);
