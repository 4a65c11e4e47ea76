/** Tasks that submit tasks. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { outsideOfTasks } from "../support/worker/outside_of_tasks.ts";
import {
  Client,
  Config,
  currentTask,
  DistributedError,
  type Future,
  Scheduler,
  TaskTimeoutError,
  TimeoutError,
  Worker,
  workerClient,
} from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { runToEnd } from "../support/processes.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";
import { SECEDED_MAX } from "../../worker/executor/channel/slots.ts";

/** Adds up a tree of tasks, each of which waits for its children. */
const sumTree = async (depth: number, self: string): Promise<number> => {
  if (depth === 0) return 1;
  await using client = await workerClient();
  // A function can't take itself along, so its source travels as an argument.
  const fn = (0, eval)(`(${self})`) as (depth: number, self: string) => Promise<number>;
  const children = client.with({ pure: false }).map(fn, [depth - 1, depth - 1], [self, self]);
  return (await client.gather(children)).reduce((a, b) => a + b);
};

Deno.test("workerClient on a single-threaded cluster", async (t) => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;

  await t.step("lets tasks wait for other tasks", async () => {
    const inner = await client.submit(async (values: Float64Array) => {
      await using own = await workerClient();
      const shared = await own.scatter(values);
      const parts = own.map((all: Float64Array, i: number) => all[i] ?? NaN, [shared, shared], [1, 2]);
      const total = own.submit((xs: number[]) => xs.reduce((a, b) => a + b), parts);
      return await total.result();
    }, new Float64Array(100_000).fill(21)).result();
    assertEquals(inner, 42);
    assertEquals(Object.values(await client.processing()).flat(), []);
  });

  await t.step("the error of an inner task has its source line, and names both tasks", async () => {
    const outer = client.submit(async () => {
      await using own = await workerClient();
      return await own.submit((n: number) => {
        const doubled = 2 * n;
        throw new RangeError(`no ${doubled}`);
      }, 2).result();
    });
    const error = await outer.exception();
    assertMatch(
      error?.stack ?? "",
      /^RangeError: no 4\n +at lambda \(line 3 of the function as it was sent\)\n +at task "\S+"\n +at task "\S+"$/,
    );
  });

  await t.step("is closed when its task ends, and is not available outside tasks", async () => {
    const key = await client.submit(async () => {
      const left = await workerClient();
      const future = left.submit(() => "kept by nobody");
      await future.result();
      return future.key;
    }).result();
    while (Object.values(await client.hasWhat()).flat().includes(key));
    const error = await assertRejects(() => outsideOfTasks(workerClient), DistributedError, "Client.connect");
    assertEquals(error.code, "NO_TASK");
  });

  await t.step("accepts an actor class that contains loops and is declared inside the task", async () => {
    const sum = client.submit(async () => {
      class Adder {
        add(numbers: readonly number[]) {
          let sum = 0;
          for (const number of numbers) sum += number;
          return sum;
        }
      }
      await using own = await workerClient();
      using adder = await own.actor(Adder);
      return await adder.add([1, 2]);
    });
    assertEquals(await sum.result(), 3);
  });
});

Deno.test("workerClient works in many tasks at once, and in nested tasks", async () => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const tree = client.submit(sumTree, 3, String(sumTree));
  const many = client.map(async (n: number) => {
    await using own = await workerClient();
    const { constructor } = own as unknown as { constructor: { current: unknown } };
    if (constructor.current !== own) throw new Error("Client.current is that of another task");
    return await own.submit((x: number) => 2 * x, n).result();
  }, Array.from({ length: 20 }, (_, i) => i));
  assertEquals(await tree.result(), 8);
  assertEquals((await client.gather(many)).reduce((a, b) => a + b), 380);
});

Deno.test("workerClient has the rights of the worker's client certificate, which the task never sees", async () => {
  const pki = await RuledPki.make();
  const security = await pki.security("schedulers");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const own = await pki.security("workers");
  const { cert, key } = await pki.pair("users");
  const trusted = { ...own, tlsClientCert: cert, tlsClientKey: key };
  await using _trusted = await Worker.start(scheduler.address, {
    name: "trusted",
    nthreads: 1,
    security: trusted,
  });
  await using _other = await Worker.start(scheduler.address, { name: "other", nthreads: 1, security: own });
  await using client = await Client.connect(scheduler.address, { security: await pki.security("users") });
  const nested = async () => {
    try {
      await using inner = await workerClient();
      return await inner.submit(() => "done").result();
    } catch (error) {
      return (error as Error).message;
    }
  };
  assertEquals(await client.with({ workers: ["trusted"] }).submit(nested).result(), "done");
  const refused = client.with({ workers: ["other"], key: "other" }).submit(nested);
  const message = await refused.result();
  assertStringIncludes(message, `the certificate "CN=workers,OU=workers,O=test" is a worker`);
  assertStringIncludes(message, "distributed.comm.tls.client.cert");
});

Deno.test("A task without permissions can't connect through its worker either", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  const sandbox = { executor: "processes", taskPermissions: "none" } as const;
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1, ...sandbox });
  await using client = await Client.connect(scheduler.address);
  const error = await client.submit(async (address: string) => {
    const place = Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace"));
    await place.open(address, "scheduler");
  }, scheduler.address).exception();
  assertStringIncludes(String(error), "Requires net access");
});

Deno.test("workerClient works in processes that may import this package, and otherwise names the missing permission", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  await cluster.addWorker({ name: "free", executor: "processes" });
  await cluster.addWorker({ name: "locked", executor: "processes", taskPermissions: "none" });
  const nested = async () => {
    await using inner = await workerClient();
    return await inner.with({ workers: ["free"] }).submit((x: number) => 2 * x, 21).result();
  };
  assertEquals(await client.with({ workers: ["free"] }).submit(nested).result(), 42);
  const refused = client.with({ workers: ["locked"], key: "locked" }).submit(nested);
  const message = String(await refused.exception());
  assertMatch(message, /can't have a client.*--task-permissions net,read=\//);
  assertEquals(message.split("\n").length, 1);
  const taskPermissions = message.replace(/.*--task-permissions /, "");
  await cluster.addWorker({ name: "advised", executor: "processes", taskPermissions });
  assertEquals(await client.with({ workers: ["advised"], key: "advised" }).submit(nested).result(), 42);
});

/** With it, no thread or process is replaced for a task that is stopped. */
const LONG_GRACE = new Config().with({ "distributed.worker.cancel-grace": "1h" }, "a test");

const SMALL_HEAP = new Config().with({ "distributed.worker.thread-heap": "128MiB" }, "a test");

/** Says that it has begun, and waits for an event. */
const waiter = async (x: number) => {
  await using own = await workerClient();
  await own.topic<number>("begun").log(x);
  await own.event("go").wait();
  return x;
};

/** Submits tasks that wait for the event `go`. Returns when they do. */
async function beginWaiting(client: Client, count: number) {
  const begun = await client.topic<number>("begun").subscribe();
  const futures = client.map(waiter, Array(count).keys());
  let seen = 0;
  for await (const _ of begun) if (++seen === count) break;
  return futures;
}

Deno.test("workerClient: tasks on one thread share a connection, so waiting tasks can exceed the connection limit", async () => {
  const config = new Config().with({ "distributed.comm.limits.links": 20 }, "a test");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp", config });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1, config });
  await using client = await Client.connect(scheduler.address);
  const futures = await beginWaiting(client, 100);
  await client.event("go").set();
  assertEquals(await client.gather(futures), [...futures.keys()]);
  const lengths = client.map(async (x: number) => {
    await using own = await workerClient();
    const twice = own.submit(
      (xs: Float64Array) => [xs, xs],
      await own.scatter(new Float64Array(5000).fill(x)),
    );
    return (await twice.result()).map((xs) => xs[4999]);
  }, futures.keys());
  assertEquals(await client.gather(lengths), futures.map((_, x) => [x, x]));
});

Deno.test("workerClient: the deeper a task is in a recursion, the higher its priority", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const descend = async function descend(depth: number): Promise<unknown> {
    await using own = await workerClient();
    if (depth === 2) return await own.dumpClusterState();
    return await own.with({ key: `depth-${depth + 1}` }).submit(descend, depth + 1).result();
  };
  const dump = await cluster.client.with({ key: "depth-0" }).submit(descend, 0).result();
  const { tasks } = (dump as { scheduler: { tasks: Record<string, { priority: number[] }> } }).scheduler;
  assertEquals([0, 1, 2].map((depth) => tasks[`depth-${depth}`]?.priority), [
    [0, 1, 0],
    [0, 1, -64],
    [0, 1, -128],
  ]);
});

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`workerClient: stopping a waiting task does not affect other tasks, in ${executor}`, async () => {
    await using cluster = await startCluster({ nWorkers: 0 });
    const { client } = cluster;
    await cluster.addWorker({ executor, config: LONG_GRACE });
    const [first, ...others] = await beginWaiting(client, 3);
    const holder = client.submit(async () => {
      const own = await workerClient();
      await own.lock("held").acquire();
      await own.event("holds").set();
      await own.submit(async () => await (await workerClient()).event("go").wait()).result();
    });
    await client.event("holds").wait();
    await client.cancel([holder, ...others]);
    await using _lease = await client.lock("held").acquire();
    assert(await client.with({ timeout: 500 }).submit(waiter, -1).exception() instanceof TaskTimeoutError);
    await client.event("go").set();
    assertEquals(await first?.result(), 0);
  });
}

Deno.test("workerClient: a task that is stopped", async (t) => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  await cluster.addWorker({ config: LONG_GRACE });

  await t.step("keeps its locks until it has ended", async () => {
    const holder = client.submit(async () => {
      await using own = await workerClient();
      await using _lease = await own.lock("held").acquire();
      const { promise, resolve } = Promise.withResolvers();
      Object.assign(globalThis, { goOn: resolve });
      await Promise.all([own.event("holds").set(), own.event("never").wait()])
        .catch(() => Object.assign(globalThis, { isTidying: true }));
      await promise;
    });
    await client.event("holds").wait();
    await holder.cancel();
    const anew = client.with({ pure: false });
    while (!await anew.submit(() => "isTidying" in globalThis).result());
    await assertRejects(() => client.lock("held").acquire({ timeout: 200 }), TimeoutError);
    await anew.submit(() => void Reflect.get(globalThis, "goOn")()).result();
    await using _lease = await client.lock("held").acquire();
  });

  await t.step("cleans up, even while its heap is being checked", async () => {
    const holder = client.submit(async () => {
      const own = await workerClient();
      await own.lock("held too").acquire();
      try {
        await own.event("holds too").set();
        await own.event("never").wait();
      } finally {
        Reflect.get(globalThis, "dask_stop_flag")[2] = 1; // as the worker does from time to time
        ["tidied"].forEach((name) => Reflect.set(globalThis, name, true));
      }
    });
    await client.event("holds too").wait();
    await holder.cancel();
    await using _lease = await client.lock("held too").acquire(); // so it has ended
    assert(await client.submit(() => "tidied" in globalThis).result());
  });

  await t.step("keeps its client during the grace period if it uses its signal", async () => {
    const tidy = client.submit(async () => {
      const { signal } = currentTask();
      await using own = await workerClient();
      await own.event("begun").set();
      await own.event("never").wait({ signal }).catch(() => own.event("tidied").set());
    });
    await client.event("begun").wait();
    await tidy.cancel();
    await client.event("tidied").wait();
  });
});

for (const executor of ["threads", "processes"] as const) {
  for (const tasksPerThread of [1, 2]) {
    const where = `${executor}, ${tasksPerThread} at a time`;
    Deno.test(`workerClient: a task can be stopped while it waits or computes, and cleans up (${where})`, async (t) => {
      await using cluster = await startCluster({ nWorkers: 0 });
      const { client } = cluster;
      await cluster.addWorker({ executor, tasksPerThread, config: LONG_GRACE });
      const task = async (does: string) => {
        const own = await workerClient();
        await own.lock("held").acquire();
        const fib = (n: number): number => n < 2 ? n : fib(n - 1) + fib(n - 2);
        try {
          await own.event(does).set();
          if (does === "waits") await own.event("never").wait();
          else if (does === "recurses") fib(100);
          else if (does === "loops") { for (;;); }
          for (;;) {
            await new Promise((resolve) => setTimeout(resolve, 5));
            if (does === "polls") await own.event("never").isSet();
          }
        } finally {
          for (const name of [does]) [true].forEach((value) => Reflect.set(globalThis, name, value));
        }
      };
      for (const does of ["waits", "recurses", "loops", "sleeps", "polls"]) {
        await t.step(does, async () => {
          const holder = client.submit(task, does);
          await client.event(does).wait();
          await holder.cancel();
          await using _lease = await client.lock("held").acquire(); // so it has ended
          assert(await client.submit((name: string) => name in globalThis, does).result());
        });
      }
    });
  }
}

Deno.test("workerClient: timeouts apply in a process, even while short tasks have not been reported yet", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  await cluster.addWorker({ executor: "processes", config: LONG_GRACE });
  using _log = new LogWatch();
  const sometimes = async (x: number) => {
    if (x >= 1000 && x % 20 === 19) await (await workerClient()).event("never").wait();
  };
  await client.gather(client.map(sometimes, Array(1000).keys()));
  const futures = client.with({ timeout: 300 }).map(sometimes, Array(100).keys().map((x) => 1000 + x));
  const errors = await Promise.all(futures.map((future) => future.exception()));
  assert(errors.every((error, x) => x % 20 !== 19 || error instanceof TaskTimeoutError));
});

/** Starts `count` tasks that wait for the event "go", and resolves when all have seceded. */
async function startWaiting(client: Client, count: number): Promise<Future<number>[]> {
  const futures = client.map(async (x: number) => {
    // As `workerClient` does, without the cost of thousands of clients.
    void Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace")).noteClient().secede();
    const shared = globalThis as { own?: Promise<Client>; go?: Promise<unknown>; count?: number };
    const own = shared.own ??= workerClient();
    shared.go ??= own.then((own) => own.event("go").wait());
    shared.count = (shared.count ?? 0) + 1;
    if (shared.count === count) await (await own).event("waiting").set();
    await shared.go;
    return x;
  }, Array(count).keys());
  await client.event("waiting").wait();
  return futures;
}

const subtask = async () => {
  await using own = await workerClient();
  return await own.submit(() => 1).result();
};

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`workerClient fails rather than take the last slot, and other tasks go on, in ${executor}`, async () => {
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
    await using _worker = await Worker.start(scheduler.address, { nthreads: 1, executor });
    await using client = await Client.connect(scheduler.address);
    await using _cancel = { [Symbol.asyncDispose]: () => client.close({ cancel: true }) };
    const futures = await startWaiting(client, SECEDED_MAX);
    const error = await assertRejects(
      () => client.submit(subtask).result(),
      DistributedError,
      "4095 waiting",
    );
    assertEquals(error.code, "TOO_MANY_WAITING");
    assertEquals(await client.submit(() => 2).result(), 2);
    await client.event("go").set();
    assertEquals(await client.gather(futures), [...futures.keys()]);
    assertEquals(await client.submit(subtask).result(), 1);
  });
}

Deno.test("workerClient leaves no lines in the scheduler's log", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  using log = new LogWatch();
  await cluster.client.submit(subtask).result();
  const other = await cluster.connect();
  await other.close();
  await log.line(new RegExp(`Remove client ${other.id}`));
  assertEquals(log.lines.filter((line) => /INFO.*Client-of/.test(line)), []);
});

Deno.test("workerClient connects though its thread is busy for longer than the handshake timeout", async () => {
  const config = new Config().with({ "distributed.comm.limits.handshake-timeout": "2s" }, "a test");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp", config });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
  await using client = await Client.connect(scheduler.address);
  const answer = client.submit(async () => {
    const place = Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace"));
    const open = place.open;
    place.open = (...args: unknown[]) => {
      place.open = open;
      const opening = open(...args);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3000);
      return opening;
    };
    await using own = await workerClient();
    return await own.submit(() => 42).result();
  });
  assertEquals(await answer.result(), 42);
});

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`workerClient: waiting tasks survive tasks that kill their thread or process, in ${executor}`, async () => {
    await using cluster = await startCluster({ nWorkers: 0 });
    const { client } = cluster;
    await cluster.addWorker({ executor, config: SMALL_HEAP });
    using log = new LogWatch();
    const futures = await beginWaiting(client, 3);
    const begun = await client.topic<number>("begun").subscribe();
    const again = async () => {
      for (const _ of futures) await begun.next();
    };
    assertMatch(String(await client.submit(() => Deno.exit(1)).exception()), /must not call Deno\.exit/);
    assertEquals(log.lines.filter((line) => line.includes("and is replaced")).length, 1);
    for (const x of [1, 2, 3]) {
      await again();
      await client.submit((_: number) => void Object.freeze(Object.assign(Object.prototype, { odd: 1 })), x)
        .exception();
    }
    await again();
    const hog = () => {
      for (const kept = [];;) kept.push(new Array(1e5).fill(0.5));
    };
    assertMatch(String(await client.submit(hog).exception()), /out of memory/);
    await client.event("go").set();
    assertEquals(await client.gather(futures), [0, 1, 2]);
  });
}

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`workerClient: a task that exhausts the heap after seceding fails alone, in ${executor}`, async () => {
    await using cluster = await startCluster({ nWorkers: 0 });
    const { client } = cluster;
    await cluster.addWorker({ executor, config: SMALL_HEAP });
    using _log = new LogWatch();
    const hog = client.submit(async () => {
      await workerClient();
      await new Promise((resolve) => setTimeout(resolve, 50));
      for (const kept = [];;) kept.push(new Array(1e5).fill(0.5));
    });
    const others = client.map((x: number) => new Promise((done) => setTimeout(done, 500, x)), [1, 2, 3]);
    assertEquals(await client.gather(others), [1, 2, 3]);
    assertMatch(String(await hog.exception()), /out of memory/);
  });
}

Deno.test("workerClient gives up connecting when its task is stopped", async () => {
  using log = new LogWatch();
  const config = new Config().with({ "distributed.comm.limits.channels": 2 }, "a test");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp", config });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1, config: LONG_GRACE });
  await using client = await Client.connect(scheduler.address);
  const refused = client.submit(async () => {
    await workerClient();
    await workerClient().catch((error) => Object.assign(globalThis, { why: String(error) }));
  });
  await log.line(/too many channels: 1 are open/);
  await refused.cancel();
  let why: unknown;
  while (why === undefined) {
    why = await client.with({ pure: false }).submit(() => Reflect.get(globalThis, "why")).result();
  }
  assertMatch(String(why), /because its task was stopped/);
});

Deno.test("workerClient can be taken from a dynamic import", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  await using stack = new AsyncDisposableStack();
  const program = stack.adopt(await Deno.makeTempFile({ suffix: ".js" }), (path) => Deno.remove(path));
  await Deno.writeTextFile(
    program,
    `const { Client, workerClient } = await import(Deno.args[0]);
    const client = await Client.connect(Deno.args[1]);
    console.log(await client.submit(async () => (await workerClient()).submit(() => "sub").result()).result());
    await client.close();`,
  );
  const config = fileURLToPath(import.meta.resolve("../../deno.json"));
  const args = [program, import.meta.resolve("../../mod.ts"), cluster.scheduler.address];
  const { stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", "--config", config, ...args],
  });
  assertEquals(stdout, "sub\n", stderr);
});
