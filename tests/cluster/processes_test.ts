import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { type Client, delayed, LocalCluster, type Submitter, workerClient } from "../../mod.ts";
import { waitForFile } from "../support/worker/executor_harness.ts";
import { untilEnded } from "../support/processes.ts";

Deno.test("LocalCluster runs tasks in processes, and cancelling a task frees its core", async () => {
  await using cluster = await LocalCluster.start({
    ...{ nWorkers: 1, threadsPerWorker: 2, executor: "processes", protocol: "inproc" },
    taskPermissions: { read: true, write: true },
  });
  await using client = await cluster.connectClient();
  const path = await Deno.makeTempFile();
  const endless = client.submit((file: string) => {
    Deno.writeTextFileSync(file, String(Deno.pid));
    return import(`data:text/javascript,for (;;);`); // nothing can stop this but the end of its process
  }, path);
  const pid = await waitForFile(path);
  assert(pid !== String(Deno.pid));
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
  await endless.cancel();
  await untilEnded(Number(pid));
  assertEquals(await client.gather(client.map((x) => x * 2, [1, 2, 3])), [2, 4, 6]);
  await Deno.remove(path);
});

Deno.test("Client.with restricts the permissions of tasks that run in processes", async () => {
  const path = await Deno.makeTempFile();
  await Deno.writeTextFile(path, "text");
  const read = (client: Client, permissions: string) =>
    client.with({ permissions, pure: false }).submit((file: string) => Deno.readTextFileSync(file), path)
      .result();
  {
    await using cluster = await LocalCluster.start({
      ...{ nWorkers: 1, executor: "processes", taskPermissions: `read=${path}`, protocol: "inproc" },
    });
    await using client = await cluster.connectClient();
    assertEquals(await read(client, `read=${path}`), "text");
    assertMatch((await assertRejects(() => read(client, "none"), Error)).message, /Requires read access/);
    assertMatch((await assertRejects(() => read(client, "read"), Error)).message, /its worker allows read=/);
  }
  await using cluster = await LocalCluster.start({ nWorkers: 1, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const { message } = await assertRejects(() => read(client, "none"), Error);
  assertMatch(message, /this worker runs tasks in threads.* --executor processes/);
  await Deno.remove(path);
});

Deno.test("Tasks that are submitted together each keep their own permissions", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, executor: "processes", protocol: "inproc" });
  await using client = await cluster.connectClient();
  const mayRead = (_: number) => Deno.permissions.querySync({ name: "read" }).state === "granted";
  const futures = [client, client.with({ permissions: "none" }), client].map((by, i) =>
    by.submit(mayRead, i)
  );
  assertEquals(await client.gather(futures), [true, false, true]);
});

Deno.test({
  name:
    "A task in a process keeps running after SIGTERM, which supervisors send to all processes of a worker",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using cluster = await LocalCluster.start({
      nWorkers: 1,
      executor: "processes",
      protocol: "inproc",
    });
    await using client = await cluster.connectClient();
    const pid = () => client.with({ pure: false }).submit(() => Deno.pid).result();
    const before = await pid();
    Deno.kill(before, "SIGTERM");
    assertEquals(await pid(), before);
  },
});

const WAITING = {
  "has reached tasksPerProcess": { tasksPerProcess: 1, inner: {} },
  "has other permissions than they need": { tasksPerProcess: undefined, inner: { permissions: "none" } },
};

for (const [why, { tasksPerProcess, inner }] of Object.entries(WAITING)) {
  Deno.test(`Tasks can wait for their subtasks, although the only process ${why}`, async () => {
    await using cluster = await LocalCluster.start({
      ...{ nWorkers: 1, threadsPerWorker: 1, executor: "processes", processes: false },
      ...tasksPerProcess !== undefined && { tasksPerProcess },
    });
    await using client = await cluster.connectClient();
    const parents = client.map(
      async (x: number, options: object) => {
        await using own = await workerClient();
        const child = await own.with(options).submit((y: number) => ({ y, pid: Deno.pid }), x).result();
        return { ...child, parent: Deno.pid };
      },
      [1, 2, 3],
      [inner, inner, inner],
    );
    const results = await client.gather(parents);
    assertEquals(results.map(({ y, pid, parent }) => [y, pid === parent]), [
      [1, false],
      [2, false],
      [3, false],
    ]);
    // One process is left, whichever that is.
    const last = await client.submit(() => Deno.pid).result();
    for (const { parent } of results) if (parent !== last) await untilEnded(parent);
  });
}

Deno.test("Permissions given to Client.with are part of the task key, and are never silently dropped", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const permissions = { read: ["/data"] };
  const careful = client.with({ permissions });
  const keyBy = (submitter: Submitter) => submitter.with({ pure: true }).submit((x: number) => x, 1).key;
  const key = keyBy(careful);
  assertEquals(keyBy(client.with({ permissions: "read=/data" })), key);
  assertEquals(new Set([key, keyBy(client), keyBy(client.with({ permissions: "none" }))]).size, 3);
  permissions.read.push("/etc");
  assertEquals(keyBy(careful.with({ priority: 1 })), key, "a later change does not count");
  assertEquals(keyBy(careful.with({ permissions: undefined as never })), key, "nor does undefined");
  assertThrows(() => careful.python("os:getcwd")(), TypeError, '"permissions" is not supported');
  await client.close({ cancel: true });
});

Deno.test("LocalCluster.start rejects task permissions if tasks run in threads", async () => {
  const error = await assertRejects(
    () => LocalCluster.start({ nWorkers: 1, protocol: "inproc", taskPermissions: "none" }),
    TypeError,
  );
  assertMatch(error.message, /add --executor processes, or the option executor: "processes"/);
});

Deno.test("Client.actor keeps its state in a process, with its permissions", async () => {
  await using cluster = await LocalCluster.start({
    ...{ nWorkers: 1, executor: "processes", taskPermissions: "read", protocol: "inproc" },
    tasksPerProcess: 1, // counts for tasks alone
  });
  await using client = await cluster.connectClient();
  await using counter = await client.with({ permissions: "none" }).actor(() => {
    let count = 0;
    return {
      add: (by: number) => count += by,
      read: () => Deno.readTextFileSync("/etc/hostname"),
    };
  });
  assertEquals([await counter.add(2), await counter.add(3)], [2, 5]);
  assertMatch((await assertRejects(() => counter.read(), Error)).message, /Requires read access/);
  assertEquals(await counter.add(1), 6);
});

Deno.test("Steps of a fused graph keep their own permissions", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, executor: "processes", protocol: "inproc" });
  await using client = await cluster.connectClient();
  const ask = (
    before: boolean[],
  ) => [...before, Deno.permissions.querySync({ name: "read" }).state === "granted"];
  const [usual, confined] = [delayed(ask), delayed(ask, { permissions: "none" })];
  const answers = client.compute(confined(confined(usual(usual([])))), { fuse: true });
  assertEquals(await answers.result(), [true, true, false, false]);
});
