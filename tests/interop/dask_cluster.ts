/**
 * Clients and workers of this package on clusters with Dask's own scheduler. Run by `deno task test interop`.
 */

import {
  assert,
  assertEquals,
  assertInstanceOf,
  assertMatch,
  assertRejects,
  assertThrows,
} from "@std/assert";
import {
  asCompleted,
  CancelledError,
  Client,
  Config,
  delayed,
  DistributedError,
  environ,
  fireAndForget,
  type Future,
  getTaskStream,
  MemorySampler,
  performanceReport,
  progress,
  Scheduler,
  span,
  TaskError,
  wait,
  Worker,
  workerClient,
} from "../../mod.ts";
import { from } from "../../bag.ts";
import { fetchExplanation } from "../../cli/commands/explain.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { LogWatch } from "../support/logs.ts";
import { runToEnd } from "../support/processes.ts";
import {
  CertificateFolder,
  pythonProgram,
  startDaskScheduler,
  startDaskWorker,
} from "../support/python/python.ts";
import { keepsLanguages, spreadsRoots } from "./placement_cases.ts";
import {
  keepsClosedQueue,
  keepsItems,
  keepsNoLock,
  readsReplacedDataset,
  subscribes,
} from "./shared_cases.ts";
import { failsOnUnreadable } from "./value_cases.ts";
import { OF_JAVASCRIPT } from "./mixed_cases.ts";

/** Time for everything that a test waits for. */
const LONG = { timeout: "60s" } as const;

/** A cluster with Dask's own scheduler and a worker of each language. */
class DaskCluster extends AsyncDisposableStack {
  static async start(
    folder?: CertificateFolder,
    python: string = pythonProgram(),
  ): Promise<[DaskCluster, string]> {
    const stack = new DaskCluster();
    const flags = folder?.flags ?? [];
    const [scheduler, address] = await startDaskScheduler(flags, python);
    stack.use(scheduler);
    stack.use(await startDaskWorker(address, ["--nthreads", "2", ...flags], python));
    stack.use(await Worker.start(address, { nthreads: 2, ...folder && { security: folder.security } }));
    return [stack, address];
  }
}

/** Returns the operations that the roles of this program request while `act` runs, without heartbeats. */
async function requestsOf(act: () => Promise<unknown>): Promise<string[]> {
  const { call } = ConnectionPool.prototype;
  const requests: string[] = [];
  ConnectionPool.prototype.call = function (address, operation, ...rest) {
    requests.push(operation.op);
    return (call<unknown, never>).call(this, address, operation as never, ...rest);
  };
  await act().finally(() => ConnectionPool.prototype.call = call);
  return requests.filter((op) => !op.startsWith("heartbeat"));
}

async function printedBy(
  script: string,
  python: string,
  ...args: readonly string[]
): Promise<Record<string, unknown>> {
  const program = new URL(script, import.meta.url).pathname;
  const { code, stdout, stderr } = await runToEnd({ command: [python, program, ...args] });
  assertEquals(code, 0, stderr);
  return JSON.parse(stdout);
}

Deno.test("a Python program runs JavaScript functions on Dask's own scheduler, with all features", async () => {
  await using folder = await CertificateFolder.temporary();
  const [cluster, address] = await DaskCluster.start(folder);
  await using _ = cluster;
  const { wrong, ...found } = await printedBy("mixed.py", pythonProgram(), address, `${folder}`);
  assertMatch(
    String(wrong),
    /^TypeError: Cannot run task "len-\w+": With the annotation runtime="deno", call /,
  );
  assertEquals(found, {
    ...OF_JAVASCRIPT,
    rechunk: 160000,
    merge: [2000, 71930],
    fed: [1, 2, 3, 4, 5],
    run: [1],
    story: true,
    logs: 2,
    quiet: true,
  });
});

Deno.test("Python's Client.run skips a TypeScript worker that joins Dask's scheduler after its first use", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _scheduler = scheduler;
  await using _python = await startDaskWorker(address);
  assertEquals(await printedBy("run_on_workers.py", pythonProgram(), address), { run: [1] });
  await using _typescript = await Worker.start(address, { nthreads: 1 });
  assertEquals(await printedBy("run_on_workers.py", pythonProgram(), address), { run: [1] });
});

Deno.test("with Dask 2025.4, programs in both languages call TypeScript functions", async () => {
  const oldest = pythonProgram("DASK_PYTHON_OLDEST");
  const [cluster, address] = await DaskCluster.start(undefined, oldest);
  await using _ = cluster;
  assertEquals(await printedBy("call_typescript.py", oldest, address), {
    sum: 6,
    back: 60,
    delayed: 6,
    fed: 3,
  });
  await using client = await Client.connect(address);
  const doubled = client.submit((x: number) => 2 * x, client.python<number>("lambda: 4")());
  assertEquals(await client.python("lambda x: x + 1")(doubled).result(LONG), 9);
  await subscribes(client);
  await keepsLanguages(client);
  await spreadsRoots(client, address);
});

Deno.test("client explain says that Dask's own scheduler can't explain tasks, and suggests story", async () => {
  const [scheduler, address] = await startDaskScheduler([]);
  await using _ = scheduler;
  const asked = {
    address: address as Address,
    commOptions: await loadCommOptions(undefined, "client"),
    timeoutMs: 60_000,
  };
  await assertRejects(
    () => fetchExplanation(asked, "x"),
    DistributedError,
    "client story shows what happened",
  );
});

Deno.test("Client works on Dask's own scheduler as on ours, with functions of both languages", async () => {
  await using folder = await CertificateFolder.temporary();
  const [cluster, address] = await DaskCluster.start(folder);
  await using _ = cluster;
  await using client = await Client.connect(address, { security: folder.security });

  const range = client.python<number[]>("lambda n: list(range(n))")(4);
  const squares = client.map((x: number) => x ** 2, [1, 2, 3]);
  const total = client.submit((xs: number[], ys: number[]) => [...xs, ...ys].length, squares, range);
  assertEquals(await client.gather({ range, squares, total }, LONG), {
    range: [0, 1, 2, 3],
    squares: [1, 4, 9],
    total: 7,
  });

  const when = new Date(86_400_000);
  const scattered = await client.scatter({ when, all: new Map([["a", [1, 2]]]), some: new Set([1]) }, LONG);
  const array = await client.scatter(new Float64Array([1, 2, 6]), { ...LONG, broadcast: true });
  const read = client.python('lambda v: f\'{v["when"]:%Y-%m-%d} {v["all"]["a"]} {v["some"]}\'')(scattered);
  assertEquals(await read.result(LONG), "1970-01-02 [1, 2] {1}");
  assertEquals(await client.python("numpy:mean")(array).result(LONG), 3);
  assertEquals(await client.submit((xs: Float64Array) => xs[2], array).result(LONG), 6);
  const seen = client.submit((v: { when: Date }) => v.when.getTime(), scattered);
  assertEquals(await seen.result(LONG), when.getTime());
  assertEquals<unknown>(await scattered.result(LONG), { when, all: { a: [1, 2] }, some: new Set([1]) });

  const exact = { all: new Map([["a", /x/g]]), none: undefined, big: 5n };
  const odd = client.submit((value: typeof exact) => value, exact);
  const unread = client.python("lambda: (x for x in [1])")();
  assertEquals(await odd.result(LONG), exact);
  await assertRejects(() => unread.result(LONG), Error, "generator");

  const ended: number[] = [];
  for await (const future of asCompleted([...squares, range], LONG)) {
    ended.push(await future.result() as number);
  }
  assertEquals(ended.length, 4);

  assertEquals(Object.values(await client.run((x: number) => x + 1, 1)), [2]);
  using counter = await client.actor((start: number) => ({ next: () => start++ }), 5);
  assertEquals([await counter.next(), await counter.next()], [5, 6]);

  const failed = client.submit((x: number) => {
    throw new RangeError(`no ${x}`);
  }, 5);
  const error = await assertRejects(() => failed.result(LONG), RangeError, "no 5");
  assertInstanceOf(error, TaskError);
  const divided = client.python("lambda: 1 / 0")();
  const { stack } = await assertRejects(() => divided.result(LONG), TaskError, "division by zero");
  assertMatch(String(stack), /^ZeroDivisionError: division by zero\n {4}at <lambda> \(<task>:1\)\n/);
  const aware = client.python("datetime:datetime.fromisoformat")("2026-01-02T03:04:05+01:00");
  assertEquals(await aware.result(LONG), new Date("2026-01-02T02:04:05Z"));
  await assertRejects(() => client.python("decimal:Decimal")("1.5").result(LONG), Error, '"decimal.Decimal"');
  await failsOnUnreadable(client);
});

Deno.test("Client.run is rejected and tasks wait if there are only Python workers, on both schedulers", async () => {
  const [dask, ofDask] = await startDaskScheduler();
  await using _ = dask;
  await using own = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  for (const address of [ofDask, own.address]) {
    await using _worker = await startDaskWorker(address);
    await using client = await Client.connect(address);
    await client.waitForWorkers(1, LONG);
    await assertRejects(() => client.run(() => 1), DistributedError, "no worker for TypeScript functions");
    const loose = client.with({ workers: ["tcp://127.0.0.1:1"], allowOtherWorkers: true });
    for (const round of [1, 2]) { // before any TypeScript worker has joined, and after the last has left
      using waiting = loose.submit((x: number) => x, round);
      assertEquals(await loose.python("builtins:abs")(round).result(LONG), round);
      await using _joined = await Worker.start(address, { nthreads: 1 });
      assertEquals(await waiting.result(LONG), round);
    }
  }
});

Deno.test("Client.actor logs that it is waiting for a worker on Dask's own scheduler, even if a task already logged that", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _ = scheduler;
  await using client = await Client.connect(address);
  using log = new LogWatch();
  const task = client.submit(() => 1).result(LONG);
  await log.line(/Tasks are waiting: .* no worker for TypeScript functions/);
  const made = client.actor(() => ({ two: () => 2 }));
  await log.line(/Actors are waiting: .* no worker for TypeScript functions/);
  await using _worker = await Worker.start(address, { nthreads: 1 });
  using actor = await made;
  assertEquals([await task, await actor.two()], [1, 2]);
});

Deno.test("Dask's own scheduler is asked for an actor's location only after the actor was created", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _ = scheduler;
  await using client = await Client.connect(address);
  await using first = await Worker.start(address, { nthreads: 1 });
  using counter = await client.with({ retries: 1 }).actor((start: number) => ({ next: () => start++ }), 5);
  assertEquals(await requestsOf(() => counter.next()), ["actor_execute"]);
  await using other = await Client.connect(address);
  await assertRejects(() => other.getActor("none"), Error, "No worker has an actor");
  {
    using _made = await client.with({ key: "one" }).actor(() => ({ get: () => 1 }));
    using found = await other.getActor<{ get(): number }>("one");
    assertEquals(await found.get(), 1);
  }
  await using second = await Worker.start(address, { nthreads: 1 });
  const afar = client.with({ workers: [second.address] });
  assertEquals(await afar.submit((given) => given.next(), counter).result(LONG), 6);
  await first.close();
  assertEquals(await counter.next().catch(() => counter.next()), 5);
  assertEquals(await requestsOf(() => counter.next()), ["actor_execute"]);
});

Deno.test("Client.scatter sends the small values of one event-loop turn to Dask's own scheduler in one request", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _ = scheduler;
  await using client = await Client.connect(address);
  await assertRejects(() => client.scatter("early", { timeout: "3s" }), Error, "Gave up waiting for workers");
  const waiting = client.scatter("early", LONG);
  await using _worker = await Worker.start(address, { nthreads: 1 });
  const futures = [await waiting];
  const requests = await requestsOf(async () => {
    const ended = new AbortController();
    const givenUp = assertRejects(() => client.scatter("x", { signal: ended.signal }), Error, "no need");
    const stored = ["a", "b", "a", "c"].map((value) => client.scatter(value, LONG));
    ended.abort(new Error("no need"));
    await givenUp;
    futures.push(...await Promise.all(stored));
  });
  assertEquals(requests, ["scatter"]);
  assertEquals(await client.gather(futures, LONG), ["early", "a", "b", "a", "c"]);
  const held = async () => Object.values(await client.hasWhat()).flat().length;
  while (await held() > 4); // until the one that was given up is freed
});

Deno.test("Client cancels, retries and places tasks, and ends waits, on Dask's own scheduler", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  const config = new Config().with({ "distributed.scheduler.locks.lease-timeout": "1h" });
  await using client = await Client.connect(address, { config });
  const gate = client.event("gate");

  const waiting = client.python("lambda: __import__('distributed').Event('gate').wait()")();
  const after = client.submit((x: unknown) => x, waiting);
  await after.cancel();
  await waiting.cancel();
  assertEquals([waiting.status, after.status], ["cancelled", "cancelled"]);
  await gate.set();

  const counted = "def fail(name):\n    v = __import__('distributed').Event(name)\n    seen = v.is_set()\n" +
    "    v.set()\n    assert seen, 'the first time'\n    return name\n";
  assertEquals(await client.with({ retries: 1 }).python(counted)("a").result(LONG), "a");
  const once = client.python(counted)("b");
  await assertRejects(() => once.result(LONG), TaskError, "the first time");
  await once.retry(LONG);
  assertEquals(await once.result(LONG), "b");

  const { workers } = await client.schedulerInfo();
  const [deno] = Object.entries(workers).find(([, worker]) => "runtime" in worker) ?? [];
  assert(deno !== undefined);
  const misplaced = client.with({ workers: [deno] }).python("lambda: 1")();
  await assertRejects(() => misplaced.result(LONG), TaskError, "This is a Python task");
  await readsReplacedDataset(client, address);
  await keepsItems(client, address);
  await keepsClosedQueue(client);
  await keepsNoLock(client);
  await keepsLanguages(client);
  await spreadsRoots(client, address);
});

Deno.test("Client.cancel on Dask's own scheduler cancels dependents, but no task that is submitted later", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const gated = client.python("lambda x: __import__('distributed').Event('gate').wait() and x");
  const [first, second] = [gated(1), gated(2)];
  const dependent = client.submit((x: unknown) => x, first);
  await first.cancel();
  assertEquals(dependent.status, "cancelled");
  const cancelling = second.cancel();
  const again = [gated(1), gated(2)];
  await cancelling;
  await client.event("gate").set();
  assertEquals(await client.gather(again, LONG), [1, 2]);
});

Deno.test("Client.cancel on Dask's own scheduler releases a shared key, and skips an already released one", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const inc = (x: number) => x + 1;
  const input = client.submit(inc, 1);
  const kept = client.submit(inc, input);
  input.release();
  await input.cancel();
  assertEquals(await kept.result(LONG), 3);

  await using other = await Client.connect(address);
  const [mine, theirs] = [client.submit(inc, 10), other.submit(inc, 10)];
  await Promise.all([mine.result(LONG), theirs.result(LONG)]);
  await mine.cancel();
  await theirs.cancel();
  assertEquals(Object.values(await client.hasWhat()).flat(), [kept.key]);
});

Deno.test("Client.scatter on Dask's own scheduler stores a value again that was just released", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  await using other = await Client.connect(address);
  const firsts = await Promise.all([client, client, other].map((one) => one.scatter("first", LONG)));
  assertEquals(new Set(firsts.map(({ key }) => key)).size, 1);
  for (let i = 0; i < 10; i++) {
    using value = await client.scatter([1, 2, 3], LONG);
    using same = await client.scatter([1, 2, 3], LONG);
    assertEquals(same.key, value.key);
    using length = client.submit((xs: number[]) => xs.length, value);
    assertEquals(await length.result(LONG), 3);
  }
  const atOnce = await Promise.all([1, 2, 3].map(() => client.scatter([1, 2, 3], LONG)));
  assertEquals(new Set(atOnce.map(({ key }) => key)).size, 1);
});

Deno.test("Client.cancel on Dask's own scheduler propagates through tasks that have no Future", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const inc = (x: number) => x + 1;
  const other = client.submit(inc, 10);
  for (const force of [false, true]) {
    const first = client.with({ workers: ["nobody"] }).submit(inc, Number(force));
    const middle = delayed(inc)(delayed(inc)(first));
    const last = client.compute(delayed((a: number, b: number) => a + b)(middle, first));
    await first.cancel({ force });
    assertEquals([last.status, await other.result(LONG)], ["cancelled", 11]);
  }
});

Deno.test("Client.close rejects for unread failures on Dask's own scheduler, which names no cause", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  const client = await Client.connect(address);
  const pass = (..._: unknown[]) => 1;
  const read = client.submit(pass, client.python("lambda: 1 / 0")());
  await progress([client.python("lambda: {}['unread']")()], { ...LONG, terminal: false });
  await wait([read], LONG);
  await read.exception();
  using accepted = client.submit(pass);
  fireAndForget(accepted);
  const { message } = await assertRejects(() => client.close(), DistributedError);
  assertMatch(message, /^1 task failed, .*unread.*\n[^\n]*$/);
});

Deno.test("a shared Future whose task Dask's own scheduler has forgotten is cancelled", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const future = client.submit((x: number) => x + 1, 1);
  const [variable, dataset] = [client.variable<typeof future>("v"), client.dataset<typeof future>("d")];
  await variable.set(future);
  await dataset.publish(future);
  await future.cancel({ force: true });
  for (const shared of [dataset, variable]) {
    await assertRejects(async () => (await shared.get(LONG)).result({ timeout: "20s" }), CancelledError);
  }
  await variable.get(LONG);
  assertEquals(await client.submit((x: number) => x + 1, 1).result(LONG), 2);
});

Deno.test("Dataset.publish on Dask's own scheduler keeps a task that another client has just submitted", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  await using other = await Client.connect(address);
  const dataset = client.dataset<Future<number>>("d");
  for (let i = 0; i < 5; i++) {
    {
      using future = other.submit((x: number) => x + 1, i);
      await dataset.publish(future, { override: true });
    }
    await other.cancel([]); // until the scheduler has heard of the release
    assertEquals(await (await dataset.get(LONG)).result(LONG), i + 1);
  }
});

Deno.test("Client.callStack lists running functions on Dask's own scheduler", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  await using stack = new AsyncDisposableStack();
  stack.defer(() => client.event("gate").set());
  const running = client.submit(async function gated(url: string) {
    const own: Client = await (await import(url)).workerClient();
    await own.event("begun").set();
    await own.event("gate").wait();
  }, import.meta.resolve("../../mod.ts"));
  await client.event("begun").wait(LONG);
  const [own] = Object.values(await client.callStack([running]));
  assertMatch(String(own?.[running.key]), /^gated, attempt 1/);
});

Deno.test("Client refuses consoleLines, links and caches, which Dask's own scheduler does not support", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _ = scheduler;
  await using client = await Client.connect(address);
  assertThrows(
    () => client.with({ cache: "cache" }),
    DistributedError,
    'does not support the option "cache"',
  );
  await assertRejects(() => client.consoleLines(), DistributedError, "getWorkerLogs");
  await assertRejects(
    () => client.links(client.schedulerAddress),
    DistributedError,
    "is Dask's Python scheduler",
  );
});

Deno.test("A Bag's step has retries and failed rows on Dask's own scheduler, which refuses its limits", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _ = scheduler;
  await using _worker = await Worker.start(address, { nthreads: 1 });
  await using client = await Client.connect(address);
  const bag = from(client, ["3", "{", "1"]);
  const parse = (text: string) => JSON.parse(text) as number;
  const failed: string[] = [];
  const parsed = bag.map(parse, { retries: 1, onFailedRow: ({ row }) => failed.push(row) });
  assertEquals([await parsed.sortBy((x) => x).toArray(), failed], [[1, 3], ["{"]]);
  await assertRejects(
    () => bag.map(parse, { rate: "5/s" }).count(),
    TypeError,
    "need this package's scheduler",
  );
  const once = client.with({ rerun: false });
  await assertRejects(async () => await once.submit(parse, "1").result(), Error, '"rerun: false"');
});

Deno.test("A Bag's shuffle fetches only ranges on Dask's own scheduler", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _ = scheduler;
  await using _first = await Worker.start(address, { nthreads: 1 });
  await using _second = await Worker.start(address, { nthreads: 1 });
  await using client = await Client.connect(address);
  const numbers = Array.from({ length: 400 }, (_, i) => i);
  const bag = from(client, numbers, { partitions: 8 });
  const groups = bag.groupBy((x) => x % 50).values({ prefetch: 1 });
  const seen = [await groups.next(), await groups.next()].flatMap(({ value }) => value ? [value] : []);
  const held = Object.values(await client.hasWhat()).flat();
  assertEquals(held.filter((key) => key.startsWith("from_groupBy")).length, 8, "no replicas");
  assertEquals(new Map([...seen, ...await Array.fromAsync(groups)]), Map.groupBy(numbers, (x) => x % 50));
  // Whole batches need the sizes of the partitions, which this scheduler does not report.
  const even = bag.filter((x) => x % 2 === 0);
  const sizes = even.mapBatches((xs) => [xs.length], { size: 40 }).concat(even.filter(() => false));
  assertEquals(await sizes.toArray(), [40, 40, 40, 40, 40]);
});

Deno.test("Client.shutdown closes the client and Dask's own scheduler, which sends no reply", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _scheduler = scheduler;
  await using client = await Client.connect(address);
  await client.shutdown(LONG);
  await assertRejects(() => client.schedulerInfo(), DistributedError, "This client is closed");
  await scheduler.line(/End scheduler|Stopped scheduler/);
});

Deno.test("Tasks submit tasks of both languages on Dask's own scheduler, which has no channels", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const outer = client.map(async (x: number) => {
    await using own = await workerClient();
    const [twice, text] = [
      own.submit((y: number) => 2 * y, x),
      own.python<string>("lambda y: 'a' * y")(5000),
    ];
    return await twice.result() + (await text.result()).length;
  }, [1, 2, 3]);
  assertEquals(await client.gather(outer, LONG), [5002, 5004, 5006]);
});

Deno.test("Worker shares, transfers and gives up tasks under Dask's own scheduler, and reconnects", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _scheduler = scheduler;
  await using first = await Worker.start(address, { nthreads: 2, name: "first" });
  await using client = await Client.connect(address);
  // The first worker has two threads, so a third request comes from the second one.
  const three = Promise.withResolvers<void>();
  let asked = 0;
  await using server = Deno.serve({ port: 0, hostname: "127.0.0.1", onListen: () => {} }, async () => {
    if (++asked === 3) three.resolve();
    await three.promise;
    return new Response();
  });
  const url = `http://127.0.0.1:${server.addr.port}`;
  const numbers = Array.from({ length: 20 }, (_, i) => i);
  const slow = client.map(
    async (url: string, x: number) => {
      await (await fetch(url)).body?.cancel();
      return x;
    },
    numbers.map(() => url),
    numbers,
  );
  await using second = await Worker.start(address, { nthreads: 2, name: "second" });
  assertEquals(await client.gather(slow, LONG), numbers);
  const held = await client.hasWhat();
  for (const { address: worker } of [first, second]) {
    assert(held[worker as Address]?.length, `${worker} idled`);
  }

  await client.replicate(slow, { n: 2, ...LONG });
  const copies = Object.values(await client.whoHas(slow));
  assert(copies.every((workers) => workers.length === 2), JSON.stringify(copies));
  await client.retireWorkers({ names: ["second"] }, LONG);
  assertEquals(await client.gather(slow, LONG), numbers);

  await client.restart(LONG);
  assertEquals(await client.submit((x: number) => x + 1, 1).result(LONG), 2);
});

Deno.test("clients can also monitor their tasks on Dask's own scheduler", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const stream = await getTaskStream({ client });
  const sampler = new MemorySampler();
  const pages: string[] = [];
  {
    await using _report = await performanceReport((page) => pages.push(page), { client });
    await using _sampling = await sampler.sample("all", { client });
    const tasks = client.with({ span: span("watched") });
    assertEquals(await tasks.submit((x: number) => x + 1, 1).result(LONG), 2);
    assertEquals(await client.python("lambda: 4")().result(LONG), 4);
  }
  assertEquals((await stream.runs()).map(({ status }) => status), ["OK", "OK"]);
  assertMatch(pages[0] ?? "", /2 ran, 0 of them failed/);
  assert((sampler.samples["all"]?.length ?? 0) > 0);
  await assertRejects(() => client.performanceMetrics(), Error, "is Dask's Python scheduler");
  const plugin = environ({ ADDED: "1" });
  await assertRejects(() => client.registerPlugin(plugin), DistributedError, "supports only Python plugins");
  await assertRejects(
    () => client.unregisterPlugin(plugin),
    DistributedError,
    "supports only Python plugins",
  );
});

Deno.test("fused chains run under Dask's own scheduler, and Python reads a table that a chain returns", async () => {
  const [cluster, address] = await DaskCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const make = delayed((length: number) => Array.from({ length }, (_, id) => ({ id, name: `n${id}` })));
  const weigh = delayed((rows: { id: number }[], weight: number) => rows.map((row) => ({ ...row, weight })));
  const table = client.compute(weigh(make(client.python<number>("lambda: 5000")()), 2), { fuse: true });
  const total = client.python<number>("lambda rows: sum(row['id'] * row['weight'] for row in rows)")(table);
  assertEquals(await total.result(LONG), 5000 * 4999);
  assertEquals<unknown>((await table.result(LONG)).at(-1), { id: 4999, name: "n4999", weight: 2 });
});
