/** Workers in processes of their own, with a full disk, a small container, or slow connections. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { schedulerAddress } from "../support/clusters/role_processes.ts";
import { rolePermissions, startRole, TestProcess } from "../support/processes.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";

const MB = 1e6;

/** Arguments of `unshare` for a command that has a disk of 30 MB at this folder, which ends with it. */
function onSmallDisk(folder: string): [string, ...string[]] {
  const mount = `mount -t tmpfs -o size=30m tmpfs "$0" && exec "$@"`;
  return ["unshare", "--mount", "--map-root-user", "sh", "-c", mount, folder];
}

/** The same for a command that seems to be in a container (cgroup v2) with so many bytes of memory. */
function inContainer(bytes: number): [string, ...string[]] {
  const mount = `mount -t tmpfs tmpfs /sys/fs/cgroup && cd /sys/fs/cgroup && echo $0 >memory.max &&
    echo 0::/ >own && mount --bind own /proc/$$/cgroup && cd "$OLDPWD" && exec "$@"`;
  return ["unshare", "--mount", "--map-root-user", "sh", "-c", mount, String(bytes)];
}

function works([program, ...args]: [string, ...string[]]): Promise<boolean> {
  return new Deno.Command(program, { args: [...args, "true"], stderr: "null" }).output()
    .then(({ success }) => success, () => false);
}

const probe = await Deno.makeTempDir({ prefix: "dask-disk-" });
const canMount = await works(onSmallDisk(probe));
await Deno.remove(probe);

Deno.test({
  name: "A worker in a container derives its memory limit from the container's limit (needs unshare)",
  ignore: !await works(inContainer(1)),
  fn: async () => {
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
    const module = new URL("../../worker.ts", import.meta.url).href;
    const deno = [Deno.execPath(), "run", ...rolePermissions, "--allow-sys=systemMemoryInfo", module];
    const command = [...inContainer(900 * MB), ...deno, scheduler.address, "--memory-limit", "0.5"] as const;
    await using worker = new TestProcess({ command, name: "worker" });
    await worker.line(/Registered to:/);
    await using client = await Client.connect(scheduler.address);
    const { workers } = await client.schedulerInfo();
    assertEquals(Object.values(workers).map(({ memoryLimit }) => memoryLimit), [450 * MB]);
  },
});

Deno.test({
  name: "A worker that can no longer start threads moves its results to other workers, and exits with code 1",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
    await using client = await Client.connect(scheduler.address);
    const cwd = await Deno.makeTempDir({ prefix: "dask-cwd-" });
    const module = new URL("../../worker.ts", import.meta.url).href;
    const deno = [Deno.execPath(), "run", ...rolePermissions, module] as const;
    const command = [...deno, scheduler.address, "--nthreads", "1", "--name", "first"] as const;
    await using first = new TestProcess({ command, cwd, name: "worker" });
    await first.line(/Registered to:/);
    const value = await client.scatter(7);
    await using _other = await Worker.start(scheduler.address, { nthreads: 1 });
    await Deno.remove(cwd); // Deno starts no thread without it
    await client.with({ workers: ["first"] }).submit(() => Deno.exit(1)).exception();
    await first.line(/Closing: Cannot start an executor thread: the working directory/);
    assertEquals([(await first.ended).code, await value.result()], [1, 7]);
  },
});

Deno.test({
  name: "A worker whose disk is full keeps results in memory, logs it, and loses none (needs unshare)",
  ignore: !canMount,
  fn: async () => {
    await using stack = new AsyncDisposableStack();
    const folder = await Deno.makeTempDir({ prefix: "dask-disk-" });
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    await Deno.mkdir(`${folder}/disk`);
    const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" }));
    const settings = `${folder}/settings.yaml`;
    // The process itself needs more than its limit, and compressed blocks would have room.
    const memory = "{spill: false, pause: false, spill-compression: null}";
    await Deno.writeTextFile(settings, `distributed: {worker: {memory: ${memory}}}`);
    const disk = `${folder}/disk`;
    const module = new URL("../../worker.ts", import.meta.url).href;
    const deno = [Deno.execPath(), "run", ...rolePermissions, `--allow-write=${disk}`, module];
    const options = ["--nthreads", "1", "--memory-limit", "50MB", "--local-directory", disk];
    const command = [
      ...onSmallDisk(disk),
      ...deno,
      scheduler.address,
      ...options,
      "--config",
      settings,
    ] as const;
    const worker = stack.use(new TestProcess({ command, name: "worker" }));
    await worker.line(/Registered to:/);
    const client = stack.use(await Client.connect(scheduler.address));
    const blocks = client.map(
      (i: number) => new Uint8Array(10e6).fill(i),
      Array.from({ length: 12 }, (_, i) => i),
    );
    await worker.line(/Cannot write results to disk, so they stay in memory: .*(space|os error 28)/);
    const sums = client.map((bytes: Uint8Array) => bytes.length + (bytes[7] ?? 0), blocks);
    assertEquals(await client.gather(sums), blocks.map((_, i) => 10 * MB + i));
    for (const [i, block] of blocks.entries()) assertEquals((await block.result())[9], i);
  },
});

Deno.test("A worker on a slow connection is not considered dead, and its results arrive", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dask-slow-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const settings = `${folder}/settings.yaml`;
  await Deno.writeTextFile(settings, "distributed: {comm: {timeouts: {tcp: 5s}}}");
  const scheduler = stack.use(
    startRole("scheduler.ts", [
      ...["--host", "127.0.0.1", "--port", "0", "--protocol", "tcp", "--config", settings],
    ]),
  );
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tcp:\S+)/);
  const proxy = stack.use(new TcpProxy(address));
  const start = async (to: string, name: string) => {
    const flags = [to, "--name", name, "--nthreads", "1", "--config", settings];
    const worker = stack.use(startRole("worker.ts", flags));
    await worker.line(/Registered to:/);
    return worker;
  };
  const slow = await start(proxy.address, "slow");
  await start(address, "fast");
  proxy.delayMs = 300;
  const client = stack.use(await Client.connect(address));
  const numbers = Array.from({ length: 30 }, (_, i) => i);
  const parts = client.with({ workers: ["slow"], allowOtherWorkers: true }).map(
    (i: number) => [i, i],
    numbers,
  );
  const here = client.with({ workers: ["slow"] }).map(
    (pair: number[]) => (pair[0] ?? 0) + (pair[1] ?? 0),
    parts,
  );
  const total = client.with({ workers: ["fast"] }).submit(
    (all: number[]) => all.reduce((a, b) => a + b),
    here,
  );
  assertEquals(await total.result(), 870);
  assert(!/No heartbeat from|Remove worker/.test(scheduler.stderr + slow.stderr), scheduler.stderr);
});

Deno.test("A program exits when its scheduler is permanently lost, even if it does not close its client", async () => {
  await using certificates = await Certificates.make();
  await using scheduler = startRole("scheduler.ts", [
    ...["--host", "127.0.0.1", "--port", "0"],
    ...certificates.flags("scheduler"),
  ]);
  const address = await schedulerAddress(scheduler);
  await using program = startRole("tests/support/fixtures/lost_program.ts", [address, certificates.folder]);
  await program.line(/waiting/, { stream: "stdout" });
  scheduler.kill("SIGKILL");
  assertEquals((await program.ended).code, 0, program.stderr);
  assertMatch(program.stdout, /SCHEDULER_CLOSED/);
});
