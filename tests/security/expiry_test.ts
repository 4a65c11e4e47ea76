/** Expiring and expired certificates on real roles: log, `identity`, metrics and connections. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { fetchStatus, statusText } from "../../cli/commands/status.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { codeOf } from "../../internal/errors.ts";
import { Client, Scheduler, type Security, Worker } from "../../mod.ts";
import { LogWatch } from "../support/logs.ts";
import { pollUntil } from "../support/poll.ts";
import { TestCa, type TestPair } from "../support/pki/pki.ts";
import { foreignClientDials } from "../support/tls/lax_peers.ts";

const DAY_MS = 86_400_000;
const inDays = (days: number) => ({ validTo: new Date(Date.now() + days * DAY_MS) });
const local = { host: "127.0.0.1", port: 0 };

function asClient(ca: TestCa, { cert, key }: TestPair): Security {
  return { tlsCaFile: ca.pem, tlsClientCert: cert, tlsClientKey: key };
}

/** The certificates of a cluster, of which each role's ends in so many days. */
async function securityOf(ca: TestCa, days: Readonly<Record<string, number>>): Promise<Security> {
  const pair = async (role: string) => await ca.issue(role, inDays(days[role] ?? 100));
  const [scheduler, worker, client] = [await pair("scheduler"), await pair("worker"), await pair("client")];
  return {
    ...asClient(ca, client),
    tlsSchedulerCert: scheduler.cert,
    tlsSchedulerKey: scheduler.key,
    tlsWorkerCert: worker.cert,
    tlsWorkerKey: worker.key,
  };
}

Deno.test("Each role warns 30, 7 and 1 days before its own and its peers' certificates expire, and reports the days left", async () => {
  const ca = await TestCa.make("test-ca", inDays(400.5));
  const security = await securityOf(ca, { scheduler: 29.5, worker: 6.5, client: 0.5 });
  using log = new LogWatch();
  await using scheduler = await Scheduler.start({ ...local, security });
  await log.line(
    /WARNING - The scheduler's own certificate "CN=scheduler,O=test" expires in 29 days, on .*Z: renew it/,
  );
  await using worker = await Worker.start(scheduler.address, { nthreads: 1, security });
  await log.line(
    /WARNING - The worker's own certificate "CN=worker,O=test" expires in 6 days, on .*Z: renew it/,
  );
  await using client = await Client.connect(scheduler.address, { security });
  await log.line(
    /WARNING - The client's own certificate "CN=client,O=test" expires in less than a day, on .*: renew it/,
  );
  // Peers are looked at regularly, and at a reload.
  await scheduler.reloadSecurity();
  for (const [name, days] of [["worker", "6 days"], ["client", "less than a day"]] as const) {
    await log.line(
      new RegExp(`WARNING - The certificate of the peer "CN=${name},O=test" expires in ${days}, on`),
    );
  }
  await worker.reloadSecurity();
  await log.line(/WARNING - The certificate of the peer "CN=scheduler,O=test" expires in 29 days, on/);
  // Each once for each role that sees it, and none of the CA, whose end is far.
  const about = (text: string) =>
    log.lines.filter((line) => line.includes(text) && line.includes("WARNING")).length;
  assertEquals([about(`own certificate "CN=scheduler`), about("of the CA")], [1, 0]);

  const facts = (await client.schedulerInfo()).security;
  assertEquals([facts?.certificate.daysLeft, facts?.ca[0]?.daysLeft], [29, 400]);
  const peers = Object.fromEntries(facts?.peers.map((peer) => [peer.name, peer.daysLeft]) ?? []);
  assertEquals(peers, { "CN=worker,O=test": 6, "CN=client,O=test": 0 });
  const { workers } = await client.schedulerInfo();
  assertEquals(workers[worker.address]?.metrics?.certificateDaysLeft, 6);
});

Deno.test("A role warns about a CA that expires within 30 days", async () => {
  const ca = await TestCa.make("test-ca", inDays(20.5));
  using log = new LogWatch();
  await using _ = await Scheduler.start({ ...local, security: await securityOf(ca, {}) });
  await log.line(/WARNING - The certificate of the CA "CN=test-ca" expires in 20 days, on .*: renew it/);
});

Deno.test("An expired certificate is refused for new connections, but open connections stay open", async () => {
  const ca = await TestCa.make();
  const { tlsClientCert: _cert, tlsClientKey: _key, ...security } = await ca.security();
  using log = new LogWatch();
  await using scheduler = await Scheduler.start({ ...local, security });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1, security });
  // Certificates count in whole seconds.
  const validTo = new Date(Math.ceil(Date.now() / 1000 + 1) * 1000);
  const pair = await ca.issue("brief", { validTo });
  await using client = await Client.connect(scheduler.address, { security: asClient(ca, pair) });
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
  await new Promise((resolve) => setTimeout(resolve, validTo.getTime() - Date.now() + 1100));

  const port = Number(new URL(scheduler.address.replace("tls:", "http:")).port);
  assertEquals(await foreignClientDials(port, pair, "TLSv1.3"), "");
  assertMatch(
    await log.line(/Refused a connection/),
    /its certificate "CN=brief,O=test" has expired on .*Z, and now is .*Z/,
  );
  await scheduler.reloadSecurity();
  await log.line(/ERROR - The certificate of the peer "CN=brief,O=test" has expired on /);
  assertEquals(await client.submit((x: number) => x + 2, 1).result(), 3);
  const facts = scheduler.identity().security;
  assertEquals([facts?.refused.ended, facts?.refused.handshake], [0, 1]);
  assert(facts?.peers.some(({ name, daysLeft }) => name === "CN=brief,O=test" && daysLeft === -1));
});

Deno.test("A worker gets no tasks while its certificate is expired, and status and errors say so", async () => {
  const ca = await TestCa.make();
  const security = await securityOf(ca, { scheduler: 50.5, worker: 70.5 });
  using _log = new LogWatch();
  await using scheduler = await Scheduler.start({ ...local, security });
  await using old = await Worker.start(scheduler.address, { name: "old", nthreads: 1, security });
  await using _fresh = await Worker.start(scheduler.address, { name: "fresh", nthreads: 1, security });
  await using client = await Client.connect(scheduler.address, { security });
  const on = (name: string) => client.with({ workers: [name] });
  const commOptions = await loadCommOptions(security, "client");
  const status = async () =>
    statusText(await fetchStatus({ address: scheduler.address, commOptions, timeoutMs: 60_000 }));
  const untilOld = (wanted: string) =>
    pollUntil(() => scheduler.identity().workers[old.address]?.status === wanted);
  const large = on("old").submit(() => new Uint8Array(1e6));
  await large.exception();
  assertMatch(
    await status(),
    /^Expiry +scheduler in 50 days, CA in \d+ days$[^]*^old .* running .* in 70 days$/m,
  );

  const brief = await ca.issue("worker", { validTo: new Date(Math.ceil(Date.now() / 1000 + 1) * 1000) });
  await old.reloadSecurity({ ...security, tlsWorkerCert: brief.cert, tlsWorkerKey: brief.key });
  await untilOld("paused");
  assertMatch(await status(), /^old .* paused .* expired$/m);
  assertEquals(await client.gather(client.map((x: number) => x, [1, 2, 3, 4])), [1, 2, 3, 4]);
  const errors = await Promise.all(
    [on("old").submit(() => 1), on("fresh").submit((bytes) => bytes.length, large), large].map((future) =>
      assertRejects(() => future.result(), Error)
    ),
  );
  assertEquals(errors.map(codeOf), ["CERTIFICATE_EXPIRED", "INPUT_UNREACHABLE", "COMM_CLOSED"]);
  for (const { message } of errors) {
    assertMatch(message, /the certificate of worker old \S+ has expired.* renew/);
  }

  await old.reloadSecurity(security);
  await untilOld("running");
  assertMatch(await status(), /^old .* running .* in 70 days$/m);
  assertEquals(await on("old").submit(() => 1).result(), 1);
  assertEquals(await on("fresh").submit((bytes) => bytes.length, large).result(), 1e6);
});
