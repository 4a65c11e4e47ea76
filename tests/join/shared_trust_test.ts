/**
 * The scheduler's rules and revocations at its workers, nannies and clients, and certificates with a level.
 */

import { assertEquals, assertRejects } from "@std/assert";
import { call } from "../../comm/rpc/send_recv.ts";
import { Client, Nanny, Scheduler, type Security, Worker } from "../../mod.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { CertificateRule } from "../../security/authorization.ts";
import { fingerprint256, parseCertificate } from "../../security/x509/certificate.ts";
import { accepts, TokenCluster } from "../support/clusters/token_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { dialAs } from "../support/peers/token_holder.ts";
import { JoinPki } from "../support/pki/join_pki.ts";

const pki = await JoinPki.make();
const { security } = pki;

async function user(name: string, ...uris: string[]): Promise<Security> {
  const { cert, key } = await pki.authority.issue([["OU", "client"], ["CN", name]], { uris });
  return { tlsCaFile: pki.authority.cert, tlsClientCert: cert, tlsClientKey: key };
}

function withRules(...rules: CertificateRule[]): Security {
  return { ...security, authorization: { rules: [...rules, ...pki.rules.rules] } };
}

/** Returns the highest level whose requests the worker at `address` answers. */
async function levelAt(address: string, caller: Security): Promise<string> {
  await using comm = await dialAs(address, caller, "client").catch(() => undefined);
  if (comm === undefined) return "refused";
  const isAllowed = (request: Promise<unknown>) =>
    request.then(() => true, (error) => !/refuses/.test(error));
  if (await isAllowed(call(comm, WORKER_OPERATIONS.get_logs, {} as never))) return "administer";
  const request = { keys: ["x" as Key] } as never;
  return await isAllowed(call(comm, WORKER_OPERATIONS.get_data, request)) ? "submit" : "observe";
}

Deno.test("Worker applies the narrowest of its rules, its scheduler's, and a certificate's level", async () => {
  using _log = new LogWatch();
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    security: withRules(
      { cn: "ann", role: "client", access: "observe" },
      { cn: "bob", role: "client", access: "submit" },
      { cn: "dan", role: "worker" },
    ),
  });
  const own = withRules({ cn: "bob", role: "client", access: "observe" });
  await using ruled = await Worker.start(scheduler.address, { security: own, nthreads: 1 });
  await using plain = await Worker.start(scheduler.address, { security, nthreads: 1 });
  const [ann, bob, dan] = [await user("ann"), await user("bob"), await user("dan")];
  const [cay, odd] = [await user("cay", "urn:dask:access:submit"), await user("odd", "urn:dask:access:all")];
  const levels = (worker: Worker, ...all: Security[]) =>
    Promise.all(all.map((one) => levelAt(worker.address, one)));
  assertEquals(await levels(ruled, ann, bob, cay, odd, dan, security), [
    "observe",
    "observe",
    "submit",
    "observe",
    "refused",
    "administer",
  ]);
  assertEquals(await levels(plain, ann, bob, cay), ["observe", "submit", "submit"]);
});

Deno.test("Nanny has the scheduler's rules before its first worker registers", async () => {
  using _log = new LogWatch();
  const rules = pki.rules.rules.filter(({ role }) => role !== "scheduler"); // it need not name itself
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    security: { ...security, authorization: { rules } },
  });
  const { cert, key } = await pki.authority.issue([["CN", "stranger"]]);
  const stranger = { tlsCaFile: pki.authority.cert, tlsClientCert: cert, tlsClientKey: key };
  const served: boolean[] = [];
  await using _nanny = await Nanny.start(scheduler.address, {
    security,
    nthreads: 1,
    plugins: [{
      async setup({ address }) {
        for (const caller of [stranger, security]) {
          served.push(await accepts(address as Address, caller, "client"));
        }
      },
    }],
  });
  assertEquals(served, [false, true]);
  await using client = await Client.connect(scheduler.address, { security, directToWorkers: false });
  assertEquals((await client.submit(() => "x".repeat(1e6)).result()).length, 1e6);
});

Deno.test("Client connects to a joined worker, and refuses a worker that its scheduler has revoked", async () => {
  using _log = new LogWatch();
  await using cluster = await TokenCluster.start();
  const { client, scheduler, pki } = cluster;
  await client.links((await cluster.worker({ join: await cluster.token() })).address);

  // This worker has another scheduler, and so keeps running.
  await using other = await Scheduler.start({ host: "127.0.0.1", port: 0, security: pki.security });
  await using worker = await Worker.start(other.address, { security: pki.security, nthreads: 1 });
  await client.links(worker.address);
  const tlsRevoked = [fingerprint256(parseCertificate(pki.security.tlsWorkerCert ?? "").raw)];
  await scheduler.reloadSecurity({ ...pki.security, tlsRevoked });
  await client.submit(() => 1).result(); // its report follows the revocation
  await assertRejects(() => client.links(worker.address), Error, "revoked");
});
