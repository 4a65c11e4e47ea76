/** The option `cache`, on a real cluster: what is computed, what is skipped, and what must never be a hit. */

import { assert, assertEquals, assertMatch, assertNotEquals, assertRejects, assertThrows } from "@std/assert";
import { pathToFileURL } from "node:url";
import {
  type Client,
  closure,
  currentTask,
  type Delayed,
  delayed,
  fireAndForget,
  type Future,
  LocalCluster,
  remoteModule,
  type Submitter,
  TaskTimeoutError,
  Worker,
} from "../../mod.ts";
import { from, readText } from "../../bag.ts";
import { LogWatch } from "../support/logs.ts";
import { pollUntil } from "../support/poll.ts";

/** Notes its run in the file `log`, and returns its label with its inputs. */
function step(log: string, label: string, ...inputs: unknown[]): string {
  Deno.writeTextFileSync(log, `${label}\n`, { append: true });
  return inputs.length === 0 ? label : `${label}(${inputs.join()})`;
}

/** An empty cache, and the record of the tasks that ran. */
class Fixture implements Disposable {
  readonly root = Deno.makeTempDirSync();
  readonly folder = `${this.root}/cache`;
  readonly log = `${this.root}/log`;
  readonly cached: Submitter;

  constructor(readonly client: Client) {
    this.cached = client.with({ cache: this.folder, pure: true });
    Deno.writeTextFileSync(this.log, "");
  }

  task(label: string, ...inputs: unknown[]): Delayed<string> {
    return delayed(step)(this.log, label, ...inputs);
  }

  /** Returns the results and the labels of the tasks that ran, once the cluster has forgotten the tasks. */
  async run(...futures: Future<unknown>[]): Promise<[results: unknown[], ran: string]> {
    const results = await this.client.gather(futures);
    for (const future of futures) future.release();
    while (Object.values(await this.client.hasWhat()).flat().length > 0);
    const ran = Deno.readTextFileSync(this.log).split("\n").sort().join("");
    Deno.writeTextFileSync(this.log, "");
    return [results, ran];
  }

  compute(...tasks: Delayed<unknown>[]): Promise<[results: unknown[], ran: string]> {
    return this.run(...this.cached.compute(tasks));
  }

  /** Returns the path of the entry whose result is `text`. */
  entryOf(text: string): string {
    const paths = Array.from(Deno.readDirSync(this.folder), ({ name }) => `${this.folder}/${name}`);
    const path = paths.find((path) =>
      new TextDecoder().decode(Deno.readFileSync(path).slice(0, -32)).endsWith(text)
    );
    assert(path !== undefined, `no entry has ${text}`);
    return path;
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.root, { recursive: true });
  }
}

Deno.test("The option cache", async (t) => {
  using logs = new LogWatch();
  await using cluster = await LocalCluster.start({
    nWorkers: 2,
    threadsPerWorker: 1,
    silenceLogs: "warning",
  });
  await using client = await cluster.connectClient();
  const pure = client.with({ pure: true });
  const test = (name: string, body: (f: Fixture) => Promise<void>) =>
    t.step(name, async () => {
      using fixture = new Fixture(client);
      await body(fixture);
    });

  await test("computes only the missing tasks of map, and misses after a change", async (f) => {
    const map = (...labels: string[]) => f.run(...f.cached.map(step, labels.map(() => f.log), labels));
    assertEquals(await map("a", "b"), [["a", "b"], "ab"]);
    assertEquals(await map("a", "b", "c"), [["a", "b", "c"], "c"]);
    assertEquals(await f.compute(f.task("a")), [["a"], ""]);
    const scaled = (by: number) => f.run(f.cached.submit(closure({ by }, (x: number) => x * by), 5));
    assertEquals([await scaled(2), await scaled(3)], [[[10], ""], [[15], ""]]);
    assertEquals(await f.run(f.cached.submit((x) => x + 1, 5), f.cached.submit((x) => x + 2, 5)), [
      [6, 7],
      "",
    ]);
  });

  await test("stores a result that the cluster already has without a cache", async (f) => {
    const plain = pure.submit(step, f.log, "a");
    await f.run(plain, f.cached.submit(step, f.log, "a"));
    assertEquals((await client.listCache(f.folder)).map(({ key }) => key), [plain.key]);
  });

  await test("skips the inputs of stored results, but not those that others need", async (f) => {
    const [a, b] = [f.task("a"), f.task("b")];
    const d = f.task("d", f.task("c", a, b));
    assertEquals(await f.compute(d), [["d(c(a,b))"], "abcd"]);
    for (const text of ["a", "b", "c(a,b)"]) Deno.removeSync(f.entryOf(text));
    assertEquals(await f.compute(d), [["d(c(a,b))"], ""]);
    assertEquals(await f.compute(d, f.task("e", b)), [["d(c(a,b))", "e(b)"], "be"]);
    assertEquals(await f.compute(d, a), [["d(c(a,b))", "a"], "a"]);
  });

  await test("skips tasks with cache: false, and does not store them", async (f) => {
    const b = delayed(step, { cache: false })(f.log, "b", f.task("a"));
    assertEquals(await f.compute(f.task("c", b)), [["c(b(a))"], "abc"]);
    assertEquals(await f.compute(f.task("c", b)), [["c(b(a))"], ""]);
    assertEquals(await f.compute(b), [["b(a)"], "b"]);
  });

  await test("computes a damaged entry again with a warning, also if its inputs were skipped", async (f) => {
    const a = f.task("a");
    const outputs = [f.task("c", [f.task("b", a)]), f.task("d", a)];
    await f.compute(...outputs);
    const [c, d] = [f.entryOf("c(b(a))"), f.entryOf("d(a)")];
    for (const text of ["a", "b(a)"]) Deno.removeSync(f.entryOf(text));
    Deno.writeFileSync(c, Deno.readFileSync(d)); // intact, but of another task
    Deno.truncateSync(d, 60);
    const futures = f.cached.compute(outputs);
    const dependent = client.submit(step, f.log, "e", futures);
    assertEquals(await f.run(dependent, ...futures), [["e(c(b(a)),d(a))", "c(b(a))", "d(a)"], "abcde"]);
    await logs.line(/is damaged \(its checksum is wrong\)/);
    await logs.line(/is damaged \(it was written under another name\)/);
    assertEquals((await f.compute(...outputs))[1], "");
  });

  await test("computes the skipped inputs if an entry is deleted before it is read", async (f) => {
    const gate = `${f.root}/gate`;
    // "a" always runs in one thread, which has seen the entry.
    const [one = "", other = ""] = Object.keys(await client.nthreads());
    const wait = delayed(async (gate: string) => {
      while (!await Deno.stat(gate).catch(() => false));
      return "w";
    }, { cache: false, workers: [other] })(gate);
    const b = f.task("b", delayed(step, { workers: [one] })(f.log, "a"), wait);
    Deno.writeTextFileSync(gate, "");
    await f.compute(b);
    for (const path of [gate, f.entryOf("a")]) Deno.removeSync(path);
    const futures = f.cached.compute([b, wait]);
    while (Object.values(await client.hasWhat()).flat().length === 0); // until "a" was skipped
    Deno.removeSync(f.entryOf("b(a,w)"));
    Deno.writeTextFileSync(gate, "");
    assertEquals(await f.run(...futures), [["b(a,w)", "w"], "ab"]);
  });

  await test("computes only what a damaged entry needs, and uses no attempt for that", async (f) => {
    const unstored = delayed(step, { cache: false });
    const c = unstored(f.log, "c", f.task("b", unstored(f.log, "a")));
    const last = delayed((input: string) => `${input} in attempt ${currentTask().attempt}`)(c);
    const run = () => f.run(f.cached.with({ retries: { times: 1, delay: 0 } }).compute(last));
    const results = ["c(b(a)) in attempt 1"];
    assertEquals(await run(), [results, "abc"]);
    Deno.truncateSync(f.entryOf("attempt 1"), 60);
    assertEquals(await run(), [results, "c"]);
  });

  await test("computes a damaged entry for a fire-and-forget task whose client has left", async (f) => {
    const b = f.task("b", f.task("a"));
    await f.compute(b);
    Deno.truncateSync(f.entryOf("b(a)"), 60);
    const last = delayed(step, { pure: false })(f.log, "c", b);
    {
      await using leaving = await cluster.connectClient();
      fireAndForget(leaving.with({ cache: f.folder, pure: true, workers: ["late"] }).compute(last));
    }
    await using _worker = await Worker.start(cluster.schedulerAddress, {
      name: "late",
      nthreads: 1,
      security: cluster.security ?? {},
    });
    await pollUntil(() => Deno.readTextFileSync(f.log).includes("c"));
    assertEquals(await f.run(), [[], "bc"]);
  });

  await test("computes skipped inputs from a scattered value that the program has released", async (f) => {
    const submit = async () => {
      using scattered = await client.scatter("x");
      return f.cached.compute(f.task("b", f.task("a", scattered)));
    };
    await f.run(await submit());
    Deno.truncateSync(f.entryOf("b(a(x))"), 60);
    assertEquals(await f.run(await submit()), [["b(a(x))"], "b"]);
  });

  await test("shares the tasks of equal graphs, unless the options of some task differ", async (f) => {
    const graph = (options = {}) =>
      f.cached.compute(f.task("b", delayed(step, { cache: false, ...options })(f.log, "a")));
    const [first, equal] = [graph(), graph()];
    assertEquals(first.key, equal.key);
    await first.result();
    const other = graph({ retries: 1 });
    assertNotEquals(other.key, first.key);
    assertEquals(await f.run(first, equal, other), [Array(3).fill("b(a)"), "ab"]);
  });

  await test("follows scattered values and pure tasks that have no cache", async (f) => {
    const chain = async (value: string) => {
      using scattered = await client.scatter(value);
      using plain = pure.submit(step, f.log, "a", scattered);
      return f.cached.submit(step, f.log, "b", plain);
    };
    assertEquals(await f.run(await chain("x")), [["b(a(x))"], "ab"]);
    assertEquals(await f.run(await chain("x")), [["b(a(x))"], "a"]);
    assertEquals(await f.run(await chain("y")), [["b(a(y))"], "ab"]);
  });

  await test("never trusts a key that the user chose, or what follows from it", async (f) => {
    for (const label of ["x", "y"]) {
      const named = f.cached.with({ key: "input" }).submit(step, f.log, label);
      const between = pure.submit(step, f.log, "a", named);
      const [results] = await f.run(f.cached.submit(step, f.log, "b", between), between, named);
      assertEquals(results, [`b(a(${label}))`, `a(${label})`, label]);
      const inGraph = delayed(step, { key: "input" })(f.log, label);
      assertEquals(await f.compute(f.task("c", inGraph)), [[`c(${label})`], "c"]);
    }
    await logs.line(/Results of "step" are not cached, because the cache could not tell/);
  });

  await test("stores nothing that follows from an impure task or an actor", async (f) => {
    const random = delayed(() => Math.random(), { pure: false })();
    await f.compute(f.task("a", random));
    const fused = pure.compute(f.task("b", random), { fuse: true });
    await f.run(f.cached.submit(step, f.log, "c", fused), fused);
    {
      await using actor = await f.cached.actor(() => ({ next: () => 1 }));
      using future = f.cached.submit((actor) => actor.next(), actor);
      assertEquals(await future.result(), 1);
    }
    assertEquals(await client.listCache(f.folder), []);
  });

  await test("misses if a module that the function imports has changed", async (f) => {
    Deno.writeTextFileSync(`${f.root}/main.js`, `export { get } from "./inner.js";`);
    const url = pathToFileURL(`${f.root}/main.js`).href;
    for (const value of [1, 2]) {
      Deno.writeTextFileSync(`${f.root}/inner.js`, `export const get = () => ${value};`);
      assertEquals(await f.run(f.cached.submit(remoteModule<{ get(): number }>(url).get)), [[value], ""]);
    }
    const unversioned = new Function(`return async () => typeof (await import("${url}")).get`)();
    assertEquals(await f.run(f.cached.submit(unversioned)), [["function"], ""]);
    await logs.line(/not cached, because the version of "file:.*main.js" is unknown/);
    assertEquals((await client.listCache(f.folder)).length, 2);
  });

  /** Uploads a module from a folder, and returns whether its function was called. */
  const isComputed = async (f: Fixture, folder: string, source: string) => {
    Deno.mkdirSync(`${f.root}/${folder}`, { recursive: true });
    Deno.writeTextFileSync(`${f.root}/${folder}/inner.ts`, source);
    Deno.writeTextFileSync(
      `${f.root}/${folder}/main.ts`,
      `import "./inner.ts"; export const run = (log: string) => Deno.writeTextFileSync(log, "ran");`,
    );
    const { run } = remoteModule<{ run(log: string): void }>(pathToFileURL(`${f.root}/${folder}/main.ts`), {
      upload: true,
    });
    const inClosure = closure({ run }, (log: string) => run(log));
    return [(await f.run(f.cached.submit(run, f.log)))[1], (await f.compute(delayed(inClosure)(f.log)))[1]]
      .join();
  };

  await test("hits in a copy of a project, unless its code can see where it is", async (f) => {
    const plain = "export const isMain = import.meta.main;";
    assertEquals([await isComputed(f, "a", plain), await isComputed(f, "b/c", plain)], ["ran,ran", ","]);
    const located = [
      "export const here = import.meta.url;",
      "export const load = (name: string) => import(`./rates/${name}.ts`);",
      "export const load = (name: string) => __require(`./rates/${name}`);",
    ];
    for (const source of located) {
      const runs = [await isComputed(f, "a", source), await isComputed(f, "b/c", source)];
      assertEquals(runs, ["ran,ran", "ran,ran"], source);
    }
  });

  await test("does not store what a task returns after it was told to stop", async (f) => {
    using future = f.cached.with({ timeout: 500 }).submit(async () => {
      const { signal } = currentTask();
      await new Promise((resolve) => signal.aborted ? resolve(0) : signal.addEventListener("abort", resolve));
      return "partial";
    });
    assert(await future.exception() instanceof TaskTimeoutError);
    assertEquals(await client.listCache(f.folder), []);
  });

  await test("reads only the changed files of a Bag again, and always writes its parts", async (f) => {
    const { log, root } = f;
    for (const name of ["a", "b"]) Deno.writeTextFileSync(`${root}/${name}.txt`, `${name}\n`);
    const bag = readText(f.cached, `${root}/*.txt`).map(closure({ log, step }, (line) => step(log, line)));
    const write = async () => {
      const { files } = await bag.writeNdjson(`${root}/out`);
      const rows = files.map((file) => JSON.parse(Deno.readTextFileSync(file)));
      Deno.removeSync(`${root}/out`, { recursive: true });
      return [rows, (await f.run())[1]];
    };
    assertEquals(await write(), [["a", "b"], "ab"]);
    assertEquals(await write(), [["a", "b"], ""]);
    Deno.writeTextFileSync(`${root}/b.txt`, "c\n"); // the same size
    Deno.utimeSync(`${root}/b.txt`, 1000, 1000);
    assertEquals(await write(), [["a", "c"], "c"]);
    for (const ran of ["ac", ""]) {
      assertEquals((await Array.fromAsync(bag.distinct())).sort(), ["a", "c"]);
      assertEquals((await f.run())[1], ran);
    }
  });

  await test("misses for a web page whose server reports no version", async (f) => {
    let text = "";
    await using server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      () => new Response(text),
    );
    const bag = readText(f.cached, `http://127.0.0.1:${server.addr.port}/a.txt`);
    for (text of ["a", "b"]) assertEquals(await bag.toArray(), [text]);
  });

  await test("lists and clears its own files only", async (f) => {
    await f.run(
      f.cached.submit(step, f.log, "a"),
      ...f.cached.with({ key: "my/name" }).map((x) => x, [1, 2]),
    );
    for (const name of ["notes.txt", "generation.dask"]) Deno.writeTextFileSync(`${f.folder}/${name}`, "");
    Deno.writeTextFileSync(`${f.folder}/.step-1.1.1.dask.${crypto.randomUUID()}.tmp`, "DASKC");
    assertEquals((await client.listCache(f.folder)).map(({ key }) => key.slice(0, -33)), [
      "my_name",
      "my_name",
      "step",
    ]);
    assertEquals(await client.clearCache(f.folder, { name: "my/name" }), 2);
    assertEquals(await client.clearCache(f.folder), 1);
    assertEquals(Array.from(Deno.readDirSync(f.folder), ({ name }) => name), ["notes.txt"]);
  });

  await test("is refused unless pure is stated, also for the inputs", async (f) => {
    const unstated = client.with({ cache: f.folder });
    const text = /"pure" is not stated.* files, the environment, the network or the time/;
    using input = client.submit(() => "x");
    using between = pure.submit((x) => x, input);
    const stated = delayed(step, { pure: true });
    for (
      const submit of [
        () => unstated.submit(step, f.log, "a"),
        () => unstated.map(step, [f.log], ["a"]),
        () => unstated.mapStream((x: number) => x, [1]),
        () => unstated.compute([stated(f.log, "a"), f.task("b")]),
        () => unstated.compute(stated(f.log, "b", delayed(step, { cache: false })(f.log, "a"))),
        () => f.cached.submit(step, f.log, "a", input),
        () => f.cached.submit(step, f.log, "a", between),
        () => f.cached.compute(f.task("a", between)),
      ]
    ) assertMatch(assertThrows(submit, TypeError).message, text);
    assertMatch((await assertRejects(() => from(unstated, [1]).count(), TypeError)).message, text);
    for (const future of [input, between]) future.release();
    assertEquals(await f.run(), [[], ""]);
  });

  await test("runs a task with pure: false each time", async (f) => {
    const impure = f.cached.with({ pure: false });
    for (const _ of [1, 2]) assertEquals(await f.run(impure.submit(step, f.log, "a")), [["a"], "a"]);
    assertEquals(await from(impure, [1, 2]).count(), 2);
    assertEquals(await client.listCache(f.folder), []);
  });

  await test("refuses what it can't do", async (f) => {
    for (const cache of ["", "https://example.com/cache", "s3://key:secret@bucket/a", true as never]) {
      const { message } = assertThrows(() => client.with({ cache }), TypeError, "cache");
      assert(!message.includes("secret"), message);
    }
    assertThrows(() => delayed(step, { cache: f.folder }), TypeError, "can only be false");
    assertThrows(() => f.cached.python("math:sqrt")(4), TypeError, "not supported for a Python function");
    using future = client.with({ cache: `${f.log}/below-a-file`, pure: true }).submit(step, f.log, "a");
    const error = await assertRejects(() => future.result(), Error, "Cannot write the cache");
    assertEquals(Reflect.get(error, "code"), "CACHE");
  });
});
