import { assertEquals, assertInstanceOf, assertRejects } from "@std/assert";
import type { Comm } from "../comm/core/comm.ts";
import { CommClosed } from "../comm/core/errors.ts";
import { connect, type ConnectOptions } from "../comm/core/connect.ts";
import { systemPlatform } from "../comm/core/injected_dependencies.ts";
import { type Clock, systemClock } from "../internal/async/clock.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../comm/rpc/send_recv.ts";
import { RawPeer } from "../tests/support/peers/raw_peer.ts";
import { registration } from "../tests/support/peers/registration.ts";
import { Scheduler } from "./scheduler.ts";
import { SchedulerServer } from "./scheduler_server.ts";
import type { RetireOptions } from "./state/model/stimulus.ts";

/** A clock that advances only when the test sets it, and whose timers never fire. */
class StoppedClock implements Clock {
  readonly #start = systemClock.time();
  seconds = 0;
  now = (): number => this.seconds * 1000;
  time = (): number => this.#start + this.seconds;
  sleep = systemClock.sleep;
  timer = (): () => void => () => {};
  every = (): () => void => () => {};
}

Deno.test("A refused registration does not drop other effects that were due at the same time", async () => {
  const clock = new StoppedClock();
  const shell = await SchedulerServer.start(
    { protocol: "inproc" },
    { platform: { ...systemPlatform, clock } },
  );
  const comms: Comm[] = [];
  const dial = async () => {
    const comm = await connect(shell.address, {});
    comms.push(comm);
    return comm;
  };
  const register = { client: "twice", versions: {} };
  const [waiter, first] = [await dial(), await dial()];
  await call(first, SCHEDULER_OPERATIONS["register-client"], register as never);
  await waiter.write({ op: "wait_for_workers", n: 1, timeout: 10 });
  await call(await dial(), SCHEDULER_OPERATIONS.identity, {}); // the scheduler has read what came before
  clock.seconds = 11;
  const [start] = await call(await dial(), SCHEDULER_OPERATIONS["register-client"], register as never);
  assertEquals(start.error, `Cannot register client "twice": a client with that name is already registered`);
  assertEquals(await waiter.read(), null);
  for (const comm of comms) comm.abort();
  await shell.close();
});

Deno.test("Scheduler.retireWorkers refuses an argument that is not a list, and the scheduler keeps running", async () => {
  await using scheduler = await Scheduler.start({ protocol: "inproc" });
  const wrong: readonly unknown[] = [{ workers: 5 }, { names: "w0" }, { workers: "tls://h:1" }];
  for (const options of wrong) {
    await assertRejects(() => scheduler.retireWorkers(options as RetireOptions), TypeError, "a list");
  }
  assertEquals(await scheduler.retireWorkers({}), {});
});

Deno.test("A graph that can't be handled has its tasks cancelled, and the client's stream goes on", async () => {
  await using scheduler = await Scheduler.start({ protocol: "inproc" });
  const comm = await connect(scheduler.address, {});
  await call(comm, SCHEDULER_OPERATIONS["register-client"], { client: "c", versions: {} } as never);
  const tasks = [["a", new Uint8Array(1), []], ["b", new Uint8Array(1), []]];
  const graph = {
    op: "update-graph",
    groups: [{ function: "f", tasks }],
    functions: [],
    annotations: { colour: "red" },
    fifo_timeout: 0.1,
  };
  await comm.write([graph, { op: "report-key", key: "c" }]);
  const reports: unknown[] = [];
  while (reports.length < 2) reports.push(...await comm.read() as unknown[]);
  const reason = 'Cannot handle "update-graph": annotation "colour" is not supported (known: ';
  assertEquals(
    (reports as { op: string; keys: string[]; reason: string }[]).map((report) => [
      report.op,
      report.keys,
      report.reason.startsWith(reason),
    ]),
    [["cancelled-keys", ["a", "b"], true], ["cancelled-keys", ["c"], false]],
  );
  // User code may submit many invalid graphs in a loop.
  await comm.write([...Array<unknown>(300).fill(graph), { op: "report-key", key: "last" }]);
  while (!JSON.stringify(await comm.read()).includes('["last"]'));
  // An invalid message without keys to cancel closes the stream.
  await comm.write([{ ...graph, groups: [{ function: "f", tasks: [[null]] }] }]);
  await assertRejects(() => comm.read(), CommClosed);
});

Deno.test("A worker that disconnects during the reachability check is not registered", async () => {
  const dialled = Promise.withResolvers<AbortSignal>();
  const network = {
    ...systemPlatform.network,
    connect: (_address: string, { signal }: ConnectOptions = {}) => {
      const { promise, reject } = Promise.withResolvers<Comm>();
      signal?.addEventListener("abort", () => reject(signal.reason), { once: true });
      if (signal !== undefined) dialled.resolve(signal);
      return promise; // the address does not answer yet
    },
  };
  const options = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;
  const shell = await SchedulerServer.start(options, { platform: { ...systemPlatform, network } });
  using worker = await RawPeer.greet(shell.address);
  await worker.write(registration("tcp://127.0.0.1:9", "w"));
  const signal = await dialled.promise;
  worker[Symbol.dispose]();
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
  assertInstanceOf(signal.reason, CommClosed);
  assertEquals(shell.identity().n_workers, 0);
  await shell.close();
});
