/**
 * Sets a variable, waits for a task that no worker runs, and prints the error with which the wait ends.
 *
 * The arguments are the path of the package's main module, the scheduler's address, and the folder with the
 * certificates.
 *
 * @module
 */

// deno-lint-ignore-file no-console

import { pathToFileURL } from "node:url";

const [main = "", address, folder] = Deno.args;
const { Client } = await import(pathToFileURL(main).href);
const security = {
  tlsCaFile: `${folder}/ca.pem`,
  tlsClientCert: `${folder}/client.pem`,
  tlsClientKey: `${folder}/client.key`,
};
await using client = await Client.connect(address, { security, reconnect: "5m" });
const never = client.with({ workers: ["nobody"] }).submit(() => 1);
await client.variable("old").set("kept");
console.log("waiting");
console.log(await never.result().catch(String));
