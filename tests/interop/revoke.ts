/** Revocations in a cluster with a Python worker. Run by `deno task test interop`. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import type { Security } from "../../mod.ts";
import { newJoinId } from "../../security/join_ids.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { TokenCluster } from "../support/clusters/token_cluster.ts";
import { pythonProgram, startDaskWorker } from "../support/python/python.ts";
import { dask } from "../support/stored.ts";
import { fingerprint256, parseCertificate } from "../../security/x509/certificate.ts";
import { LogWatch } from "../support/logs.ts";
import type { JoinPki } from "../support/pki/join_pki.ts";
import { runToEnd } from "../support/processes.ts";

Deno.test("dask revoke succeeds in a cluster with a Python worker, which stays", async () => {
  await using cluster = await TokenCluster.start({ journal: true });
  const { address, scheduler, pki } = cluster;
  await using certificates = await Certificates.make(pki.security);
  await using python = await startDaskWorker(address, certificates.flags("worker"));
  await dask(
    "revoke",
    "--token",
    newJoinId("token"),
    address,
    "--timeout=2m",
    ...certificates.flags("client"),
  );
  assertEquals(scheduler.identity().nWorkers, 1, python.stderr);
});

/** Returns the settings of a scheduler that has revoked a user's certificate. */
async function withRevoked({ authority, security }: JoinPki): Promise<Security> {
  const { cert } = await authority.issue([["CN", "ann"]]);
  return { ...security, tlsRevoked: [fingerprint256(parseCertificate(cert).raw)] };
}

Deno.test("Revoking a certificate from the CA ends a Python worker and its nanny, and refuses the next", async () => {
  await using cluster = await TokenCluster.start();
  const { address, scheduler, pki, client } = cluster;
  await using certificates = await Certificates.make(pki.security);
  const flags = [address, "--no-dashboard", "--host=tls://127.0.0.1", ...certificates.flags("worker")];
  const command = [pythonProgram(), "-m", "distributed.cli.dask_worker", ...flags] as const;
  const first = runToEnd({ command });
  assertEquals(await client.python("lambda: 1")().result(), 1);
  await scheduler.reloadSecurity(await withRevoked(pki));
  await first;
  assertStringIncludes((await runToEnd({ command })).stderr, "Python workers are not safe in this cluster");
  assertEquals(scheduler.identity().nWorkers, 0);
});

Deno.test("Revoking a certificate from the CA fails the graphs of Python's clients that wait for a worker", async () => {
  using log = new LogWatch();
  await using cluster = await TokenCluster.start();
  const { address, scheduler, pki } = cluster;
  await using certificates = await Certificates.make(pki.security);
  const script = fileURLToPath(new URL("revoke.py", import.meta.url));
  const running = runToEnd({ command: [pythonProgram(), script, address, ...certificates.files("client")] });
  await log.line(/a graph has no tasks yet/);
  await scheduler.reloadSecurity(await withRevoked(pki));
  const { stdout, stderr } = await running;
  const refusals = stdout.split("\n").filter((line) => /Replace the CA.*unsafe-python-workers/.test(line));
  assertEquals(refusals.length, 2, stdout + stderr);
});
