/** Dask's workers and clients with a worker that joined by token. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Certificates } from "../support/clusters/certificates.ts";
import { TokenCluster } from "../support/clusters/token_cluster.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram, startDaskWorker } from "../support/python/python.ts";

const SCRIPT = fileURLToPath(new URL("joined_worker.py", import.meta.url));

Deno.test("Dask's worker and client connect directly to a worker that joined by token", async () => {
  await using cluster = await TokenCluster.start({ rules: true });
  const { address, folder, pki: { security } } = cluster;
  await using certificates = await Certificates.make(security);
  await cluster.worker({ name: "joined", join: await cluster.token() });
  await using _python = await startDaskWorker(address, ["--name", "python", ...certificates.flags("worker")]);
  const [ca] = certificates.files("client");
  const pair = folder.file("client.pem", `${security.tlsClientCert}${security.tlsClientKey}`);
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), SCRIPT, address, ca, pair] });
  assertEquals(code, 0, stderr);
  assertEquals(JSON.parse(stdout), [100_000, 100_000]);
});
