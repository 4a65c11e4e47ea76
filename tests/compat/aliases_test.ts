/** The deprecated names of version 0.1.0 work at run time, and have the types that they had. */

import { assert, assertEquals } from "@std/assert";
import {
  type Brand,
  Client,
  type Key,
  type Opaque,
  Scheduler,
  type SchedulerIdentity,
  type SchedulerInfo,
  Security,
  type SecurityFacts,
  Worker,
  type WorkerIdentity,
} from "../../mod.ts";

/** Asserts that each snake_case name has a value, the same as its camelCase name, and is not in JSON. */
function assertAliases<T extends object>(facts: T | undefined, ...names: (keyof T & string)[]): void {
  assert(facts !== undefined);
  for (const name of names) {
    const current = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
    assert(facts[name] !== undefined, `${name} is undefined`);
    assertEquals<unknown>(facts[name], Reflect.get(facts, current), name);
    assert(!JSON.stringify(facts).includes(`"${name}"`), `${name} is in the JSON`);
  }
}

function assertSecurity(facts: SecurityFacts | undefined): void {
  assertAliases(facts, "crl_days_left");
  assertAliases(facts?.refused, "kept_out");
  for (const certificate of [facts?.certificate, facts?.ca[0], facts?.peers[0]]) {
    assertAliases(certificate, "days_left", "valid_to");
  }
}

function assertWorker(worker: WorkerIdentity | undefined): void {
  assertAliases(worker, "last_seen", "local_directory", "memory_limit");
  assertAliases(
    worker?.metrics,
    "certificate_days_left",
    "digests_total_since_heartbeat",
    "managed_bytes",
    "spilled_bytes",
    "task_counts",
  );
}

function assertScheduler(identity: SchedulerIdentity): void {
  assertAliases(identity, "n_workers", "total_memory", "total_threads");
  assertSecurity(identity.security);
  assertWorker(Object.values(identity.workers)[0]);
}

Deno.test("the snake_case fields of 0.1.0 are aliases wherever 0.1.0 returned them", async () => {
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  await using worker = await Worker.start(scheduler.address, { nthreads: 1, security });
  await using client = await Client.connect(scheduler.address, { security });
  const info = await client.schedulerInfo();
  assertScheduler(info);
  assertScheduler(scheduler.identity());
  assertSecurity(worker.security());
  // The aliases do not keep the facts from being the argument of a task.
  assertEquals(await client.submit((facts: SchedulerInfo) => facts.nWorkers, info).result(), 1);

  await using empty = await Worker.start(scheduler.address, { nthreads: 1, security });
  assertWorker((await scheduler.retireWorkers({ workers: [empty.address] }))[empty.address]);
});

Deno.test("Worker.closeSoon closes the worker", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  await using worker = await Worker.start(scheduler.address, { nthreads: 1 });
  assertEquals(worker.closeSoon(), undefined);
  await worker.finished;
});

// The type checker tests these.
"x" as Key satisfies Brand<string, "Key">;
new Date() satisfies Opaque;
