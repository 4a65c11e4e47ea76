/** Workers and nannies that join by token, started through the public classes. */

import { assert, assertEquals, assertMatch, assertNotEquals, assertRejects } from "@std/assert";
import {
  type Actor,
  DistributedError,
  Nanny,
  type Security,
  Worker,
  workerClient,
  type WorkerOptions,
} from "../../mod.ts";
import { SecurityError } from "../../security/mod.ts";
import { fingerprint256, parseCertificate } from "../../security/x509/certificate.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { Membership } from "../../worker/join/membership.ts";
import { accepts, TokenCluster, workerIdIn } from "../support/clusters/token_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { JoinPki } from "../support/pki/join_pki.ts";

const idOf = (worker: Worker) => workerIdIn(worker.security()?.certificate.subject);

async function assertEnds(role: Worker | Nanny, code: string): Promise<void> {
  assertEquals((await assertRejects(() => role.finished, DistributedError)).code, code);
}

async function assertRefused(options: WorkerOptions, pattern: RegExp, address?: string): Promise<string> {
  const { message } = await assertRejects(
    () => Worker.start(address, { nthreads: 1, ...options }),
    SecurityError,
  );
  assertMatch(message, pattern);
  return message;
}

/** Returns the certificate of a client that the rules of `JoinPki` allow, or, with another unit, don't. */
async function clientOf({ authority }: JoinPki, unit: string): Promise<Security> {
  const { cert, key } = await authority.issue([["O", "dask"], ["OU", unit], ["CN", "someone"]]);
  return { tlsCaFile: authority.cert, tlsClientCert: cert, tlsClientKey: key };
}

class Counter {
  #count = 0;
  add(): number {
    return ++this.#count;
  }
}

const callActor = (counter: Actor<Counter>) => counter.add();

async function submitTask(): Promise<number> {
  await using inner = await workerClient();
  return await inner.submit((x: number) => x + 1, 1).result();
}

for (const rules of [false, true]) {
  Deno.test(`Worker joins by token, and its tasks submit only if the token allows it (rules: ${rules})`, async () => {
    await using cluster = await TokenCluster.start({ rules });
    const { client, folder, pki } = cluster;
    await Promise.all([
      cluster.worker({ name: "plain", join: folder.file("token", `${await cluster.token()}\r\n`) }),
      cluster.worker({ name: "trusted", join: await cluster.token({ allowSubmit: true }) }),
      cluster.worker({ name: "ordinary", security: pki.security }),
    ]);
    const on = (name: string) => client.with({ workers: [name], pure: false });
    let value = on("ordinary").submit(() => "x".repeat(1e5));
    for (const name of ["plain", "trusted", "ordinary"]) {
      value = on(name).submit((text: string) => `${text}!`, value);
    }
    assertEquals((await value.result()).length, 1e5 + 3);

    using counter = await on("plain").actor(Counter);
    assertEquals(await on("trusted").submit(callActor, counter).result(), 1);
    assertEquals(await on("trusted").submit(submitTask).result(), 2);
    await assertRejects(() => on("plain").submit(callActor, counter).result(), Error, "--allow-submit");
    await assertRejects(() => on("plain").submit(submitTask).result(), Error, "--allow-submit");
  });
}

Deno.test("Worker has the scheduler's rules before it listens, also when it starts from a stored identity", async () => {
  await using cluster = await TokenCluster.start({ rules: true });
  const identityDirectory = `${cluster.folder.path}/identity`;
  const stranger = await clientOf(cluster.pki, "strangers");
  const options = { identityDirectory, nthreads: 1 };
  for (const more of [{ join: await cluster.token() }, {}]) {
    await using membership = await Membership.start(undefined, { ...options, ...more }, systemPlatform);
    assert(membership.credentials.commOptions.context.trust.hasRules);
  }
  const worker = await cluster.worker(options);
  assertEquals(await accepts(worker.address, stranger, "client", cluster.pki.issuers.worker.cert), false);
  assertEquals(
    await accepts(worker.address, cluster.pki.security, "client", cluster.pki.issuers.worker.cert),
    true,
  );
});

Deno.test("Workers and nannies apply the scheduler's revocations, joined or not", async () => {
  using log = new LogWatch();
  await using cluster = await TokenCluster.start();
  const { pki, scheduler, client } = cluster;
  const [join, outcast, user] = [await cluster.token(), await pki.joined(), await clientOf(pki, "client")];
  await using joinedNanny = await Nanny.start(undefined, { join, nthreads: 1 });
  await using ordinaryNanny = await Nanny.start(cluster.address, { security: pki.security, nthreads: 1 });
  const workers = [await cluster.worker({ join }), await cluster.worker({ security: pki.security })];
  const addressesOf = (
    nanny: Nanny,
    worker?: Worker,
  ) => [nanny.address, nanny.workerAddress, worker?.address] as Address[];
  const [joined, ordinary] = [addressesOf(joinedNanny, workers[0]), addressesOf(ordinaryNanny, workers[1])];
  const served = (addresses: typeof joined, security: Security, role: "client" | "worker") =>
    Promise.all(addresses.map((address) => accepts(address, security, role, pki.issuers.worker.cert)));
  const all = [...joined, ...ordinary];
  assertEquals(await served(all, outcast.security, "worker"), all.map(() => true));

  const tlsRevoked = [fingerprint256(parseCertificate(user.tlsClientCert ?? "").raw), outcast.id];
  await scheduler.reloadSecurity({ ...pki.security, tlsRevoked });
  // A task follows the revocations on each worker's stream, and a nanny hears of them before its restart.
  const names = [...workers, joinedNanny, ordinaryNanny].map(({ name }) => name);
  await client.gather(names.map((name) => client.with({ workers: [name], pure: false }).submit(() => 1)));
  await Promise.all([joinedNanny.restart(), ordinaryNanny.restart()]);
  const now = [...addressesOf(joinedNanny, workers[0]), ...addressesOf(ordinaryNanny, workers[1])];
  assertEquals(await Promise.all([served(now, outcast.security, "worker"), served(now, user, "client")]), [
    now.map(() => false),
    now.map(() => false),
  ], log.lines.join("\n"));
});

Deno.test("Worker ends when it is revoked, and its stored identity then needs a new token", async () => {
  await using cluster = await TokenCluster.start({ journal: true });
  const [join, identityDirectory] = [await cluster.token(), `${cluster.folder.path}/identity`];
  const worker = await cluster.worker({ name: "a", join, identityDirectory });
  const sibling = await cluster.worker({ join });
  await cluster.revoke("a");
  await assertEnds(worker, "CERTIFICATE_REVOKED");
  assertEquals(await cluster.client.with({ workers: [sibling.name] }).submit(() => 1).result(), 1);

  const error = await assertRejects(() => cluster.worker({ join, identityDirectory }), DistributedError);
  assertMatch(
    `${error.code} ${error.message}`,
    /^CERTIFICATE_REVOKED .*revoked.*refuses the token.*dask token/,
  );
  const again = await cluster.worker({ join: await cluster.token(), identityDirectory });
  assertNotEquals(idOf(again), idOf(worker));
});

Deno.test("Worker stores its identity privately, shares it with no other worker, and needs no token later", async () => {
  await using cluster = await TokenCluster.start();
  const [join, identityDirectory] = [await cluster.token(), `${cluster.folder.path}/identity`];
  const idsOf = async (...all: WorkerOptions[]) => {
    const workers = await Promise.all(
      all.map((options) => cluster.worker({ identityDirectory, ...options })),
    );
    const ids = workers.map(idOf).sort();
    await Promise.all(workers.map((worker) => worker.close()));
    return ids;
  };
  const ids = await idsOf({ join }, { join });
  assertEquals(new Set(ids).size, 2);
  const file = `${identityDirectory}/worker-0.json`;
  if (Deno.build.os !== "windows") {
    assertEquals([identityDirectory, file].map((path) => (Deno.statSync(path).mode ?? 0) & 0o777), [
      0o700,
      0o600,
    ]);
  }
  assertEquals(await idsOf({ join: await cluster.token({ ttlMs: -1000 }) }, { join: `${file}.absent` }), ids);

  // A token with other rights replaces the identity, and so does a token of another cluster.
  const [submitting = ""] = await idsOf({ join: await cluster.token({ allowSubmit: true }) });
  assert(!ids.includes(submitting));
  assertEquals(await idsOf({}), [submitting]);
  await using other = await TokenCluster.start();
  const moved = await other.worker({ identityDirectory, join: await other.token({ allowSubmit: true }) });
  assertEquals(moved.schedulerAddress, other.address);
  await moved.close();

  const text = await Deno.readTextFile(file);
  await Deno.writeTextFile(file, text.replace('"key": "', '"key": '));
  const message = await assertRefused({ identityDirectory }, /worker-0\.json.*damaged.*dask token/);
  assert(!message.includes("BEGIN"), message);
  assertEquals((await idsOf({ join })).length, 1);
});

Deno.test("Worker.start says why it can't join, without quoting the token", async () => {
  await using cluster = await TokenCluster.start();
  const { folder, pki, address } = cluster;
  const join = await cluster.token();
  const cases: [WorkerOptions, RegExp, string?][] = [
    [{ join: await cluster.token({ ttlMs: -1000 }) }, /has expired.*dask token/],
    [{ join: join.slice(0, -40) }, /cut off/],
    [{ join: join.slice(40) }, /does not begin with/],
    [{ join: folder.file("empty", "") }, /empty.*is empty/],
    [{ join: `${folder.path}/absent` }, /absent.*does not exist/],
    [{ join: await (await JoinPki.make()).token(address) }, /CA in the token.*another cluster/],
    [{ join }, /token is for the scheduler at.*--address/, "tls://127.0.0.1:1"],
    [{ join, schedulerFile: "scheduler.json" }, /leave out the scheduler file/],
    [{ join, security: pki.security }, /"tlsCaFile" can't be used/],
    [{ join, security: { requireEncryption: false } }, /"requireEncryption" can't be used/],
    [{ join, config: { "distributed.comm.tls.crl-file": "ca.crl" } }, /crl-file" can't be used/],
    [{ join, identityDirectory: folder.file("file", "") }, /Cannot keep the worker's identity/],
    [{ identityDirectory: `${folder.path}/new` }, /no identity.*--join/],
  ];
  for (const [options, pattern, given] of cases) {
    const message = await assertRefused(options, pattern, given);
    assert(!message.includes(join.slice(100, 130)), message);
  }
  await using worker = await Worker.start(address, { join, nthreads: 1, security: { tlsMinVersion: "1.3" } });
  await worker.reloadSecurity();
  await assertRejects(() => worker.reloadSecurity(pki.security), SecurityError, "joined worker");
});

Deno.test("Worker ignores a configured client certificate, which would give its tasks a user's rights", async () => {
  await using cluster = await TokenCluster.start();
  const { tlsCaFile = "", tlsClientCert = "", tlsClientKey = "" } = cluster.pki.security;
  const config = {
    "distributed.comm.tls.ca-file": cluster.folder.file("ca.pem", tlsCaFile),
    "distributed.comm.tls.client.cert": cluster.folder.file("client.pem", tlsClientCert + tlsClientKey),
  };
  await cluster.worker({ join: await cluster.token(), config });
  await assertRejects(() => cluster.client.submit(submitTask).result(), Error, "--allow-submit");
});

Deno.test("Worker applies its configured revocations, and its configured rules", async () => {
  await using cluster = await TokenCluster.start();
  const { pki } = cluster;
  const [revoked, stranger] = [await clientOf(pki, "client"), await clientOf(pki, "strangers")];
  const config = {
    "distributed.comm.tls.revoked": [fingerprint256(parseCertificate(revoked.tlsClientCert ?? "").raw)],
    "distributed.comm.tls.authorization": pki.rules,
  };
  const { address } = await cluster.worker({ join: await cluster.token(), config });
  const served = [pki.security, revoked, stranger].map((security) =>
    accepts(address, security, "client", pki.issuers.worker.cert)
  );
  assertEquals(await Promise.all(served), [true, false, false]);
});

Deno.test("Worker and Nanny wait for a scheduler, and come back after its restart without the token", async () => {
  using log = new LogWatch();
  await using cluster = await TokenCluster.start({ journal: true });
  const join = cluster.folder.file("token", await cluster.token());
  await cluster.scheduler.close();
  const starting = [
    cluster.worker({ join, name: "w" }),
    Nanny.start(undefined, { join, name: "n", nthreads: 1 }),
  ] as const;
  await log.line(/Waiting to connect/, 2);
  await cluster.startSchedulerAgain();
  await using nanny = await starting[1];
  const worker = await starting[0];
  await Deno.remove(join);
  const on = (name: string) => cluster.client.with({ workers: [name], pure: false });
  const kept = on("w").submit(() => Math.random());
  const [value, id] = [await kept.result(), idOf(worker)];

  await cluster.scheduler.close();
  const replaced = nanny.restart(); // its new worker starts during the outage
  // The old worker may have noticed the outage, and waited too.
  const waiting = /\[n\].*Waiting to connect/;
  const stopped = log.lines.indexOf(await log.line(/\[n\].*Stopping worker/));
  await log.line(waiting, log.lines.slice(0, stopped).filter((line) => waiting.test(line)).length + 1);
  await cluster.startSchedulerAgain();
  await replaced;
  assertEquals(await on("n").submit((x: number) => x, kept).result(), value);
  await cluster.client.restart(); // the worker without a nanny registers anew
  assertEquals(await on("w").submit(() => 1).result(), 1);
  assertEquals(idOf(worker), id);
  assertEquals(log.lines.filter((line) => line.includes("Joined as")).length, 2);
});
