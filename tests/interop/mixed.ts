/** Tasks of both languages in one graph. Run by `deno task test interop`. */

import { assertEquals, assertInstanceOf, assertRejects, assertThrows } from "@std/assert";
import {
  CancelledError,
  Client,
  fireAndForget,
  type Future,
  type Key,
  LocalCluster,
  Scheduler,
  SerializationError,
  TaskError,
  Worker,
} from "../../mod.ts";
import { LogWatch } from "../support/logs.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram, startDaskScheduler, startDaskWorker } from "../support/python/python.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";
import { changesArrays, failsOnUnreadable, keepsErrorTexts } from "./value_cases.ts";
import { OF_JAVASCRIPT } from "./mixed_cases.ts";

/** A scheduler with a worker of each language. */
class MixedCluster extends AsyncDisposableStack {
  static async start(): Promise<[MixedCluster, string]> {
    const stack = new MixedCluster();
    const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" }));
    const { address } = scheduler;
    stack.use(await Worker.start(address, { nthreads: 1 }));
    stack.use(await startDaskWorker(address));
    return [stack, address];
  }
}

Deno.test("Client.python runs Python functions, with results from both languages", async () => {
  const [cluster, address] = await MixedCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const list = client.submit(() => [1, 2, 3]);
  const range = client.python<number[]>("lambda n: list(range(n))")(4);
  const values = client.submit(() => ({ when: new Date(0), all: new Float64Array([1, 2, 6]) }));
  const results = await client.gather(
    {
      imported: client.python("math:sqrt")(16),
      method: client.python("builtins:str.upper")("a"),
      defined: client.python("import math\ndef area(r):\n    return math.floor(math.pi * r * r)\n")(1),
      keywords: client.python("lambda text, end: text + end", { end: "!" })("a"),
      numpy: client.python("numpy:mean")(new Float64Array([1, 2, 6])),
      array: client.python("lambda: {'a': __import__('numpy').arange(3.), 'b': (None, b'x')}")(),
      fromTypescript: client.python("builtins:sum")(list),
      toTypescript: client.submit((xs: number[]) => xs.length, range),
      nested: client.python("lambda d: d['a'][0] + d['b']")({ a: [range, 1], b: list }),
      plain: client.python("builtins:repr")(client.submit(() => ({ a: [1, "b"], c: null }))),
      table: client.python("lambda rows: repr(rows[99])")(
        client.submit(() => Array.from({ length: 5000 }, (_, i) => ({ i, half: i / 2, tags: [`t${i}`] }))),
      ),
      converted: client.python('lambda v: f\'{v["when"]:%Y} {v["all"].sum()}\'')(values),
      awaited: client.python("async def later(x):\n    return x\n")(5),
      halfOfPair: client.python("lambda s: (s, [ord(c) for c in s])")("a\ud800x"),
    },
    { timeout: "60s" },
  );
  assertEquals(results, {
    imported: 4,
    method: "A",
    defined: 3,
    keywords: "a!",
    numpy: 3,
    array: { a: new Float64Array([0, 1, 2]), b: [null, Uint8Array.of(0x78)] },
    fromTypescript: 6,
    toTypescript: 4,
    nested: [0, 1, 2, 3, 1, 2, 3],
    plain: "{'a': [1, 'b'], 'c': None}",
    table: "{'i': 99, 'half': 49.5, 'tags': ['t99']}",
    converted: "1970 9.0",
    awaited: 5,
    halfOfPair: ["a\ud800x", [97, 0xd800, 120]],
  });
  const setUp = client.python<[number, string]>(
    "import threading, uuid\nmark = uuid.uuid4().hex\nlambda _: [threading.get_native_id(), mark]",
  );
  const marks = await client.gather([1, 2, 3, 4, 5].map((i) => setUp(i)));
  assertEquals(
    new Set(marks.map(([, mark]) => mark)).size,
    new Map(marks).size,
    "a thread runs the top level of a source once",
  );
  await changesArrays(client);
});

Deno.test("an error in Python fails only the task that caused it", async () => {
  const [cluster, address] = await MixedCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  const failing: readonly (readonly [string, string])[] = [
    ["lambda: 1 / 0", "division by zero"],
    ["lambda: 1 / / 0", "invalid syntax"],
    ["no_such_module:f", "No module named 'no_such_module'"],
    ["math:no_such_function", "no_such_function"],
    ["f = abs", "ends without a function"],
    ["# nothing", "ends without a function"],
  ];
  for (const [fn, reason] of failing) {
    const error = await assertRejects(() => client.python(fn)().result({ timeout: "30s" }), Error, reason);
    assertInstanceOf(error, TaskError);
  }
  await keepsErrorTexts(client);
  await failsOnUnreadable(client);
  const object = client.submit((x: unknown) => typeof x, client.python("builtins:object")());
  await assertRejects(() => object.result({ timeout: "30s" }), Error, '"builtins.object"');
  assertThrows(
    () => client.python("builtins:str")({ url: new URL("http://h") }),
    SerializationError,
    "args[0].url",
  );
  assertThrows(() => client.python(5 as never), TypeError, "math:sqrt");
  assertThrows(() => client.python("builtins:dict", { a: [object] }), TypeError, "keywords.a[0] is a Future");
  assertEquals(await client.python("lambda x: x")(1).result({ timeout: "30s" }), 1);
});

Deno.test("Client.scatter sends values to workers that can deserialize them", async () => {
  const [cluster, address] = await MixedCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  await client.waitForWorkers(2);
  const values = [1, 2, 3, 4].map((n) => ({ at: new Date(n), all: new Set([n]) }));
  for (const value of values) {
    const data = await client.scatter(value);
    assertEquals(await client.submit((it: typeof value) => it.all.size, data).result({ timeout: "30s" }), 1);
    assertEquals(await client.python("lambda it: len(it['all'])")(data).result({ timeout: "30s" }), 1);
  }
  const workers = Object.entries((await client.schedulerInfo()).workers);
  const python = workers.filter(([, { services }]) => "dashboard" in services).map(([worker]) => worker);
  const value = { at: new Date(5), all: new Set([5]) };
  const there = await client.scatter(value, { workers: python });
  assertEquals(Object.values(await client.whoHas([there])), [python]);
  assertEquals(await client.python("lambda it: len(it['all'])")(there).result({ timeout: "30s" }), 1);
  assertEquals(await there.result(), value);
  await assertRejects(
    () => client.scatter({ bad: /x/ }, { workers: python }),
    SerializationError,
    "value.bad",
  );
  for (const n of [1, 2, 3]) { // the order to free the last one may still be on its way
    const again = await client.scatter([5], { workers: python });
    const sum = client.python(`lambda xs: xs[0] + ${n}`)(again);
    assertEquals(await sum.result({ timeout: "30s" }), 5 + n);
    again.release();
  }
});

Deno.test("a Python program runs JavaScript functions, and shuffles dataframes and arrays", async () => {
  const [cluster, address] = await MixedCluster.start();
  await using _ = cluster;
  const program = new URL("mixed.py", import.meta.url).pathname;
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), program, address] });
  assertEquals(code, 0, stderr);
  assertEquals(JSON.parse(stdout), {
    ...OF_JAVASCRIPT,
    wrong: 'TypeError: With the annotation runtime="deno", call client.submit(eval, "(x) => x + 1", x)',
    rechunk: 160000,
    merge: [2000, 71930],
    fed: [1, 2, 3, 4, 5],
    run: [1],
    story: true,
    logs: 2,
    quiet: true,
  });
});

/** What programs of both languages can do with the datasets, notes, topics and locks of a scheduler. */
async function shareWithPython(client: Client, address: string): Promise<void> {
  const squares = [1, 2, 3].map((x) => client.python<number>("lambda x: x * x")(x));
  await client.dataset("from-typescript").publish({ about: "squares", squares });
  await client.metadata("model", "loss").set(0.5);
  const topic = client.topic("t");
  const news = await topic.subscribe();
  await topic.log({ from: "typescript" });
  await using _lock = await client.multiLock(["b", "c"]).acquire();
  const program = new URL("shared.py", import.meta.url).pathname;
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), program, address] });
  assertEquals(code, 0, stderr);
  assertEquals(JSON.parse(stdout), {
    locked: false,
    datasets: ["from-typescript"],
    dataset: ["squares", [1, 4, 9]],
    metadata: 0.5,
    events: [{ from: "typescript" }],
  });
  for (const from of ["typescript", "python"]) assertEquals((await news.next()).value?.message, { from });
  await news.return?.();
  const found = await client.dataset<{ futures: Future<number>[]; key: Future<number> }>("from-python").get();
  assertEquals(await client.gather(found, { timeout: "60s" }), { futures: [2, 3], key: 5 });
  const key = "('sum', 1)"; // as Python writes it
  assertEquals(found.key.key, key);
  assertEquals(Object.keys(await client.whoHas([found.key])), [key]);
  assertEquals(Object.values(await client.hasWhat()).flat().includes(key as Key), true);
  assertEquals((await client.story(key)).at(-1)?.key, key);
}

Deno.test("programs of both languages share datasets, metadata, topics and locks", async () => {
  const [cluster, address] = await MixedCluster.start();
  await using _ = cluster;
  await using client = await Client.connect(address);
  await shareWithPython(client, address);
});

Deno.test("a broken connection to Dask's own scheduler cancels the Futures, and the client keeps working", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _scheduler = scheduler;
  await using _worker = await startDaskWorker(address);
  await using proxy = new TcpProxy(address);
  await using client = await Client.connect(proxy.address);
  const slow = client.python("lambda x: __import__('time').sleep(1) or x")(1);
  await client.schedulerInfo();
  proxy.cut();
  await assertRejects(() => slow.result({ timeout: "60s" }), CancelledError);
  assertEquals(await client.python("math:sqrt")(25).result({ timeout: "60s" }), 5);
});

Deno.test("a client of Dask's own scheduler delivers fire-and-forget tasks, or warns that they may be lost", async () => {
  using log = new LogWatch();
  const [scheduler, address] = await startDaskScheduler();
  await using _scheduler = scheduler;
  await using _worker = await startDaskWorker(address);
  await using proxy = new TcpProxy(address);
  await using client = await Client.connect(proxy.address);
  const set = client.python("lambda name: __import__('distributed').Event(name).set()");
  proxy.cut();
  fireAndForget(set("into the broken link"));
  await log.line(/The last tasks of fireAndForget may be lost/);
  fireAndForget(set("while it looks for the scheduler"));
  await client.close();
  await using other = await Client.connect(address);
  await other.event("while it looks for the scheduler").wait({ timeout: "20s" });
});

Deno.test("Client.restart names a Python worker without a nanny, which does not come back", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  await using _worker = await startDaskWorker(scheduler.address, ["--name", "lonely"]);
  await using client = await Client.connect(scheduler.address);
  await assertRejects(
    () => client.restart({ timeout: "1s" }),
    Error,
    'no nanny to restart them: "lonely"',
  );
});

Deno.test("Python tasks wait for a Python worker without blocking other tasks", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1 });
  await using client = await cluster.connectClient();
  const waiting = client.python("math:sqrt")(4);
  assertEquals(await client.submit(() => 1).result(), 1);
  assertEquals(waiting.status, "pending");
  waiting.release();
});

Deno.test("our client runs Python functions on Dask's own scheduler", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _scheduler = scheduler;
  await using _worker = await startDaskWorker(address);
  await using client = await Client.connect(address);
  const range = client.python<number[]>("lambda n: list(range(n))")(4);
  const doubled = [1, 2, 3].map((x) => client.with({ priority: x, retries: 1 }).python("lambda x: 2 * x")(x));
  const sum = client.python("builtins:sum")(range);
  assertEquals(await client.gather([sum, ...doubled], { timeout: "60s" }), [6, 2, 4, 6]);
  await assertRejects(
    () => client.python("lambda: 1 / 0")().result({ timeout: "60s" }),
    TaskError,
    "division",
  );
  await using _lock = await client.lock("l").acquire({ timeout: "60s" });
  assertEquals(await client.lock("l").count(), 1);
  const variable = client.variable<typeof range>("v");
  await variable.set(range);
  assertEquals(await (await variable.get()).result(), [0, 1, 2, 3]);
  await shareWithPython(client, address);
});

Deno.test("Python workers relay a large broadcast, and receive it directly if they can't", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  const program = new URL("broadcast.py", import.meta.url).pathname;
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), program, scheduler.address] });
  assertEquals(code, 0, stderr);
  const all = { holders: 12, right: true, isRelayedByWorkers: true };
  assertEquals(JSON.parse(stdout), {
    one: all,
    again: all,
    some: { ...all, holders: 10 },
    named: all,
    refused: { ...all, isRelayedByWorkers: false },
  });
});
