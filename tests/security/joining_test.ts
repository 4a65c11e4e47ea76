// The scheduler's side of joining by token: certificates, what workers are told, and revocation.
import { assert, assertEquals, assertMatch, assertNotEquals, assertRejects } from "@std/assert";
import { Config, ConfigError, Scheduler, type SchedulerOptions, type Security, Worker } from "../../mod.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { decodeToken } from "../../security/join/token.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";
import { dialAs, join, renew, revoke } from "../support/peers/token_holder.ts";
import { JoinPki } from "../support/pki/join_pki.ts";

const PKI = await JoinPki.make();
const { security } = PKI;
const OTHER_ID = "token-0123456789ab";

/** It has no configuration files, because a revocation would be saved in the user's own. */
const OPTIONS = { host: "127.0.0.1", port: 0, security, validate: true, config: new Config() };

function start(options: SchedulerOptions = {}): Promise<Scheduler> {
  return Scheduler.start({ ...OPTIONS, ...options });
}

function secondsLeft({ tlsWorkerCert = "" }: Security): number {
  return (parseCertificate(tlsWorkerCert).validTo.getTime() - Date.now()) / 1000;
}

function namesOf(scheduler: Scheduler): unknown[] {
  return Object.values(scheduler.identity().workers).map(({ name }) => name).sort();
}

Deno.test("Scheduler gives each holder of a token its own id for seven days, renews it, and logs both", async () => {
  using log = new LogWatch();
  await using scheduler = await start({
    security: { ...security, authorization: PKI.rules, tlsRevoked: ["1f"] },
  });
  const token = await PKI.token(scheduler.address);
  const [first, second] = await Promise.all([join(scheduler.address, token), join(scheduler.address, token)]);
  assertNotEquals(first.id, second.id);
  assertEquals(first.trust, {
    ca: PKI.authority.cert,
    revoked: ["1f"],
    crls: [],
    roots: [PKI.issuers.worker.cert],
    rules: PKI.rules.rules,
  });
  assertEquals(Math.round(secondsLeft(first.security) / 3600), 7 * 24);
  const renewed = await renew(scheduler.address, first);
  assertEquals([renewed.id, renewed.security.tlsClientCert], [first.id, undefined]);
  assertEquals((await renew(scheduler.address, renewed)).id, first.id);
  await log.line(
    new RegExp(`Worker ${second.id} joined with ${decodeToken(token).id} from tls://127.0.0.1:`),
  );
  await log.line(new RegExp(`Worker ${first.id} renewed its certificate`), 2);
  assertEquals(log.lines.filter((line) => /[\w+/-]{64}/.test(line)), [], "No key or token is logged");
});

Deno.test("Scheduler takes the lifetime from its setting, and keeps the right to submit in a renewal", async () => {
  const lifetime = (value: unknown) => ({
    config: { "distributed.scheduler.joined-certificate-lifetime": value },
  });
  await using scheduler = await start(lifetime("5h"));
  const { address } = scheduler;
  const renewed = await renew(address, await join(address, await PKI.token(address, { allowSubmit: true })));
  assertEquals(Math.round(secondsLeft(renewed.security) / 3600), 5);
  assertMatch(renewed.security.tlsClientCert ?? "", /BEGIN CERTIFICATE/);
  for (const value of ["1s", 0, null]) {
    await assertRejects(() => start(lifetime(value)), ConfigError, "at least 2 s");
  }
});

Deno.test("Scheduler tells joined and ordinary workers all that it trusts, and each change", async () => {
  await using scheduler = await start({ security: { ...security, tlsRevoked: ["1f", OTHER_ID] } });
  const { address } = scheduler;
  const member = await join(address, await PKI.token(address));
  await using joined = await FakeWorker.start(address, member.security, { name: "joined" });
  await using ordinary = await FakeWorker.start(address, security, { name: "ordinary" });
  const told = (nth: number) =>
    Promise.all(
      [joined, ordinary].map(async (worker) => (await worker.command("trust-changed", nth))["trust"]),
    );
  assertEquals(await told(1), [member.trust, member.trust]);

  await scheduler.reloadSecurity(); // changes nothing, and so sends nothing
  const { id } = await PKI.joined();
  await revoke(address, security, "worker", id);
  const changed = { ...member.trust, revoked: ["1f", OTHER_ID, id] };
  assertEquals(await told(2), [changed, changed]);

  await scheduler.reloadSecurity({ ...security, authorization: PKI.rules });
  const { trust } = await joined.command("trust-changed", 3);
  assertEquals(trust, { ...member.trust, revoked: [id], rules: PKI.rules.rules });
});

Deno.test("revoke ends one worker by its name, address or id, and a token with the rest of its workers", async () => {
  using log = new LogWatch();
  await using scheduler = await start();
  await using stack = new AsyncDisposableStack();
  const { address } = scheduler;
  const add = async (name: string, token: string) => {
    const member = await join(address, token);
    return { ...member, worker: stack.use(await FakeWorker.start(address, member.security, { name })) };
  };
  const token = await PKI.token(address);
  const [a, b, c, d] = [
    await add("a", token),
    await add("b", token),
    await add("c", token),
    await add("d", token),
  ];
  await add("e", token);
  await add(c.id, await PKI.token(address)); // its name must not shield the worker with that id
  await log.line(new RegExp(`Worker "a" at ${a.worker.address} has the id ${a.id}`));

  for (
    const [{ id, worker }, given, name] of [
      [a, "a", "a"],
      [b, b.worker.address, "b"],
      [c, c.id, "c"],
    ] as const
  ) {
    const revoked = await revoke(address, security, "worker", given);
    assertEquals([revoked.id, revoked.workers], [id, [name]]);
    const { trust } = await worker.command("trust-changed", "abc".indexOf(name) + 2);
    assert((trust as { revoked: string[] }).revoked.includes(id), "The worker learns why it ends");
    await log.line(new RegExp(`Revoking ${id} at the request of "CN=client`));
    await log.line(new RegExp(`Remove worker .* name: ${name} \\(it was revoked\\)`));
  }
  assertEquals(namesOf(scheduler), ["d", "e", c.id]);
  assertEquals((await renew(address, d)).id, d.id);
  assertEquals((await revoke(address, security, "token", decodeToken(token).id)).workers.toSorted(), [
    "d",
    "e",
  ]);
  assertEquals(namesOf(scheduler), [c.id]);
});

Deno.test("revoke explains a name that is not that of a joined worker or a token", async () => {
  using _log = new LogWatch();
  await using scheduler = await start();
  await using _worker = await FakeWorker.start(scheduler.address, security, { name: "ordinary" });
  for (
    const [kind, name, why] of [
      ["worker", "ordinary", "did not join by token"],
      ["worker", "nobody", "give its id"],
      ["worker", OTHER_ID, "Use --token"],
      ["token", "ordinary", "not the id of a token"],
      ["token", PKI.issuers.id, "not the id of a token"],
    ] as const
  ) await assertRejects(() => revoke(scheduler.address, security, kind, name), Error, why);
  assertEquals(namesOf(scheduler), ["ordinary"]);
});

Deno.test("A revoked worker's task runs on another worker, and does not count as a cause of death", async () => {
  await using cluster = await startCluster({
    nWorkers: 0,
    securityOf: () => Promise.resolve(security),
    scheduler: { ...OPTIONS, allowedFailures: 0 },
  });
  const { client, scheduler: { address } } = cluster;
  await using joined = await FakeWorker.start(address, (await PKI.joined()).security, { name: "joined" });
  const future = client.submit(() => 42);
  await joined.command("compute-task");
  await revoke(address, security, "worker", "joined");
  await cluster.addWorker();
  assertEquals(await future.result(), 42);
});

Deno.test("An ordinary worker closes its connections with a worker that is revoked", async () => {
  using _log = new LogWatch();
  await using scheduler = await start();
  await using worker = await Worker.start(scheduler.address, { security, nthreads: 1 });
  const [revoked, other] = [await PKI.joined(), await PKI.joined()];
  await using ofRevoked = await dialAs(worker.address, revoked.security, "worker");
  await using ofOther = await dialAs(worker.address, other.security, "worker");
  await revoke(scheduler.address, security, "worker", revoked.id);
  await assertRejects(() => ofRevoked.read(), CommClosed);
  assertEquals(await call(ofOther, WORKER_OPERATIONS.echo, { data: 1 }), 1);
});

Deno.test("Scheduler offers no detached job to a joined worker whose token does not allow submitting", async () => {
  using _log = new LogWatch();
  await using scheduler = await start();
  const { address } = scheduler;
  await using _worker = await FakeWorker.start(address, (await PKI.joined()).security, { name: "joined" });
  await using comm = await dialAs(address, security, "client");
  await call(comm, SCHEDULER_OPERATIONS.wait_for_workers, { n: 1, workers: null, timeout: null });
  const job = { submission: "s", name: "n", program: new Uint8Array(), args: [], env: {}, cwd: "/" };
  await assertRejects(
    () => call(comm, SCHEDULER_OPERATIONS.submit_job, job),
    Error,
    "without --allow-submit",
  );
});
