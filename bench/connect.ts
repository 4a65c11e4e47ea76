/** Connects the client programs of benchmarks to their cluster. */

import { Client } from "../mod.ts";

/**
 * Connects a client with the command-line arguments `ADDRESS CA CERT KEY`, and waits for `workers` workers.
 * The three paths are empty for `tcp://`.
 */
export async function connectByArguments(workers: number): Promise<Client> {
  const [address = "", ca = "", cert = "", key = ""] = Deno.args;
  const security = { tlsCaFile: ca, tlsClientCert: cert, tlsClientKey: key };
  const client = await Client.connect(address, ca === "" ? {} : { security });
  await client.waitForWorkers(workers);
  return client;
}
