/** The worker issuer of 0.3.0 is below the cluster's CA, whose certificates Python's workers obey. */

import { assertEquals, assertRejects } from "@std/assert";
import { Config, loadConfig, Scheduler, type Security } from "../../mod.ts";
import { certificatesOf, sourceOf } from "../../security/material/pem.ts";
import { configuredSecurity } from "../../security/security.ts";
import { findPath } from "../../security/x509/path_validation.ts";
import type { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";
import { join, renew, revoke } from "../support/peers/token_holder.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { copiedRelease } from "../support/stored.ts";

const REFUSAL = 'Replace the CA with "dask certs FOLDER --force"';

/** Returns the scheduler's certificates without rules, so that its own also serves workers and clients. */
function securityIn({ path }: Folder): Security {
  const { authorization: _, ...own } = configuredSecurity(
    loadConfig({ path: `${path}/scheduler.yaml`, env: {} }),
  );
  const { tlsSchedulerCert: cert = "", tlsSchedulerKey: key = "" } = own;
  return { ...own, tlsWorkerCert: cert, tlsWorkerKey: key, tlsClientCert: cert, tlsClientKey: key };
}

function start(security: Security, journal?: string): Promise<Scheduler> {
  return Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    config: new Config(),
    security,
    ...journal && { journal },
  });
}

function python({ address }: Scheduler, security: Security): Promise<FakeWorker> {
  return FakeWorker.start(address, security, { name: "python", isPython: true });
}

function storedMember({ path }: Folder) {
  const { ca, workerCert, key } = JSON.parse(Deno.readTextFileSync(`${path}/identity/worker-0.json`));
  const [id = ""] = /worker-[0-9a-f-]{25}/.exec(atob(workerCert.split("-----")[2])) ?? [];
  return { id, security: { tlsCaFile: ca, tlsWorkerCert: workerCert, tlsWorkerKey: key } };
}

/** Whether a joined worker's certificate leads to the CA, if its owner adds the old issuer's. */
function isBelowCa({ tlsWorkerCert }: Security, { tlsWorkerIssuerCert, tlsCaFile = "" }: Security): boolean {
  const read = (text: string) => certificatesOf(sourceOf("PEM", text));
  return findPath(read(`${tlsWorkerCert}${tlsWorkerIssuerCert}`), read(tlsCaFile)) !== undefined;
}

Deno.test("an unused issuer of 0.3.0 signs nothing below the CA, and Python's workers stay welcome", async () => {
  using _log = new LogWatch();
  using folder = copiedRelease("0.3.0");
  const [security, journal] = [securityIn(folder), `${folder.path}/new.journal`];
  {
    await using scheduler = await start(security, journal);
    await using _python = await python(scheduler, security);
    const member = await join(scheduler.address, Deno.readTextFileSync(`${folder.path}/token`));
    assertEquals(isBelowCa((await renew(scheduler.address, member)).security, security), false);
    await revoke(scheduler.address, security, "worker", member.id);
    assertEquals(Object.keys(scheduler.identity().workers).length, 1);
  }
  await using scheduler = await start(security, journal);
  await using _python = await python(scheduler, security);
});

Deno.test("an identity of 0.3.0 closes Python's workers, and keeps them out after its renewal and a restart", async () => {
  using log = new LogWatch();
  using folder = copiedRelease("0.3.0");
  const [security, stored] = [securityIn(folder), storedMember(folder)];
  await using first = await start(security);
  await using running = await python(first, security);
  const renewed = await renew(first.address, stored);
  assertEquals([isBelowCa(stored.security, security), isBelowCa(renewed.security, security)], [true, false]);
  await running.command("close");
  await log.line(/Closing the Python workers \(1\)/);
  await assertRejects(() => python(first, security), Error, REFUSAL);

  await using second = await start(security);
  await using _joined = await FakeWorker.start(second.address, renewed.security, { name: "joined" });
  await assertRejects(() => python(second, security), Error, REFUSAL);
});

Deno.test("a journal of 0.3.0 with joined workers keeps Python's workers out until the CA is replaced", async () => {
  using _log = new LogWatch();
  using folder = copiedRelease("0.3.0");
  const [security, journal, next] = [
    securityIn(folder),
    `${folder.path}/scheduler.journal`,
    await JoinPki.make(),
  ];
  const { worker, token } = next.issuers;
  const issuers = {
    tlsWorkerIssuerCert: worker.cert,
    tlsWorkerIssuerKey: worker.key,
    tlsTokenIssuerCert: token.cert,
  };
  for (const own of [security, { ...security, ...issuers }]) {
    await using scheduler = await start(own, journal);
    await assertRejects(() => python(scheduler, security), Error, REFUSAL);
  }
  await using scheduler = await start(next.security, journal);
  await using _python = await python(scheduler, next.security);
});

Deno.test("a revoked id beside an issuer of 0.3.0 keeps Python's workers out", async () => {
  using _log = new LogWatch();
  using folder = copiedRelease("0.3.0");
  const security = securityIn(folder);
  await using scheduler = await start({ ...security, tlsRevoked: [storedMember(folder).id] });
  await assertRejects(() => python(scheduler, security), Error, REFUSAL);
});
