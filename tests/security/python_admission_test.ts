/** Python's workers can't check revocations, so the scheduler keeps them out while that matters. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { codeOf } from "../../internal/errors.ts";
import { Client, Config, Scheduler, type Security, Worker } from "../../mod.ts";
import { fingerprint256, parseCertificate } from "../../security/x509/certificate.ts";
import { pem } from "../../security/x509/pem.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { TestCa } from "../support/pki/pki.ts";

const REFUSAL = "Python workers are not safe in this cluster";
const SETTING = "distributed.comm.tls.unsafe-python-workers";

const ca = await TestCa.make();
const security = await ca.security();
const leaked = await ca.issue("ann");

function fingerprintOf(cert: string | undefined): string {
  return fingerprint256(parseCertificate(cert ?? "").raw);
}

function start(security: Security, more: { journal?: string; config?: string } = {}): Promise<Scheduler> {
  return Scheduler.start({ host: "127.0.0.1", port: 0, config: new Config(), security, ...more });
}

function python({ address }: Scheduler, own = security): Promise<FakeWorker> {
  return FakeWorker.start(address, own, { name: crypto.randomUUID(), isPython: true });
}

/** Returns the scheduler's refusal of a Python worker; undefined if it admits it. */
async function refusalOf(scheduler: Scheduler, own = security): Promise<string | undefined> {
  try {
    await using _worker = await python(scheduler, own);
    return undefined;
  } catch (error) {
    assertStringIncludes(String(error), REFUSAL);
    return String(error);
  }
}

Deno.test("Scheduler closes its Python workers at a revocation, and fails the tasks that need one", async () => {
  using log = new LogWatch();
  await using scheduler = await start(security);
  await using worker = await python(scheduler);
  await using _other = await Worker.start(scheduler.address, { security, nthreads: 1 });
  await using client = await Client.connect(scheduler.address, { security });
  const one = client.python("lambda: 1");
  const running = one();
  const dependent = client.submit((x: unknown) => x, running);
  const restricted = client.with({ workers: ["absent"] }).python("lambda: 2")();
  await worker.command("compute-task");

  await scheduler.reloadSecurity({ ...security, tlsRevoked: [fingerprintOf(leaked.cert)] });
  await worker.command("close");
  await log.line(/Closing the Python workers \(1\)/);
  for (const future of [running, dependent, restricted, client.python("lambda: 3")()]) {
    const error = await future.exception();
    assertEquals(codeOf(error), "PYTHON_WORKERS_REFUSED");
    assertMatch(error?.message ?? "", /Replace the CA/);
    assertStringIncludes(error?.message ?? "", SETTING);
  }
  assertStringIncludes(await refusalOf(scheduler) ?? "", fingerprintOf(leaked.cert));
  assertEquals(await client.submit(() => 42).result(), 42);

  await scheduler.reloadSecurity(security);
  await running.retry();
  await using next = await python(scheduler);
  assertEquals((await next.command("compute-task"))["key"], running.key);
  await running.cancel();
});

Deno.test("Scheduler refuses Python workers from its start, for each way to revoke", async () => {
  using _log = new LogWatch();
  using folder = new Folder();
  const ways: Security[] = [
    { tlsRevoked: [fingerprintOf(leaked.cert)] },
    { tlsRevoked: [parseCertificate(leaked.cert).serial] },
    { tlsCrlFile: pem("X509 CRL", await ca.crl([leaked.cert])) },
  ];
  for (const way of ways) {
    await using scheduler = await start({ ...security, ...way }, { journal: `${folder.path}/journal` });
    assertStringIncludes(await refusalOf(scheduler) ?? "", SETTING);
    await using client = await Client.connect(scheduler.address, { security });
    await assertRejects(() => client.python("lambda: 1")().result(), Error, REFUSAL);
  }
  await using scheduler = await start({ ...security, tlsCrlFile: pem("X509 CRL", await ca.crl([])) });
  assertEquals(await refusalOf(scheduler), undefined);
});

Deno.test("unsafe-python-workers admits Python workers despite a revocation, until it is removed", async () => {
  using _log = new LogWatch();
  using folder = new Folder();
  const settings = (...lines: string[]) =>
    folder.file("dask.yaml", ["distributed:\n  comm:\n    tls:", ...lines].join("\n      "));
  await using scheduler = await start(security, { config: settings("revoked: []") });
  await using worker = await python(scheduler);
  const revoked = `revoked: ["${fingerprintOf(leaked.cert)}"]`;
  settings(revoked, "unsafe-python-workers: true");
  await scheduler.reloadSecurity();
  assert(worker.address in scheduler.identity().workers);
  assertEquals(await refusalOf(scheduler), undefined);
  settings(revoked);
  await scheduler.reloadSecurity();
  await worker.command("close");
});

Deno.test("Scheduler admits Python workers if they would not accept the revoked certificate either", async () => {
  using _log = new LogWatch();
  const [pki, next] = [await JoinPki.make(), await JoinPki.make()];
  await using scheduler = await start(pki.security);
  const joined = await pki.joined();
  await using _joined = await FakeWorker.start(scheduler.address, joined.security, { name: "joined" });
  await (await Client.connect(scheduler.address, { security: pki.security })).close();

  const tlsRevoked = [fingerprintOf(joined.security.tlsWorkerCert), joined.id];
  await scheduler.reloadSecurity({ ...pki.security, tlsRevoked });
  assertEquals(await refusalOf(scheduler, pki.security), undefined);

  tlsRevoked.push(fingerprintOf(pki.security.tlsClientCert));
  await scheduler.reloadSecurity({ ...pki.security, tlsRevoked });
  const { validTo } = parseCertificate(pki.security.tlsClientCert ?? "");
  assertStringIncludes(await refusalOf(scheduler, pki.security) ?? "", `until ${validTo.toISOString()}`);

  await scheduler.reloadSecurity({ ...next.security, tlsRevoked });
  assertEquals(await refusalOf(scheduler, next.security), undefined);
});
