import { assertEquals, assertRejects } from "@std/assert";
import { Session } from "../../client/session/session.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { connect } from "../../comm/core/connect.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { TimeoutError } from "../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { startCluster } from "../support/clusters/cluster.ts";

Deno.test("Client.waitForWorkers resolves when the last required worker has joined", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client } = cluster;
  await client.waitForWorkers(0);
  await client.waitForWorkers(1);
  let isDone = false;
  const waiting = client.waitForWorkers(3).then(() => isDone = true);
  await cluster.addWorker();
  await client.schedulerInfo(); // what the scheduler had to say about two workers was said before
  assertEquals(isDone, false);
  await cluster.addWorker();
  await waiting;
});

Deno.test("Client.waitForWorkers rejects with its signal's reason, or on timeout", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const controller = new AbortController();
  const waiting = cluster.client.waitForWorkers(1, { signal: controller.signal });
  await cluster.client.schedulerInfo();
  controller.abort(new TypeError("enough"));
  await assertRejects(() => waiting, TypeError, "enough");
  await assertRejects(() => cluster.client.waitForWorkers(1, { timeout: 1 }), TimeoutError, "1 workers");
});

Deno.test("SchedulerClient.runningWorkers waits for the named workers, and asks again when the scheduler's wait times out", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { scheduler } = cluster;
  const session = await Session.open(scheduler.address, {});
  try {
    const call = session.pool.call.bind(session.pool);
    let asked = 0;
    session.pool.call = ((address, operation, request, signal) => {
      asked++;
      assertEquals(request, { ...request, timeout: null }); // one request lasts as long as the wait
      // A scheduler that has no patience at all with the first two requests.
      const impatient = asked <= 2 ? { ...request, timeout: 0 } : request;
      return call(address, operation, impatient, signal);
    }) as typeof call;
    const [w0] = await session.scheduler.runningWorkers(1, ["w0"], undefined);
    assertEquals([asked, w0], [1, cluster.workers[0]?.address]);
    const waiting = session.scheduler.runningWorkers(1, ["w1"], undefined);
    const worker = await cluster.addWorker();
    assertEquals([await waiting, asked >= 2], [[worker.address], true]);
  } finally {
    await session.close();
  }
});

Deno.test("A scheduler sends an empty reply when a wait for workers times out", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const session = await Session.open(cluster.scheduler.address, {});
  try {
    const request = { n: 2, workers: null, timeout: 0.001 };
    assertEquals(
      await session.scheduler.ask(SCHEDULER_OPERATIONS.wait_for_workers, request, undefined, "workers"),
      null,
    );
  } finally {
    await session.close();
  }
});

Deno.test("Session.open times out on the injected clock if its registration gets no reply", async () => {
  const timers: (() => void)[] = [];
  const clock: Clock = {
    ...systemPlatform.clock,
    timer: (_milliseconds, callback) => {
      timers.push(callback);
      return () => {};
    },
  };
  await using stack = new AsyncDisposableStack();
  const onComm = async (comm: Comm) => {
    stack.use(comm);
    await comm.read(); // the registration
    for (const run of [...timers]) run(); // what they begin is not over
  };
  await using listener = await systemPlatform.network.listen("tcp://127.0.0.1:0", { onComm });
  // The time to connect is another one.
  const network = { ...systemPlatform.network, connect: (address: string) => connect(address) };
  const opening = Session.open(listener.contactAddress, {}, { ...systemPlatform, clock, network });
  await assertRejects(() => opening, TimeoutError, "did not answer");
});

Deno.test("Client.gather reports a failure although another of its results was lost meanwhile", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client } = cluster;
  const fail = (): never => {
    throw new RangeError("boom");
  };
  using failing = client.with({ workers: ["late"] }).submit(fail);
  using lost = client.with({ workers: ["w0"] }).submit(() => new Uint8Array(100_000));
  const gathered = assertRejects(() => client.gather([failing, lost], { timeout: 60_000 }), Error, "boom");
  await lost.exception();
  await cluster.workers[0]?.close();
  await cluster.addWorker({ name: "late" });
  await gathered;
});
