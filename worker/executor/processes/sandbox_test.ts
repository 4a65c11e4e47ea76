import { assert, assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { PACKAGE } from "../../../runtime/modules/package_files.ts";
import { permissionsFrom } from "../../../protocol/messages/types/permissions.ts";
import { deserializeValue } from "../../../protocol/values/serialize.ts";
import { type AnyFunction, Harness, success } from "../../../tests/support/worker/executor_harness.ts";
import { LogWatch } from "../../../tests/support/logs.ts";
import { isAlive, untilEnded } from "../../../tests/support/processes.ts";

Deno.test("ProcessExecutor gives tasks their permissions and no others", async (t) => {
  const folder = await Deno.makeTempDir();
  await Deno.writeTextFile(`${folder}/key.pem`, "secret");
  await Deno.mkdir(`${folder}/data`);
  await Deno.writeTextFile(`${folder}/data/file`, "open");
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr;
  await using harness = await Harness.startProcesses({
    nthreads: 2,
    permissions: permissionsFrom({ read: [`${folder}/data`] }),
  });
  assertEquals(await harness.run((path: string) => Deno.readTextFile(path), [`${folder}/data/file`]), "open");
  const neighbour = harness.request(() => new Promise(() => {}), [], { key: "neighbour" });
  harness.executor.execute([neighbour]);

  /** Operations that a task must be denied, with their arguments. */
  const attempts: Readonly<Record<string, readonly [AnyFunction, ...unknown[]]>> = {
    "read the worker's key": [(path: string) => Deno.readTextFileSync(path), `${folder}/key.pem`],
    "read it as a module": [(path: string) => import(`file://${path}`), `${folder}/key.pem`],
    "read the memory of others": [() => Deno.readTextFileSync(`/proc/${Deno.ppid}/environ`)],
    "write": [(path: string) => Deno.writeTextFileSync(path, ""), `${folder}/data/file`],
    "dial out": [(port: number) => Deno.connect({ hostname: "127.0.0.1", port }), port],
    "fetch": [(port: number) => fetch(`http://127.0.0.1:${port}`), port],
    "import from other machines": [(port: number) => import(`http://127.0.0.1:${port}/x.js`), port],
    "import from package registries": [(url: string) => import(url), "jsr:@std/assert@1.0.0"],
    "import from hosts that Deno trusts": [(url: string) => import(url), "https://esm.sh/left-pad"],
    "import npm packages": [(name: string) => import(name), "npm:left-pad@1.3.0"],
    "see the environment": [() => Deno.env.toObject()],
    "run programs": [() => new Deno.Command("true").outputSync()],
    "load libraries": [() => Deno.dlopen("libc.so.6", {})],
    "end another task": [
      (pids: number[]) => Deno.kill(pids.find((pid) => pid !== Deno.pid) ?? 0, "SIGKILL"),
      harness.executor.pids,
    ],
    "end another task by Node's ways": [
      (pids: number[]) => process.kill(pids.find((pid) => pid !== Deno.pid) ?? 0, "SIGKILL"),
      harness.executor.pids,
    ],
    "end its worker": [(pid: number) => process.kill(pid, "SIGKILL"), Deno.pid],
  };
  for (const [name, [attempt, ...args]] of Object.entries(attempts)) {
    await t.step(`no task can ${name}`, async () => {
      const { exceptionText } = await harness.fail(attempt, args);
      assertMatch(
        exceptionText,
        /NotCapable|--task-permissions|--allow-|may not import from npm|--no-npm|--no-remote/,
      );
    });
  }
  assert(!harness.has("neighbour"));
  await Deno.remove(folder, { recursive: true });
});

Deno.test("ProcessExecutor runs a task with fewer permissions if it asks for that, and never with more", async () => {
  const folder = await Deno.makeTempDir();
  await Deno.writeTextFile(`${folder}/file`, "text");
  const read = (path: string) => Deno.readTextFileSync(path);
  await using harness = await Harness.startProcesses({ permissions: permissionsFrom({ read: [folder] }) });
  const run = async (permissions: string) => {
    const request = {
      ...harness.request(read, [`${folder}/file`]),
      permissions: permissionsFrom(permissions),
    };
    harness.executor.execute([request]);
    const outcome = await harness.outcome(request.key);
    return outcome.kind === "failure" ? outcome.exceptionText : outcome.kind;
  };
  assertEquals(await run(`read=${folder}/file`), "success");
  assertMatch(
    await run("none"),
    /NotCapable.*the task's client did not ask for: add read=.*file to its permissions/,
  );
  assertMatch(
    await run("read"),
    /TaskPermissionError.*with the permission \\"read\\": its worker allows read=/,
  );
  assertMatch(await run(`read=${folder},net=example.com`), /with the permission \\"net=example.com\\"/);
  assertEquals(await harness.run(read, [`${folder}/file`]), "text", "others have what they had");
  await Deno.remove(folder, { recursive: true });
});

Deno.test("ProcessExecutor keeps a few spare processes for tasks with alternating permissions", async () => {
  await using harness = await Harness.startProcesses({ permissions: { env: true } });
  async function pidWith(variable: string): Promise<number> {
    const pid = (name: string) => Deno.env.get(name) ?? Deno.pid;
    const request = { ...harness.request(pid, [variable]), permissions: { env: [variable] } };
    harness.executor.execute([request]);
    return deserializeValue(success(await harness.outcome(request.key)).result) as number;
  }
  const [a, b] = [await pidWith("UNSET_A"), await pidWith("UNSET_B")];
  assertEquals([await pidWith("UNSET_A"), await pidWith("UNSET_B")], [a, b]);

  Deno.kill(a, "SIGKILL");
  await untilEnded(a);
  const others = [b, await pidWith("UNSET_A"), await pidWith("UNSET_C")];
  await harness.executor.close();
  assertEquals(others.filter(isAlive), []);
});

Deno.test("ProcessExecutor leaves nothing to the next task if each has a process of its own", async () => {
  const leave = () => {
    const place = globalThis as unknown as { left?: number };
    return place.left = (place.left ?? 0) + 1;
  };
  for (
    const [tasksPerProcess, expected] of [[1, [1, 1, 1]], [2, [1, 2, 1]]] as const
  ) {
    await using harness = await Harness.startProcesses({ tasksPerProcess });
    const batch = [1, 2, 3].map((i) => harness.request(leave, [], { key: `task-${i}` }));
    harness.executor.execute(batch);
    const counts = [];
    for (const { key } of batch) {
      const outcome = await harness.outcome(key);
      assert(outcome.kind === "success");
      counts.push(outcome.result.frames[0]?.[0]);
    }
    assertEquals(counts, [...expected]);
  }
});

Deno.test("ProcessExecutor has no storage in which a task finds what others left", async () => {
  await using harness = await Harness.startProcesses({ tasksPerProcess: 1, permissions: {} });
  const visit = async () => {
    const kinds = ["localStorage", "sessionStorage", "caches"].map((name) =>
      typeof Reflect.get(globalThis, name)
    );
    const source = `
      const cache = await caches.open("sandbox");
      const found = await cache.match("http://a/b");
      await cache.put("http://a/b", new Response("left"));
      postMessage(found !== undefined);`;
    const thread = new Worker(`data:text/javascript,${encodeURIComponent(source)}`, { type: "module" });
    const isFound = await new Promise((resolve) => thread.onmessage = ({ data }) => resolve(data));
    thread.terminate();
    return [...kinds, isFound];
  };
  const nothing = ["undefined", "undefined", "undefined", false];
  assertEquals([await harness.run(visit), await harness.run(visit)], [nothing, nothing]);
});

Deno.test("ProcessExecutor never interprets a file name as a permission", async () => {
  await using harness = await Harness.startProcesses({ permissions: { read: true, write: true } });
  const mayWrite = () => Deno.permissions.querySync({ name: "write" }).state;
  const states = [];
  for (const permissions of [{ read: ["/data"], write: true }, { read: ["/data", "write"] }] as const) {
    const request = { ...harness.request(mayWrite, []), permissions };
    harness.executor.execute([request]);
    states.push(deserializeValue(success(await harness.outcome(request.key)).result));
  }
  assertEquals(states, ["granted", "prompt"]);
});

Deno.test("ProcessExecutor lets no task read files through a required ES module, as Deno's main thread could", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const box = `${folder}/box`;
  await Deno.mkdir(box);
  for (const place of [folder, box]) await Deno.writeTextFile(`${place}/key.pem`, "some text");
  await using harness = await Harness.startProcesses({
    permissions: permissionsFrom({ read: [box], write: [box] }),
  });
  const read = (box: string, url: string) => {
    const path = `${box}/${crypto.randomUUID()}.mjs`;
    Deno.writeTextFileSync(path, `export { default } from "${url}" with { type: "text" };`);
    return process.getBuiltinModule("node:module").createRequire(path)(path).default;
  };
  assertEquals(await harness.run(read, [box, "./key.pem"]), "some text");
  const ofPackage = new URL("README.md", PACKAGE).href; // the process could read it while it started
  for (const url of ["../key.pem", ofPackage]) {
    assertMatch((await harness.fail(read, [box, url])).exceptionText, /Requires read access/);
  }
  const { exceptionText } = await harness.fail((url: string) => Deno.statSync(new URL(url)).size, [
    ofPackage,
  ]);
  assertMatch(exceptionText, /Requires read access/);
});

Deno.test("ProcessExecutor leaves tasks their permission for a folder around this package, or in it", async () => {
  const read = (url: string) => Deno.statSync(new URL(url)).isFile;
  for (const folder of ["../../../..", "../../..", "."]) {
    const permissions = permissionsFrom({ read: [fileURLToPath(new URL(folder, import.meta.url))] });
    await using harness = await Harness.startProcesses({ permissions });
    assertEquals(await harness.run(read, [import.meta.url]), true);
  }
});

Deno.test("ProcessExecutor ends a process whose sandboxed task has ended its thread, and says why", async () => {
  await using harness = await Harness.startProcesses({ permissions: {}, heapBytes: 2 ** 25 });
  using _log = new LogWatch();
  const hog = () => {
    for (const kept = [{}];; kept.push({}));
  };
  const exitInModule = (url: string) => import(url).then(() => new Promise(() => {}));
  assertMatch((await harness.fail(() => Deno.exit(3), [])).exceptionText, /ended \(code 3\)/);
  assertMatch(
    (await harness.fail(exitInModule, ["data:text/javascript,Deno.exit(4)"])).exceptionText,
    /code 4/,
  );
  assertMatch((await harness.fail(hog, [])).exceptionText, /ran out of memory/);
  assertEquals(await harness.run(() => "after", []), "after");
});

const load = async (url: string) => (await import(url)).version;

Deno.test("ProcessExecutor lets no task without npm read files through Deno's npm cache", async () => {
  const path = new URL("README.md", PACKAGE).pathname;
  const url = `${new URL(".", import.meta.resolve("acorn"))}${"..%2f".repeat(30)}${path.slice(1)}`;
  const read = async (url: string) => (await import(url, { with: { type: "text" } })).default;
  for (const permissions of [{}, { import: ["jsr.io"], net: true as const }]) {
    await using harness = await Harness.startProcesses({ permissions });
    assertMatch((await harness.fail(read, [url])).exceptionText, /Requires read access/);
    const { exceptionText } = await harness.fail(load, ["npm:fast-check@4"]);
    assertMatch(exceptionText, /may not import from npm.*: bundle the package/);
  }
});

Deno.test("ProcessExecutor gives packages of npm to tasks that may have them, and warns if that voids a limit", async () => {
  using log = new LogWatch();
  const warnings = () => log.lines.filter((line) => line.includes("can read every file")).length;
  const npm = { import: ["registry.npmjs.org"] };
  await using free = await Harness.startProcesses({ permissions: { ...npm, read: true } });
  assertEquals([await free.run(load, ["npm:acorn@8.19.2"]), warnings()], ["8.19.2", 0]);
  // What tasks inherit from a worker that may read only some folders.
  await using limited = await Harness.startProcesses({ permissions: npm });
  assertEquals([await limited.run(load, ["npm:acorn@8.19.2"]), warnings()], ["8.19.2", 1]);
});

Deno.test("ProcessExecutor lets tasks without npm import a checkout by the name of the package", async () => {
  await using harness = await Harness.startProcesses({ permissions: { read: true } });
  const kindOfExport = async (name: string) => typeof (await import(name)).workerClient;
  assertEquals(await harness.run(kindOfExport, ["jsr:@dask/distributed"]), "function");
});
