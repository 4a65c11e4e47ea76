/** Orders of events around a restart that random runs with a journal meet only rarely. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Session } from "../../client/session/session.ts";
import { Queue, Variable } from "../../client/shared/variable_and_queue.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { ScriptedRestarts } from "../support/simulation/scripted_restarts.ts";
import { runSimulation } from "../support/simulation/simulation.ts";
import {
  bodyOf,
  NO_ARGUMENTS,
  PYTHON_FUNCTION,
  unpackValue,
  versionArguments,
} from "../support/simulation/workload.ts";
import type { KeyState } from "../../client/state/key_state.ts";
import { REJOIN_SECONDS } from "../../scheduler/state/features/journal/absent_workers.ts";

const NAME = "shared" as Key;

async function openQueue(session: Session): Promise<Queue<number>> {
  await session.scheduler.ask(SCHEDULER_OPERATIONS.queue_create, { name: NAME, maxsize: 0 }, undefined, NAME);
  return new Queue(session, NAME);
}

Deno.test("Simulation with a journal crashes the scheduler in each run, and repeats its runs", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const report = await runSimulation({ seed, profile: { journal: 1, crashes: 0 } });
    assert(report.crashes > 0);
    assertEquals(await runSimulation({ seed, profile: { journal: 1, crashes: 0 } }), report);
  }
});

Deno.test("A restart stops recomputing a lost result if it has cancelled the dependent that needed it", async () => {
  const report = await runSimulation({ seed: 7024, steps: 60, profile: { journal: 1 } });
  assert(report.crashes > 0);
});

Deno.test("Scheduler closes while a new client waits for the commit of its session", async () => {
  using cluster = await ScriptedRestarts.start();
  const { scheduler, waits, world } = cluster;
  const closed = Promise.withResolvers<void>();
  cluster.before("register-client", () => world.whenQuiet(() => closed.resolve(scheduler.close())));
  cluster.open().catch(() => {});
  await waits.during(closed.promise);
  scheduler.role.checkEnded();
});

for (const op of ["register-client", "register-worker"]) {
  Deno.test(`Scheduler that is closing leaves a returning peer's ${op} to the next scheduler`, async () => {
    using cluster = await ScriptedRestarts.start();
    const { scheduler, waits } = cluster;
    const [worker, session] = [await cluster.addWorker(), await waits.during(cluster.open())];
    scheduler.crash(false);
    const closed = Promise.withResolvers<void>();
    cluster.before(op, () => closed.resolve(scheduler.close()));
    await waits.during(scheduler.restart());
    await waits.during(closed.promise);
    await waits.during(scheduler.restart());
    await waits.pass(5);
    assertEquals([session.status, worker.isRunning], ["running", true]);
  });
}

Deno.test("Variable releases the task that a read returned, if the read is repeated", async () => {
  using cluster = await ScriptedRestarts.start();
  const { scheduler, waits } = cluster;
  const session = await waits.during(cluster.open());
  const variable = new Variable(session, NAME);
  const future = session.tasks.future(
    session.tasks.submit(PYTHON_FUNCTION, [NAME, versionArguments(0), []], {}),
  );
  await waits.during(variable.set(future));
  future.release();
  const request = {
    name: NAME,
    client: session.scheduler.clientId,
    token: `${session.scheduler.clientId}/read`,
    timeout: null,
  };
  const read = () =>
    waits.during(session.scheduler.ask(SCHEDULER_OPERATIONS.variable_get, request, undefined, NAME));
  await read();
  await waits.during(variable.set(1));
  assertEquals(scheduler.machine.tasks.size, 1);
  await read();
  assertEquals(scheduler.machine.tasks.size, 0);
});

Deno.test("Queue gives an item to one client, if the disk fills up before its acknowledgement", async () => {
  using cluster = await ScriptedRestarts.start();
  const { scheduler, disk, waits } = cluster;
  const [first, second] = [await waits.during(cluster.open()), await waits.during(cluster.open())];
  const [ours, theirs] = [await waits.during(openQueue(first)), await waits.during(openQueue(second))];
  await waits.during(ours.put(7));
  const taken: number[] = [];
  cluster.before("queue-get-ended", () => disk.fill(3));
  void ours.get().then((item) => taken.push(item));
  await waits.pass(2);
  cluster.kill(first);
  scheduler.crash(false);
  await waits.pass(2);
  await waits.during(scheduler.restart());
  taken.push(await waits.during(theirs.get()));
  assertEquals(taken, [7]);
});

Deno.test("A Future keeps its value or fails, if the scheduler dies while its disk is full", async () => {
  using cluster = await ScriptedRestarts.start();
  const { scheduler, catalogue, disk, waits } = cluster;
  const worker = await cluster.addWorker();
  const session = await waits.during(cluster.open());
  const { key, hash } = catalogue.makeImpure("random", []);
  disk.fill(5);
  const state = session.tasks.submit({ hash, body: bodyOf(hash) }, [key, NO_ARGUMENTS, []], {});
  await waits.during(session.tasks.fetch([state], undefined));
  scheduler.crash(false);
  worker.crash(false);
  await waits.pass(6);
  await waits.during(scheduler.restart());
  await cluster.addWorker();
  await waits.pass(REJOIN_SECONDS + 5);
  assertEquals(state.status, "cancelled");
  assertMatch(String(state.reason), /restarted while it could not write its journal/);
});

Deno.test("Client submits a task during an outage, although it has just asked for the unknown key", async () => {
  using cluster = await ScriptedRestarts.start();
  const { scheduler, waits } = cluster;
  await cluster.addWorker();
  const session = await waits.during(cluster.open());
  scheduler.crash(false);
  await waits.pass(0.1);
  const { key } = cluster.catalogue.makePrivate("task");
  session.tasks.desire(key);
  const state = session.tasks.submit(PYTHON_FUNCTION, [key, versionArguments(0), []], {});
  await waits.during(scheduler.restart());
  await waits.until(() => state.ended);
  assertEquals(state.status, "finished");
});

/** Computes a result on a worker, kills it with the scheduler, and restarts the scheduler. */
async function loseHolder(cluster: ScriptedRestarts): Promise<{ session: Session; result: KeyState }> {
  const { scheduler, waits } = cluster;
  const holder = await cluster.addWorker("10.0.0.1");
  const session = await waits.during(cluster.open());
  const { key } = cluster.catalogue.makePrivate("input", 2000); // too large to come with its report
  const result = session.tasks.submit(PYTHON_FUNCTION, [key, versionArguments(0), []], {
    workers: ["10.0.0.1"],
  });
  await waits.until(() => result.ended);
  await waits.pass(2);
  scheduler.crash(false);
  holder.crash(false);
  await waits.during(scheduler.restart());
  return { session, result };
}

Deno.test("Scheduler lets a task wait for an input whose worker has died with the last scheduler", async () => {
  using cluster = await ScriptedRestarts.start();
  const { scheduler, catalogue, waits } = cluster;
  const { session, result } = await loseHolder(cluster);
  await cluster.addWorker("10.0.0.2");
  const row = [catalogue.makePrivate("task").key, versionArguments(0), [[result.key, 0]]] as const;
  const state = session.tasks.submit(PYTHON_FUNCTION, row, { workers: ["10.0.0.2"] });
  // The failed fetch must be reported so soon after a restart that no heartbeat is overdue.
  for (let i = 0; i < 20; i++) {
    await waits.pass(0.7);
    scheduler.crash(false);
    await waits.during(scheduler.restart());
  }
  await cluster.addWorker("10.0.0.1");
  await waits.until(() => state.ended);
  assertEquals(state.status, "finished");
});

Deno.test("Client waits for a result whose worker has died with the last scheduler", async () => {
  using cluster = await ScriptedRestarts.start();
  const { session, result } = await loseHolder(cluster);
  const fetched = session.tasks.fetch([result], undefined);
  await cluster.waits.pass(0);
  await cluster.waits.pass(REJOIN_SECONDS - 3);
  await cluster.addWorker("10.0.0.1");
  const [value] = await cluster.waits.during(fetched);
  assertEquals(unpackValue(value), cluster.catalogue.expectedOf(result.key, 0));
});

Deno.test("Client notices a dead machine as soon after several broken reconnects as after none", async () => {
  using cluster = await ScriptedRestarts.start();
  const { scheduler, waits } = cluster;
  const session = await waits.during(cluster.open());
  scheduler.crash(false);
  for (const isMachineGone of [false, false, false, false, true]) {
    const { promise, resolve } = Promise.withResolvers<void>();
    cluster.before("register-client", () => resolve(scheduler.crash(isMachineGone)));
    await waits.during(scheduler.restart());
    await waits.during(promise);
  }
  await waits.during(scheduler.restart());
  await waits.pass(5);
  assertEquals(session.status, "running");
});
