/** The records of jobs on real clusters: their counts, who may read and cancel them, and restarts. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { Client, fireAndForget, RpcError, Scheduler, wait, Worker, workerClient } from "../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { LogWatch } from "../support/logs.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";
import { nonZero } from "../support/scheduler/jobs_fixture.ts";

const { get_job, cancel_job } = SCHEDULER_OPERATIONS;

/** Starts a scheduler with a journal and authorization rules, and a worker. `stack` owns everything. */
async function startRuled(stack: AsyncDisposableStack) {
  stack.use(new LogWatch());
  const pki = await RuledPki.make();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const options = { host: "127.0.0.1", security: await pki.security("schedulers"), validate: true };
  const start = async (port: number) =>
    stack.use(await Scheduler.start({ ...options, port, journal: `${folder}/journal` }));
  let scheduler = await start(0);
  const { address } = scheduler;
  const { cert: tlsClientCert, key: tlsClientKey } = await pki.pair("users", "tasks");
  const security = { ...await pki.security("workers"), tlsClientCert, tlsClientKey };
  stack.use(await Worker.start(address, { name: "w", nthreads: 2, security }));
  return {
    connect: async (name: string, unit = "users") =>
      stack.use(await Client.connect(address, { name, security: await pki.security(unit, "ada") })),
    as: async (unit: string, name: string) => {
      const pool = stack.use(
        new ConnectionPool(await loadCommOptions(await pki.lenient(unit, name), "client")),
      );
      return {
        get: (job: string) => pool.call(address, get_job, { job }),
        cancel: (job: string) => pool.call(address, cancel_job, { job }),
      };
    },
    restart: async () => {
      await scheduler.close();
      scheduler = await start(Number(new URL(address).port));
    },
  };
}

function parse(row: number): number {
  if (row === 3) throw new RangeError(`row ${row} is secret`);
  return row;
}

function forever(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 3_600_000));
}

Deno.test("A job's record has what its program did, also after a restart of the scheduler", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = await startRuled(stack);
  const client = await cluster.connect("etl");
  const rows = client.map(parse, [1, 2, 3, 4]);
  const total = client.with({ key: "total" }).submit((all: number[]) => all.length, rows);
  const late = client.with({ timeout: "200ms" }).submit(forever);
  await wait([...rows, total, late]);
  await cluster.restart();
  await client.submit(async () => await (await workerClient()).submit(() => 1).result()).result();
  await client.with({ resources: { GPU: 1 } }).submit(parse, 5).cancel();
  await client.close({ cancel: true });
  await cluster.restart();

  const job = await (await cluster.as("users", "ada")).get("etl");
  assertEquals([job.state, job.owner], ["failed", "CN=ada,OU=users,O=test"]);
  assertEquals(nonZero(job.tasks), { done: 5, failed: 2, skipped: 1, cancelled: 1 });
  const parses = job.functions.find(({ name }) => name === "parse");
  assertEquals([parses && nonZero(parses), parses?.runs], [{ done: 3, failed: 1, cancelled: 1 }, 4]);
  const timedOut = job.slowest.find(({ key }) => key === late.key);
  assert(timedOut?.hasFailed === true && timedOut.seconds >= 0.19, JSON.stringify(job.slowest));
  const failure = job.failures.find(({ key }) => key === rows[2]?.key);
  assertEquals([job.failures.length, failure?.worker], [2, "w"]);
  assertMatch(failure?.error ?? "", /^RangeError: row 3 is secret\n +at parse /);

  const observed = await (await cluster.as("watchers", "eve")).get("etl");
  assertEquals(observed, { ...job, failures: job.failures.map((one) => ({ ...one, error: null })) });
});

Deno.test("cancel_job needs the job's owner, or an administrator", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = await startRuled(stack);
  for (const name of ["first", "second"]) {
    const client = await cluster.connect(name);
    fireAndForget(client.with({ resources: { GPU: 1 } }).submit(parse, 1));
    await client.close();
  }
  await cluster.restart();
  const bob = await cluster.as("users", "bob");
  await assertRejects(() => bob.cancel("first"), RpcError, 'needs "administer" access');
  await assertRejects(async () => (await cluster.as("watchers", "ada")).cancel("first"), RpcError, "submit");
  assertEquals((await bob.get("first")).state, "running");
  const byOwner = await (await cluster.as("users", "ada")).cancel("first");
  const byAdministrator = await (await cluster.as("admins", "root")).cancel("second");
  assertEquals(
    [byOwner, byAdministrator].map(({ state, reason, tasks }) => [state, reason, nonZero(tasks)]),
    [
      ["cancelled", "cancelled by CN=ada,OU=users,O=test", { cancelled: 1 }],
      ["cancelled", "cancelled by CN=root,OU=admins,O=test", { cancelled: 1 }],
    ],
  );
});

Deno.test("A program that shuts the cluster down has finished, and the others are lost", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = await startRuled(stack);
  const [last, other] = [await cluster.connect("last", "admins"), await cluster.connect("other")];
  for (const client of [last, other]) await client.submit(parse, 1).result();
  await last.shutdown();
  await cluster.restart();
  const bob = await cluster.as("users", "bob");
  const [ended, cutOff] = [await bob.get("last"), await bob.get("other")];
  assertEquals([ended.state, cutOff.state], ["finished", "lost"]);
  assertMatch(cutOff.reason, /shut down/);
});
