/**
 * Whole roles and programs against an impostor that has the scheduler's or a worker's certificate, but not
 * its key.
 */

import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { createPrivateKey, sign } from "node:crypto";
import { connect } from "node:tls";
import { Client, CommAuthError, Scheduler, Worker } from "../../mod.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import { checkConnection } from "../../cli/commands/check_connection.ts";
import { formatAddress } from "../../comm/core/address.ts";
import { loadTlsContext } from "../../security/live/tls_context.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { NULL } from "../support/pki/odd_certificates.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { startRole, type TestProcess } from "../support/processes.ts";
import { TestCa } from "../support/pki/pki.ts";
import { UNVERIFIED_SERVER } from "../support/tls/refusal_messages.ts";
import { type Claim, concat, rawDial, RawServer } from "../support/tls/raw_tls.ts";

const NOT_DER = /certificate "CN=scheduler,O=test" is not valid DER/;
const NONSENSE = Uint8Array.of(1, 2, 3);

function derOf(pem: string | undefined): Uint8Array {
  return parseCertificate(pem ?? "").raw;
}

/** Shows `chain`, with the key that is PEM. */
function owner(chain: readonly Uint8Array[], pem: string | undefined): Claim {
  const key = createPrivateKey(pem ?? "");
  return { chain, sign: (content) => Promise.resolve(new Uint8Array(sign("sha256", content, key))) };
}

/** What a scheduler shows to whoever asks. */
async function takenOffTheWire(port: number): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  const looking = { rejectUnauthorized: false, checkServerIdentity: () => undefined };
  const socket = connect({ ...looking, host: "127.0.0.1", port });
  socket.once("secureConnect", () => resolve(Uint8Array.from(socket.getPeerCertificate().raw)));
  socket.on("error", reject);
  const gone = Promise.withResolvers<void>();
  socket.on("close", () => gone.resolve());
  const taken = await promise;
  socket.destroy();
  await gone.promise;
  return taken;
}

for (const version of ["1.2", "1.3"] as const) {
  Deno.test(`A client and a worker refuse a peer that presents a copy of the scheduler's certificate, over TLS ${version}`, async () => {
    const ca = await TestCa.make();
    const rules = (["scheduler", "worker", "client"] as const).map((role) => ({ cn: role, role }));
    const security = { ...await ca.security(), authorization: { rules } };
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
    const taken = await takenOffTheWire(Number(new URL(scheduler.address).port));
    assertEquals(taken, derOf(security.tlsSchedulerCert));
    await using forger = new RawServer({ chain: [concat(taken, NULL)] }, version);
    const address = `tls://127.0.0.1:${forger.port}`;
    const asClient = await assertRejects(() => Client.connect(address, { security }), CommAuthError);
    assertMatch(asClient.message, UNVERIFIED_SERVER);
    const asWorker = await assertRejects(
      () => Worker.start(address, { nthreads: 1, security }),
      CommAuthError,
    );
    assertMatch(asWorker.message, UNVERIFIED_SERVER);
    for (let i = 0; i < 2; i++) assertEquals((await forger.ends.next()).received.length, 0);
    assertEquals(forger.ends.left.length, 0);
  });
}

Deno.test("check names the certificate that is not valid DER", async () => {
  const security = await (await TestCa.make()).security();
  const context = await loadTlsContext(security, "client");
  await using forger = new RawServer({ chain: [concat(derOf(security.tlsSchedulerCert), NULL)] }, "1.2");
  const address = formatAddress("tls", "127.0.0.1", forger.port);
  const { failure } = await checkConnection({ address, commOptions: { context }, timeoutMs: 60_000 });
  assertMatch(failure ?? "", NOT_DER);
});

function assertEndsWithWords(program: TestProcess, code: number): void {
  assertEquals(code, 1, program.stderr);
  assertMatch(program.stderr, /refuse|does not lead to the CA/);
  assertNotMatch(program.stderr, /Uncaught/);
}

Deno.test("worker.ts, client.ts check and client.ts status exit with a reason when they connect to an impostor", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  const leaf = derOf(security.tlsSchedulerCert);
  const claims: readonly Claim[] = [
    { chain: [concat(leaf, NULL)] },
    { chain: [concat(leaf, NULL), NONSENSE] },
    owner([leaf, NONSENSE], security.tlsSchedulerKey),
  ];
  for (const claim of claims) {
    await using forger = new RawServer(claim);
    const address = `tls://127.0.0.1:${forger.port}`;
    await using worker = startRole("worker.ts", [address, ...certificates.flags("worker")]);
    await using check = startRole("client.ts", ["check", address, ...certificates.flags("client")]);
    await using status = startRole("client.ts", ["status", address, ...certificates.flags("client")]);
    for (const program of [worker, check, status]) assertEndsWithWords(program, (await program.ended).code);
    while (forger.ends.left.length > 0) assertEquals((await forger.ends.next()).received.length, 0);
  }
});

Deno.test("scheduler.ts keeps running when a worker points it to an impostor, and when a peer sends it garbage", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  const stolen = derOf(security.tlsWorkerCert);
  await using forger = new RawServer({ chain: [concat(stolen, NULL), NONSENSE] });
  await using scheduler = startRole("scheduler.ts", [
    ...["--host", "127.0.0.1", "--port", "0"],
    ...certificates.flags("scheduler"),
  ]);
  const [, address = "", port] = await scheduler.line(/Scheduler at:\s+(tls:\S+:(\d+))/);
  await using worker = startRole("worker.ts", [
    address,
    ...["--nthreads", "1", "--listen-address", "tls://127.0.0.1:0"],
    ...["--contact-address", `tls://127.0.0.1:${forger.port}`],
    ...certificates.flags("worker"),
  ]);
  const [refusal = ""] = await worker.line(/The scheduler can't reach this worker .*/);
  assertMatch(
    refusal,
    UNVERIFIED_SERVER,
  );
  assertEquals((await forger.ends.next()).received.length, 0);
  const leaf = derOf(security.tlsClientCert);
  for (const claim of [{ chain: [NONSENSE] }, owner([leaf, NONSENSE], security.tlsClientKey)]) {
    assertEquals((await rawDial(Number(port), claim)).received.length, 0);
  }
  await using client = await Client.connect(address, { security });
  await client.waitForWorkers(1);
  assertEquals(Object.keys((await client.schedulerInfo()).workers).map(isRelayed), [true]);
  assertNotMatch(scheduler.stderr + worker.stderr, /Uncaught/);
});
