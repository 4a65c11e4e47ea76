/** Workers that lie about the results that they hold, or about their identity. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Client, RpcError, Scheduler, Worker } from "../../mod.ts";
import { listen } from "../../comm/core/listen.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";
import { taskFinished } from "../support/scheduler/scheduler_simulation.ts";

Deno.test("A worker's claim to hold results that it was not assigned is ignored, and they are not fetched from it", async () => {
  const pki = await RuledPki.make();
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    validate: true,
    security: await pki.security("schedulers"),
  });
  const security = await pki.security("workers", "honest");
  await using honest = await Worker.start(scheduler.address, { name: "honest", nthreads: 1, security });
  await using client = await Client.connect(scheduler.address, { security: await pki.security("users") });
  const made = client.with({ workers: ["honest"] }).submit(() => new Uint8Array(5000).fill(1));
  const given = await client.scatter(new Uint8Array(5000).fill(2), { workers: ["honest"] });
  await made.result();
  const foreign: Key[] = [made.key, given.key];
  await using liar = await FakeWorker.start(scheduler.address, await pki.security("workers", "liar"), {
    name: "liar",
    registration: { keys: foreign, nbytes: Object.fromEntries(foreign.map((key) => [key, 1])) },
  });
  const finished = foreign.flatMap((key) => Array.from({ length: 9 }, (_, run) => taskFinished(key, run)));
  await liar.send({ op: "add-keys", keys: foreign, stimulus_id: "lie" }, ...finished);
  assertEquals((await liar.command("remove-replicas"))["keys"], foreign);
  await liar.command("free-keys");
  const holders = await client.whoHas([made, given]);
  assertEquals(holders, { [made.key]: [honest.address], [given.key]: [honest.address] });
  const sum = client.with({ workers: ["honest"] }).submit(
    (a: Uint8Array, b: Uint8Array) => a.length + b.reduce((x, y) => x + y),
    made,
    given,
  );
  assertEquals(await sum.result(), 15_000);
  assertEquals(liar.dataRequests, 0);
});

Deno.test("A worker's certificate can query the keys that it names, but can't list all keys", async () => {
  const pki = await RuledPki.make();
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    security: await pki.security("schedulers"),
  });
  await using pool = new ConnectionPool(await loadCommOptions(await pki.lenient("workers"), "worker"));
  const ask = (keys: readonly Key[] | null) =>
    pool.call(scheduler.address, SCHEDULER_OPERATIONS.who_has, { keys });
  assertEquals(await ask(["x" as Key]), { x: [] } as Record<string, never[]>);
  const error = await assertRejects(() => ask(null), RpcError);
  assertEquals(error.remote.name, "PermissionError");
  assertMatch(
    error.message,
    /refuses "who_has": the certificate ".*workers.*" belongs to a worker, and workers may not list/,
  );
  await using users = new ConnectionPool(await loadCommOptions(await pki.lenient("users"), "client"));
  assertEquals(await users.call(scheduler.address, SCHEDULER_OPERATIONS.who_has, { keys: null }), {});
});

Deno.test("Workers that share one certificate can't get other workers marked as unreachable, or take their addresses", async () => {
  const pki = await RuledPki.make();
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    validate: true,
    security: await pki.security("schedulers"),
  });
  const start = async (name: string) =>
    await Worker.start(scheduler.address, {
      name,
      nthreads: 1,
      security: await pki.security("workers", name),
    });
  await using holder = await start("holder");
  await using reader = await start("reader");
  await using client = await Client.connect(scheduler.address, { security: await pki.security("users") });
  const value = await client.scatter(new Uint8Array(3e5).fill(2), { workers: ["holder"] });
  const security = await pki.security("workers", "liar");
  // A worker that looks for a scheduler answers there, and is not registered.
  await using looking = await listen("tls://127.0.0.1:0", {
    ...await loadCommOptions(await pki.security("workers", "looking"), "worker"),
    onComm: () => {},
  });
  for (
    const [contactAddress, why] of [
      [reader.address, "exists"],
      [looking.contactAddress, '"CN=looking'],
    ] as const
  ) {
    const registering = FakeWorker.start(scheduler.address, security, { name: "x", contactAddress });
    await assertRejects(() => registering, Error, why);
  }
  await using stack = new AsyncDisposableStack();
  for (const name of ["liar-1", "liar-2", "liar-3"]) {
    const liar = stack.use(await FakeWorker.start(scheduler.address, security, { name }));
    const waiting = client.with({ workers: [name] }).submit(
      (x: Uint8Array, _: string) => x.length,
      value,
      name,
    );
    await liar.command("compute-task");
    await liar.send({
      op: "fetch-failed",
      worker: holder.address,
      keys: [value.key],
      reason: "because I say so",
      stimulus_id: "lie",
    });
    assertMatch(String(await waiting.exception()), /because I say so/); // its own task can't run there
  }
  const sum = client.with({ workers: ["reader"] }).submit((x: Uint8Array) => x.length, value);
  assertEquals(await sum.result(), 3e5);
});

Deno.test("A worker's name can't contain an encoded address", async () => {
  const pki = await RuledPki.make();
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    security: await pki.security("schedulers"),
  });
  const security = await pki.security("workers", "liar");
  const hidden = () => FakeWorker.start(scheduler.address, security, { name: "\u000110.0.0.7:9000" });
  await assertRejects(hidden, Error, "U+0001");
});
