/**
 * How client programs of benchmarks find their cluster.
 *
 * @module
 */

import { Client } from "../mod.ts";

/** Connects by the arguments `ADDRESS CA CERT KEY`, with empty names for `tcp://`, and waits for workers. */
export async function connectByArguments(workers: number): Promise<Client> {
  const [address = "", ca = "", cert = "", key = ""] = Deno.args;
  const security = { tlsCaFile: ca, tlsClientCert: cert, tlsClientKey: key };
  const client = await Client.connect(address, ca === "" ? {} : { security });
  await client.waitForWorkers(workers);
  return client;
}
