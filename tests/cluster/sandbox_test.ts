/** Which sandboxes are refused, and what the subtasks of a sandboxed task may do. */

import { assertEquals, assertMatch, assertNotEquals, assertRejects, assertStringIncludes } from "@std/assert";
import process from "node:process";
import { ConfigError, LocalCluster, TaskPermissionError, workerClient } from "../../mod.ts";
import { PERMISSION_NAMES } from "../../protocol/messages/types/permissions.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { Folder } from "../support/files/files.ts";
import { startRole } from "../support/processes.ts";

const ONE_PROCESS = { nWorkers: 1, threadsPerWorker: 1, executor: "processes", processes: false } as const;
const EVERYTHING = PERMISSION_NAMES.join(",");

/** Sandboxes that can't hold, with the advice that their error gives. */
const OPEN_SANDBOXES = {
  "read=/data,import": 'Give "import" a list of hosts without registry.npmjs.org',
  "import=jsr.io,registry.npmjs.org:443": 'or grant "read" without a list',
  "read,run=ls": 'Remove "run"',
  [EVERYTHING.replace("write", "write=/tmp").replace("ffi,", "")]: 'limits on ffi, write. Remove "run"',
  "ffi": `Remove "ffi", or grant everything: "${EVERYTHING}"`,
};

Deno.test("A worker does not start with a sandbox that can't hold, and says what to write", async () => {
  for (const [taskPermissions, advice] of Object.entries(OPEN_SANDBOXES)) {
    await assertRejects(() => LocalCluster.start({ ...ONE_PROCESS, taskPermissions }), TypeError, advice);
  }
  const config = { "distributed.worker.task-permissions": "read,run" };
  await assertRejects(() => LocalCluster.start({ ...ONE_PROCESS, config }), ConfigError, "can't hold");

  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const flags = ["--executor=processes", "--task-permissions=read=/data,import"];
  await using worker = startRole("worker.ts", [cluster.scheduler.address, ...flags], ["--allow-run"]);
  assertEquals((await worker.ended).code, 2);
  assertMatch(worker.stderr, /Cannot use --task-permissions: the sandbox "import,read=\/data" can't hold/);
});

Deno.test("A task fails alone if its permissions can't hold, and runs with those that can", async () => {
  await using cluster = await LocalCluster.start(ONE_PROCESS);
  await using client = await cluster.connectClient();
  const run = (permissions: string) => client.with({ permissions }).submit(() => "ran").result();
  for (const [permissions, advice] of Object.entries(OPEN_SANDBOXES)) {
    await assertRejects(() => run(permissions), TaskPermissionError, advice);
  }
  for (const permissions of ["read,import", "read=/data,import=jsr.io", EVERYTHING]) {
    assertEquals(await run(permissions), "ran");
  }
});

Deno.test("A sandbox that limits reading is refused on Windows", async () => {
  await using cluster = await LocalCluster.start(ONE_PROCESS);
  await using client = await cluster.connectClient();
  const run = (permissions: string) => client.with({ permissions }).submit(() => "ran").result();
  assertEquals(await run("read"), "ran");

  using stack = new DisposableStack();
  const platform = Object.getOwnPropertyDescriptor(process, "platform") ?? {};
  stack.defer(() => Object.defineProperty(process, "platform", platform));
  Object.defineProperty(process, "platform", { value: "win32", configurable: true });
  for (const permissions of ["none", "read=/data"]) {
    await assertRejects(() => run(permissions), TaskPermissionError, "can't hold on Windows");
    const started = () => LocalCluster.start({ ...ONE_PROCESS, taskPermissions: permissions });
    await assertRejects(started, TypeError, "can't hold on Windows");
  }
  assertEquals(await run("read"), "ran");
});

/** Returns the unrestricted permissions of a task, its subtask, and so on, `depth` levels down. */
async function grantsOfLine(depth: number, options: object = {}): Promise<string[]> {
  const own = (["env", "net", "read", "run", "write"] as const)
    .filter((name) => Deno.permissions.querySync({ name }).state === "granted").join();
  if (depth === 0) return [own];
  await using client = await workerClient();
  return [own, ...await client.with(options).submit(grantsOfLine, depth - 1).result()];
}

Deno.test("Permissions that tasks inherit from their worker are never refused, nor passed on", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const { client, scheduler } = cluster;
  const flags = ["--name=processes", "--nthreads=1", "--no-nanny", "--executor=processes"];
  await using worker = startRole("worker.ts", [scheduler.address, ...flags], ["--allow-run"]);
  await worker.line(/Registered to:/);
  assertEquals(await client.submit(grantsOfLine, 1).result(), ["net,read,run", "net,read,run"]);
  await cluster.addWorker({ nthreads: 1, name: "threads" });
  const parent = client.with({ workers: ["processes"] }).submit(grantsOfLine, 1, { workers: ["threads"] });
  assertEquals(await parent.result(), ["net,read,run", "env,net,read,run,write"]);
});

Deno.test("Subtasks inherit the permissions of their parent", async (t) => {
  await using cluster = await LocalCluster.start({ ...ONE_PROCESS, taskPermissions: "env,net,read,write" });
  await using client = await cluster.connectClient();
  const parent = client.with({ permissions: "env,net,read" });

  await t.step("in every generation", async () => {
    assertEquals(await parent.submit(grantsOfLine, 2).result(), Array(3).fill("env,net,read"));
  });

  await t.step("unless they name fewer", async () => {
    const grants = await parent.submit(grantsOfLine, 2, { permissions: "net,read" }).result();
    assertEquals(grants, ["env,net,read", "net,read", "net,read"]);
  });

  await t.step("so a pure subtask shares no result with a task that has more", async () => {
    const pureSubtask = async () => {
      await using own = await workerClient();
      const future = own.with({ pure: true }).submit(() =>
        Deno.permissions.querySync({ name: "write" }).state
      );
      await own.dataset(crypto.randomUUID()).publish(future); // keeps the result after this task
      return { key: future.key, state: await future.result() };
    };
    const wide = await client.submit(pureSubtask).result();
    const narrow = await parent.submit(pureSubtask).result();
    assertEquals([wide.state, narrow.state], ["granted", "prompt"]);
    assertNotEquals(narrow.key, wide.key);
  });

  await t.step("and a call that would leave the sandbox fails alone", async () => {
    const [wider, python, run, after] = await parent.submit(async () => {
      await using own = await workerClient();
      const fn = () => "ran";
      const calls = [
        () => own.with({ permissions: "write" }).submit(fn).result(),
        () => own.python("os:getcwd")().result(),
        () => own.run(fn),
        () => own.submit(fn).result(),
      ];
      const outcomes: string[] = [];
      for (const call of calls) outcomes.push(await Promise.try<unknown, []>(call).then(String, String));
      return outcomes as [string, string, string, string];
    }).result();
    assertMatch(wider, /^TypeError: .*permission "write", because its parent has only "env,net,read"/);
    assertMatch(python, /^TypeError: .*sandboxed task can't submit Python functions/);
    assertStringIncludes(run, "can't use Client.run or plugins");
    assertEquals(after, "ran");
  });

  await t.step("even if the parent's client does not know its sandbox", async () => {
    const [inherited, wider, python, run] = await parent.submit(async () => {
      delete Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace")).sandbox;
      await using own = await workerClient();
      return [
        await own.submit(() => Deno.permissions.querySync({ name: "write" }).state).result(),
        await own.with({ permissions: "write" }).submit(() => "ran").result().catch(String),
        await own.python("os:getcwd")().result().then(String, String),
        await own.run(() => "ran").then(String, String),
      ] as const;
    }).result();
    assertEquals(inherited, "prompt");
    assertStringIncludes(wider, `a subtask can't have the permission "write"`);
    assertMatch(python, /^CancelledError: .*can't submit Python functions/);
    assertMatch(run, /The scheduler refuses "\w+": a sandboxed task can't use Client.run/);
  });
});

Deno.test("Subtasks also inherit through a client that their parent connects by itself", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  await cluster.addWorker({ nthreads: 2, executor: "processes" });
  const parent = cluster.client.with({ permissions: "net,read" }).submit(
    async (url: string, to: string) => {
      await using own = await (await import(url)).Client.connect(to);
      return await own.submit(() => Deno.permissions.querySync({ name: "write" }).state).result();
    },
    import.meta.resolve("../../mod.ts"),
    cluster.scheduler.address,
  );
  assertEquals(await parent.result(), "prompt");
});

Deno.test("A subtask on another worker gets what both its parent and that worker allow", async () => {
  using folder = new Folder();
  await using cluster = await startCluster({ nWorkers: 0 });
  const processes = { nthreads: 1, executor: "processes" } as const;
  await cluster.addWorker({ ...processes, name: "home", taskPermissions: "net,read,write" });
  await cluster.addWorker({ ...processes, name: "other", taskPermissions: `env,read,write=${folder.path}` });
  await cluster.addWorker({ nthreads: 1, name: "threads" });
  const from = cluster.client.with({ workers: ["home"] });
  const grants = await from.submit(grantsOfLine, 1, { workers: ["other"] }).result();
  assertEquals(grants, ["net,read,write", "read"]);
  await from.submit(async (path: string) => {
    await using own = await workerClient();
    await own.with({ workers: ["other"] }).submit((file: string) => Deno.writeTextFile(file, "text"), path)
      .result();
  }, `${folder.path}/a.txt`).result();
  assertEquals(await Deno.readTextFile(`${folder.path}/a.txt`), "text");
  const onThreads = from.submit(grantsOfLine, 1, { workers: ["threads"] });
  await assertRejects(() => onThreads.result(), Error, "Start workers with --executor processes");
});
