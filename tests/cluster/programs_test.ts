/** What a program's tasks leave in a thread or process, and which other programs can see it. */

import { assert, assertEquals, assertNotEquals } from "@std/assert";
import process from "node:process";
import { pathToFileURL } from "node:url";
import {
  Client,
  Config,
  fireAndForget,
  LocalCluster,
  remoteModule,
  workerClient,
  type WorkerOptions,
} from "../../mod.ts";
import { from } from "../../bag.ts";
import { startCluster, type TestCluster } from "../support/clusters/cluster.ts";
import { JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { Folder } from "../support/files/files.ts";
import { pollUntil } from "../support/poll.ts";
import { mock, realm, seen, UNTOUCHED } from "../support/worker/program_state.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";

async function oneThread(options: WorkerOptions): Promise<TestCluster> {
  const cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  await cluster.addWorker({ nthreads: 1, ...options });
  return cluster;
}

/** Mocks with `name` if there is one, waits for the event `go`, and returns what it sees then. */
async function seenLater(name: string | undefined, isBefore: boolean): Promise<(string | undefined)[]> {
  const replace = () => {
    globalThis.fetch = () => Promise.resolve(new Response(name));
    Deno.env.set("PROGRAMS_TEST", name as string);
  };
  await using client = await workerClient();
  if (isBefore) replace();
  await client.event(`waiting-${name}`).set();
  await client.event("go").wait();
  if (!isBefore) replace();
  return [await (await fetch("data:,real")).text(), Deno.env.get("PROGRAMS_TEST")];
}

/** Names the thread and process, and leaves nothing in them. */
async function where(): Promise<string> {
  return `${Deno.pid} ${(await import("node:worker_threads")).threadId}`;
}

/** Returns a variable as each kind of child process sees it. */
async function seenByChildren(name: string): Promise<string[]> {
  const { execFile, execFileSync } = await import("node:child_process");
  const args = ["eval", `console.log(Deno.env.get("${name}") ?? "unset")`];
  const text = ({ stdout }: Deno.CommandOutput) => new TextDecoder().decode(stdout);
  return [
    text(await new Deno.Command(Deno.execPath(), { args }).output()),
    text(Deno.spawnAndWaitSync(Deno.execPath(), args)),
    await new Promise<string>((resolve) => execFile(Deno.execPath(), args, (_, out) => resolve(out))),
    String(execFileSync(Deno.execPath(), args)),
  ].map((output) => output.trim());
}

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`A later program gets no old module, global or variable, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using folder = new Folder();
    const load = async (path: string) => (await import(`file://${path}`)).default as number;
    for (const version of [1, 2, 3]) {
      await using client = await cluster.connect();
      assertEquals(await client.submit(seen).result(), UNTOUCHED);
      const path = folder.file("edited.js", `export default ${version};`);
      assertEquals(await client.submit(load, path).result(), version);
      await client.submit(mock, "ann").result();
    }
    assertEquals(Deno.env.get("PROGRAMS_TEST"), undefined);
  });

  Deno.test(`Programs that overlap each have their own globals and variables, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const [ann, bob, eve] = [cluster.client, await cluster.connect(), await cluster.connect()];
    const first = await ann.submit(realm).result();
    for (const name of ["ann", "ann again"]) {
      await ann.submit(mock, name).result();
      assertEquals(await eve.submit(seen).result(), UNTOUCHED);
      await bob.submit(mock, "bob").result();
      assertEquals(await ann.submit(seen).result(), UNTOUCHED.map(() => name));
      assertEquals(await bob.submit(seen).result(), UNTOUCHED.map(() => "bob"));
    }
    await bob.close();
    assertEquals(await eve.submit(seen).result(), UNTOUCHED);
    assertEquals(await ann.submit(realm).result(), first);
  });

  Deno.test(`Programs that overlap each have their own modules, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using folder = new Folder();
    folder.file("account.js", "let token; export const open = (given) => token ??= given;");
    folder.file("account.cjs", "let token; exports.open = (given) => token ??= given;");
    const source = `import { open } from "./account.js"; import other from "./account.cjs";
      export const tokens = (given) => [open(given), other.open(given)];`;
    const url = pathToFileURL(folder.file("main.js", source)).href;
    const [ann, bob] = [cluster.client, await cluster.connect()];
    const { tokens } = remoteModule<{ tokens(given: string): string[] }>(url);
    assertEquals(await ann.submit(tokens, "ann").result(), ["ann", "ann"]);
    assertEquals(await bob.submit(tokens, "bob").result(), ["bob", "bob"]);
    assertEquals(await ann.submit(tokens, "again").result(), ["ann", "ann"]);
  });

  Deno.test(`Each program that imports a module gets what the import changes, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using folder = new Folder();
    const module = (name: string, source: string) => pathToFileURL(folder.file(name, source)).href;
    module("plain.js", "export const plain = 1;");
    module("env.cjs", 'process.env.IMPORT_CJS = "cjs";');
    module("outer.cjs", 'require("./env.cjs");');
    module(
      "setup.ts",
      `import "./outer.cjs";
      process.env.IMPORT_DEFAULT ??= "default";
      await (async function later() { await null; Deno.env.set("IMPORT_LATE", "late"); })();
      globalThis.fetch = async () => new Response("polyfill");`,
    );
    const look = `export const look = async () => [
      ...["CJS", "DEFAULT", "LATE", "TASK"].map((name) => process.env["IMPORT_" + name]),
      await (await fetch("data:,real")).text(),
    ];
    export const write = async () => { await null; process.env.IMPORT_TASK = "task"; };`;
    const load = (name: string, imports: string) =>
      remoteModule<Record<"look" | "write", () => Promise<unknown>>>(
        module(name, `import "./plain.js"; ${imports} ${look}`),
      );
    const first = load("first.js", 'import "./setup.ts";');
    const second = load("second.js", 'import "./setup.ts"; if (!process.env.IMPORT_LATE) throw "too late";');
    const [unrelated, required] = [load("unrelated.js", ""), load("required.js", 'import "./env.cjs";')];
    const [all, none] = [["cjs", "default", "late", undefined, "polyfill"], [...Array(4), "real"]];
    const seenBy = async (fn: () => Promise<unknown>) => await (await cluster.connect()).submit(fn).result();

    await cluster.client.submit(first.write).result();
    assertEquals(await cluster.client.submit(first.look).result(), all.with(3, "task"));
    assertEquals(await seenBy(first.look), all);
    assertEquals(await seenBy(second.look), all);
    assertEquals(await seenBy(unrelated.look), none);
    assertEquals(await seenBy(required.look), none.with(0, "cjs"));

    const own = await cluster.connect();
    await own.submit(() => Deno.env.set("IMPORT_DEFAULT", "own")).result();
    assertEquals(await own.submit(first.look).result(), all.with(1, "own"));
  });

  Deno.test(`A function's own import gives each program what it changes, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using folder = new Folder();
    const url = (name: string, source: string) => pathToFileURL(folder.file(name, source)).href;
    const setup = url("setup.js", 'process.env.IMPORTED = "yes"; Deno.inspect = () => "yes";');
    const load = async (url: string) => {
      await import(url);
      return [Deno.env.get("IMPORTED"), Deno.inspect(1)];
    };
    assertEquals(await cluster.client.submit(load, setup).result(), ["yes", "yes"]);
    assertEquals(await (await cluster.connect()).submit(load, url("other.js", "")).result(), [
      undefined,
      "1",
    ]);
    assertEquals(await (await cluster.connect()).submit(load, setup).result(), ["yes", "yes"]);
  });

  Deno.test(`Each program that uses a module gets the globals that it redefines, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using folder = new Folder();
    const source = `Object.defineProperty(globalThis, "atob", { value: () => "polyfill" });
      export const decode = () => atob("YQ==");`;
    const { decode } = remoteModule<{ decode(): string }>(pathToFileURL(folder.file("a.js", source)).href);
    assertEquals(await cluster.client.submit(decode).result(), "polyfill");
    assertEquals(await (await cluster.connect()).submit(decode).result(), "polyfill");
    assertEquals(await (await cluster.connect()).submit(seen).result(), UNTOUCHED);
  });

  Deno.test(`Programs that overlap each have their own packages and added globals, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const [ann, bob] = [cluster.client, await cluster.connect()];
    const leavers = {
      package: async (name: string) => {
        const fc = await import(["npm:fast-check", "5.0.1"].join("@"));
        if (fc.readConfigureGlobal().examples === undefined) fc.configureGlobal({ examples: [name] });
        return fc.readConfigureGlobal().examples?.[0];
      },
      global: (name: string) => (globalThis as { db?: string }).db ??= name,
      symbol: (name: string) => (globalThis as Record<symbol, string>)[Symbol.for("db")] ??= name,
      builtIn: (name: string) => (Math as { db?: string }).db ??= name,
      ownProperty: function remember(name: string): string {
        return remember.prototype.db ??= name;
      },
    };
    for (const leave of Object.values(leavers)) {
      await using first = await cluster.connect();
      await using second = await cluster.connect();
      const turns = [[first, "ann"], [second, "bob"], [first, "later"], [second, "later"]] as const;
      const got = [];
      for (const [client, name] of turns) got.push(await client.submit(leave, name).result());
      assertEquals(got, ["ann", "bob", "ann", "bob"], String(leave));
    }
    const both = [ann, bob].map((client, i) => client.map(leavers.global, Array(200).fill(`${i}`)));
    const results = await Promise.all([ann.gather(both[0] ?? []), bob.gather(both[1] ?? [])]);
    assertEquals(results.map((all) => [...new Set(all)]), [["0"], ["1"]]);
  });

  Deno.test(`Tasks that are only source take turns, unless one leaves a timer, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const [ann, bob] = [cluster.client, await cluster.connect()];
    const first = await ann.submit(where).result();
    await ann.submit(async () => await (await fetch("data:,a")).text() + process.pid + new Date()).result();
    await from(ann, [1, 2]).map((n) => n * 2).toArray();
    assertEquals(await bob.submit(where).result(), first);
    assertEquals(await ann.submit(where).result(), first);
    await ann.submit(() => void setInterval(() => {}, 1000)).result();
    assertNotEquals(await bob.submit(where).result(), first);
    assertEquals(await ann.submit(where).result(), first);
  });

  Deno.test(`A shared thread outlives a program, unless that has left state, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const first = await cluster.client.submit(where).result();
    for (let i = 0; i < 2; i++) {
      await using brief = await cluster.connect();
      assertEquals(await brief.submit(where).result(), first);
    }
    const ann = await cluster.connect();
    await ann.submit(async (port: number) => {
      Reflect.set(globalThis, "kept", await Deno.connect({ hostname: "127.0.0.1", port }));
    }, listener.addr.port).result();
    using conn = await listener.accept();
    await ann.close();
    assertEquals(await conn.read(new Uint8Array(1)), null);
  });

  Deno.test(`A Bag's function counts as its program's, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const remember = (name: string) => (globalThis as { db?: string }).db ??= name;
    assertEquals(await from(cluster.client, ["ann"]).map(remember).toArray(), ["ann"]);
    assertEquals(await from(await cluster.connect(), ["bob"]).map(remember).toArray(), ["bob"]);
  });

  Deno.test(`Tasks of two programs overlap only in different ${executor}, within the slots`, async () => {
    await using cluster = await oneThread({ executor, tasksPerThread: 2 });
    const held: (() => void)[] = [];
    let [most, count] = [0, 0];
    // Answers when both slots are taken, so that the tasks must overlap.
    await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async () => {
      const { promise, resolve } = Promise.withResolvers<void>();
      most = Math.max(most, held.push(resolve));
      if (++count === 6) held.splice(0).forEach((release) => release());
      else if (held.length === 2) held.shift()?.();
      return await promise.then(() => new Response());
    });
    const call = async (url: string) => (await (await fetch(url)).text(), await where());
    const url = `http://127.0.0.1:${server.addr.port}`;
    const [ann, bob] = [cluster.client, await cluster.connect()];
    const first = ann.submit(call, url);
    await pollUntil(() => held.length === 1);
    const bobs = bob.gather(bob.map(call, [url, url, url]));
    const anns = await ann.gather([first, ...ann.map(call, [url, url])]);
    assertEquals([most, count], [2, 6]);
    assert(!(await bobs).includes(anns[0] as string), "a task ran beside that of another program");
  });

  Deno.test(`A waiting task keeps its globals while another program's run, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const [ann, bob, eve] = [cluster.client, await cluster.connect(), await cluster.connect()];
    const early = ann.submit(seenLater, "ann", true);
    await eve.event("waiting-ann").wait();
    const late = bob.submit(seenLater, "bob", false);
    await eve.event("waiting-bob").wait();
    assertEquals(await eve.submit(seen).result(), UNTOUCHED);
    await eve.event("go").set();
    assertEquals([await early.result(), await late.result()], [["ann", "ann"], ["bob", "bob"]]);
    assertEquals(await eve.submit(seen).result(), UNTOUCHED);
  });

  Deno.test(`Child processes get the variables of their task's program, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using folder = new Folder();
    const [ann, bob] = [cluster.client, await cluster.connect()];
    const load = async (path: string) => (await import("node:process")).default.loadEnvFile(path);
    await ann.submit(load, folder.file(".env", "PROGRAMS_FILE=ann")).result();
    assertEquals(await bob.submit(seenByChildren, "PROGRAMS_FILE").result(), Array(4).fill("unset"));
    assertEquals(await ann.submit(seenByChildren, "PROGRAMS_FILE").result(), Array(4).fill("ann"));

    await ann.submit(() => Deno.env.delete("HOME")).result();
    assertEquals((await ann.submit(seenByChildren, "HOME").result()).slice(0, 3), Array(3).fill("unset"));
    assertEquals(await bob.submit(() => Deno.env.toObject()["HOME"]).result(), Deno.env.get("HOME"));
  });

  Deno.test(`A task's client belongs to the task's program, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const { client } = cluster;
    await client.submit(mock, "ann").result();
    const nested = async () => {
      await using inner = await workerClient();
      return await inner.submit(() => Deno.env.get("PROGRAMS_TEST")).result();
    };
    assertEquals(await client.submit(nested).result(), "ann");
  });

  Deno.test(`The remaining tasks of programs that have left share a realm, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const report = async (_: unknown) => {
      await using client = await workerClient();
      await client.event("go").wait();
      const name = await client.submit(() => (globalThis as { realm?: string }).realm ??= crypto.randomUUID())
        .result();
      await (await client.queue<string>("realms")).put(name);
    };
    const queue = await cluster.client.queue<string>("realms");
    for (let i = 0; i < 2; i++) {
      await using client = await cluster.connect();
      let last = client.submit(report, 0);
      for (let step = 1; step < 6; step++) last = client.submit(report, last);
      fireAndForget(last);
    }
    await cluster.client.event("go").set();
    const realms = new Set<string>();
    for (let i = 0; i < 12; i++) realms.add(await queue.get());
    assert(realms.size <= 2, `12 subtasks ran in ${realms.size} realms`);
    assert(!realms.has(await cluster.client.submit(realm).result()), "a later program got their realm");
  });

  Deno.test(`Programs that have left keep their threads while they take turns, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const report = async (name: string, step: number) => {
      await using client = await workerClient();
      await client.event(`${name}-${step}`).wait();
      await (await client.queue("realms")).put(
        (globalThis as { realm?: string }).realm ??= crypto.randomUUID(),
      );
      return step + 1;
    };
    const queue = await cluster.client.queue("realms");
    for (const name of ["ann", "bob"]) {
      await using client = await cluster.connect();
      let last = client.submit(report, name, 0);
      for (let step = 1; step < 5; step++) last = client.submit(report, name, last);
      fireAndForget(last);
    }
    const realms = new Set();
    for (let i = 0; i < 10; i++) {
      await cluster.client.event(`${i % 2 === 0 ? "ann" : "bob"}-${i >> 1}`).set();
      realms.add(await queue.get());
    }
    assert(realms.size <= 4, `10 tasks ran in ${realms.size} realms`);
  });

  Deno.test(`A task runs on once, while its program leaves and another comes, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using folder = new Folder();
    const log = folder.file("log", "");
    const ann = await cluster.connect();
    const first = await ann.submit(realm).result();
    fireAndForget(ann.submit(async (log: string) => {
      await Deno.writeTextFile(log, "begun ", { append: true });
      while (!(await Deno.readTextFile(log)).includes("go")) await new Promise((go) => setTimeout(go, 5));
      await Deno.writeTextFile(log, "ended", { append: true });
    }, log));
    await pollUntil(() => Deno.readTextFileSync(log) !== "");
    await ann.close();
    const later = cluster.client.submit(realm);
    Deno.writeTextFileSync(log, "go ", { append: true });
    assertNotEquals(await later.result(), first);
    assertEquals(Deno.readTextFileSync(log), "begun go ended");
  });

  Deno.test(`What a program left running ends without a further task, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    await cluster.client.submit(async (port: number) => {
      Reflect.set(globalThis, "kept", await Deno.connect({ hostname: "127.0.0.1", port }));
    }, listener.addr.port).result();
    using conn = await listener.accept();
    await cluster.client.close();
    assertEquals(await conn.read(new Uint8Array(1)), null);
  });

  Deno.test(`Client.run gives a later program nothing of an earlier one, in ${executor}`, async () => {
    await using cluster = await oneThread({ executor });
    const ann = await cluster.connect();
    await ann.run(mock, "ann");
    const first = await ann.run(realm);
    assertEquals(await ann.run(realm), first);
    await ann.close();
    assertEquals(Object.values(await cluster.client.run(seen)), [UNTOUCHED]);
    assertNotEquals(await cluster.client.run(realm), first);
  });
}

Deno.test("Only actors of one program share a thread", async () => {
  await using cluster = await oneThread({
    config: new Config().with({ "distributed.worker.actor-threads": 0 }),
  });
  const make = (name?: string) => {
    if (name !== undefined) globalThis.fetch = () => Promise.resolve(new Response(name));
    return {
      fetched: async () => await (await fetch("data:,real")).text(),
      realm: () => (globalThis as { realm?: string }).realm ??= crypto.randomUUID(),
    };
  };
  const [ann, bob] = [await cluster.connect(), await cluster.connect()];
  const [anns, bobs] = [await ann.actor(make, "ann"), await bob.actor(make)];
  assertEquals([await bobs.fetched(), await anns.fetched()], ["real", "ann"]);
  const first = await anns.realm();
  assertNotEquals(await bobs.realm(), first);
  assertEquals(await (await ann.actor(make)).realm(), first);
  await Promise.all([ann.close(), bob.close()]);
  assertNotEquals(await (await cluster.client.actor(make)).realm(), first);
});

Deno.test("A program keeps its thread when it reconnects", async () => {
  await using cluster = await oneThread({});
  await using proxy = new TcpProxy(cluster.scheduler.address);
  await using client = await Client.connect(proxy.address);
  const first = await client.submit(realm).result();
  proxy.cut();
  assertEquals(await client.submit(realm).result(), first);
});

Deno.test("A program keeps its thread across a restart with a journal, and loses it when it leaves", async () => {
  await using cluster = await JournaledCluster.start("in-process");
  await cluster.addWorker("w");
  const ann = await cluster.connect();
  const first = await ann.submit(realm).result();
  await cluster.stopScheduler();
  await cluster.startScheduler();
  assertEquals(await ann.submit(realm).result(), first);
  await ann.close();
  assertNotEquals(await (await cluster.connect()).submit(realm).result(), first);
});

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`Memory that one program's tasks leave in ${executor} is freed before it gets them killed`, async () => {
    const options = { nWorkers: 1, threadsPerWorker: 1, processes: true, memoryLimit: "700MiB", executor };
    await using cluster = await LocalCluster.start(options);
    await using client = await cluster.connectClient();
    const worker = async () => Object.values((await client.schedulerInfo()).workers)[0];
    const first = await worker();
    const keep = () => {
      const kept = (globalThis as { kept?: Uint8Array[] }).kept ??= [];
      return kept.push(new Uint8Array(Math.max(560 * 2 ** 20 - Deno.memoryUsage().rss, 0)).fill(1));
    };
    for (let round = 0; round < 2; round++) {
      // Until the worker has seen tasks end with little memory, so that replacing the thread again is of use.
      const before = await client.submit(realm).result();
      for (let beats = 0, last = (await worker())?.metrics.time; beats < 2;) {
        await client.submit(realm).result();
        const seen = (await worker())?.metrics.time;
        if (seen !== last) beats++;
        last = seen;
      }
      await client.submit(keep).result();
      while (await client.submit(realm).result() === before);
    }
    assertEquals((await worker())?.id, first?.id);
  });
}

Deno.test("The idle thread of one program ends when memory is short, while another program runs", async () => {
  const options = { nWorkers: 1, threadsPerWorker: 1, processes: true, memoryLimit: "900MiB" };
  await using cluster = await LocalCluster.start(options);
  await using ann = await cluster.connectClient();
  await using bob = await cluster.connectClient();
  const keepUpTo = (mib: number) => {
    const kept = (globalThis as { kept?: Uint8Array[] }).kept ??= [];
    kept.push(new Uint8Array(Math.max(mib * 2 ** 20 - Deno.memoryUsage().rss, 0)).fill(1));
  };
  const first = await ann.submit(realm).result();
  await ann.submit(keepUpTo, 500).result();
  await bob.submit(realm).result();
  assertEquals(await ann.submit(realm).result(), first);
  await bob.submit(keepUpTo, 700).result();
  while (await bob.submit(() => Deno.memoryUsage().rss).result() > 600 * 2 ** 20);
  assertNotEquals(await ann.submit(realm).result(), first);
});
