/** Flags for supervisors and networks, as a user gives them. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { startRole, type TestProcess } from "../support/processes.ts";

/** Waits for its end; returns its exit code and what it said last on stderr. */
async function ending(process: TestProcess): Promise<[code: number, last: string]> {
  const { code } = await process.ended;
  return [code, process.stderr.trimEnd().split("\n").at(-1) ?? ""];
}

/** Name of the loopback interface. */
const LOOPBACK = Deno.networkInterfaces().find(({ address }) => address === "127.0.0.1")?.name ?? "lo";

Deno.test("--pid-file holds the process id while a scheduler or worker runs, and is removed on exit", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-pid-" });
  try {
    const write = [`--allow-write=${folder}`];
    const flags = (name: string) => ["--pid-file", `${folder}/${name}`];
    const read = (name: string) => Deno.readTextFile(`${folder}/${name}`);
    await using scheduler = startRole("scheduler.ts", ["--port", "0", ...flags("scheduler")], write);
    const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tcp:\S+)/);
    await using worker = startRole("worker.ts", [address, "--nthreads", "1", ...flags("worker")], write);
    await worker.line(/Registered to:/);
    assertEquals([await read("scheduler"), await read("worker")], [`${scheduler.pid}\n`, `${worker.pid}\n`]);
    for (const role of [worker, scheduler]) {
      role.kill("SIGTERM");
      assertEquals((await role.ended).code, 0, role.stderr);
    }
    assertEquals([...Deno.readDirSync(folder)], []);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("--pid-file without write permission fails start-up, and the error names the flag", async () => {
  await using scheduler = startRole("scheduler.ts", ["--port", "0", "--pid-file", "/tmp/dask.pid"]);
  assertEquals(await ending(scheduler), [
    1,
    'scheduler: Cannot write pid file "/tmp/dask.pid": add --allow-write=/tmp/dask.pid',
  ]);
});

Deno.test("--interface listens on the address of a network interface", async () => {
  const see = ["--allow-sys=networkInterfaces"];
  const flags = ["--interface", LOOPBACK, "--port", "0"];
  await using scheduler = startRole("scheduler.ts", flags, see);
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tcp:\S+)/);
  assertMatch(address, /^tcp:\/\/127\.0\.0\.1:\d+$/);
  await using worker = startRole("worker.ts", [address, "--interface", LOOPBACK, "--nthreads", "1"], see);
  const [, own = ""] = await worker.line(/Start worker at:\s+(tcp:\S+)/);
  assertMatch(own, /^tcp:\/\/127\.0\.0\.1:\d+$/);
  if (Deno.build.os !== "linux") return;
  const port = Number(new URL(address.replace("tcp:", "http:")).port);
  await assertRejects(() => Deno.connect({ hostname: "127.0.0.2", port }), Deno.errors.ConnectionRefused);
});

Deno.test("--interface that is unknown, not allowed, or combined with --host is refused with a clear message", async () => {
  const start = (flags: string[], ...more: string[]) =>
    startRole("scheduler.ts", ["--port", "0", ...flags], more);
  await using forbidden = start(["--interface", "lo"]);
  assertMatch((await ending(forbidden))[1], /interface "lo": add --allow-sys=networkInterfaces$/);
  await using unknown = start(["--interface", "eth99"], "--allow-sys=networkInterfaces");
  const [code, last] = await ending(unknown);
  assertEquals(code, 1);
  assert(last.includes('There is no interface "eth99"') && last.includes(LOOPBACK), last);
  await using double = start(["--interface", "lo", "--host", "127.0.0.1"]);
  assertEquals((await double.ended).code, 2);
  assertMatch(double.stderr, /--host and --interface both specify where to listen/);
});

Deno.test("scheduler.ts --contact-address is advertised, with the port and scheme of the listener", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-contact-" });
  try {
    const file = `${folder}/scheduler.json`;
    const flags = ["--port", "0", "--contact-address", "localhost", "--scheduler-file", file];
    await using scheduler = startRole("scheduler.ts", flags, [`--allow-write=${folder}`]);
    const [, port = ""] = await scheduler.line(/Scheduler at:\s+tcp:\/\/localhost:(\d+)\n/);
    await using worker = startRole("worker.ts", ["--scheduler-file", file, "--nthreads", "1"]);
    await worker.line(new RegExp(`Registered to:\\s+tcp://localhost:${port}\\n`));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("A failed start does not remove the pid file of a role that is already running", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-pid-" });
  try {
    const start = (port: string) =>
      startRole("scheduler.ts", ["--port", port, "--pid-file", `${folder}/pid`], [`--allow-write=${folder}`]);
    await using first = start("0");
    const [, port = ""] = await first.line(/Scheduler at:\s+tcp:\S+:(\d+)/);
    await using second = start(port);
    assertEquals((await second.ended).code, 1);
    assertEquals(await Deno.readTextFile(`${folder}/pid`), `${first.pid}\n`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("Roles clean up if they are terminated during a preload, and preload arguments work without ADDRESS", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-start-" });
  try {
    const source = `export function daskSetup(_, argv) {
      console.error("set up with " + argv);
      return argv.includes("endless") ? new Promise(() => {}) : undefined;
    }
    export const daskTeardown = () => console.error("torn down");`;
    const preload = ["--preload", `data:text/javascript,${encodeURIComponent(source)}`];
    const start = (role: string, ...flags: string[]) =>
      startRole(role, ["--scheduler-file", `${folder}/file`, ...flags], [`--allow-write=${folder}`]);
    const end = async (role: TestProcess) => {
      await role.line(/set up with endless/);
      role.kill("SIGHUP"); // asks to read certificates again
      role.kill("SIGTERM");
      assertEquals((await role.ended).code, 0, role.stderr);
      assertMatch(role.stderr, /^torn down/m);
    };
    await using first = start("scheduler.ts", "--port", "0", ...preload, "--", "endless");
    await end(first);
    assertEquals([...Deno.readDirSync(folder)], []);
    await using _second = start("scheduler.ts", "--port", "0");
    await using worker = start("worker.ts", "--nthreads", "1", ...preload, "--", "endless");
    await end(worker);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("A single port for several workers causes exit code 2, so that they are not restarted", async () => {
  await using worker = startRole("worker.ts", [
    "tcp://127.0.0.1:9",
    "--host",
    "127.0.0.1:9000",
    "--nworkers",
    "2",
  ]);
  assertEquals((await worker.ended).code, 2, worker.stderr);
});

Deno.test("A third signal terminates a role whose teardown hangs, and the scheduler file is removed", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-end-" });
  try {
    const source = `export const daskTeardown = () => new Promise(() => console.error("tearing down"));`;
    const preload = ["--preload", `data:text/javascript,${encodeURIComponent(source)}`];
    const flags = ["--port", "0", "--scheduler-file", `${folder}/file`, ...preload];
    await using scheduler = startRole("scheduler.ts", flags, [`--allow-write=${folder}`]);
    await scheduler.line(/Scheduler at:/);
    scheduler.kill("SIGTERM");
    await scheduler.line(/\ntearing down/);
    scheduler.kill("SIGINT");
    await scheduler.line(/Received signal SIGINT/);
    scheduler.kill("SIGTERM");
    assertEquals((await scheduler.ended).signal, "SIGTERM", scheduler.stderr);
    assertEquals([...Deno.readDirSync(folder)], []);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("Task permissions without the process executor make a worker exit with code 2, with or without a nanny", async () => {
  for (const more of [[], ["--allow-run"]]) {
    await using worker = startRole("worker.ts", ["tcp://127.0.0.1:9", "--task-permissions", "none"], more);
    const [code, last] = await ending(worker);
    assertEquals(code, 2, worker.stderr);
    assertMatch(worker.stderr, /add --executor processes/, last);
  }
});
