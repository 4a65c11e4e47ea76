/** Results in files between worker processes: larger than they hold in memory, or than a disk. */

import { assert, assertEquals } from "@std/assert";
import { Client, Scheduler, wait } from "../../mod.ts";
import { HAS_NAMESPACES } from "../support/hosts/hosts.ts";
import { statusBytes } from "../support/processes.ts";
import { call, filesIn, range, startDiskWorker } from "../support/worker/file_cluster.ts";

async function start(stack: AsyncDisposableStack) {
  const root = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" }));
  const addWorker = async (name: string, diskBytes?: number) =>
    stack.use(await startDiskWorker(scheduler.address, `${root}/${name}`, diskBytes));
  return { root, scheduler, addWorker };
}

Deno.test("a part of 400 MB passes between two workers without entering the memory of either", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  await using stack = new AsyncDisposableStack();
  const { root, scheduler, addWorker } = await start(stack);
  const workers = await Promise.all([addWorker("a"), addWorker("b")]);
  await using client = await Client.connect(scheduler.address);
  const before = workers.map(({ pid }) => statusBytes(pid, "VmHWM"));
  const parts = call(client, "a", "write", [1e5, 4e8], 1);
  assertEquals(await call(client, "b", "read", range(parts, 1, 2)).result(), [[4e8, 2, true]]);
  const growth = workers.map(({ pid }, i) => statusBytes(pid, "VmHWM") - (before[i] ?? 0));
  assert(growth.every((bytes) => bytes < 3e8), `${growth}`);
  assertEquals(filesIn(`${root}/a`).size, 2);
});

Deno.test(
  "a worker whose file system fills up receives parts in memory",
  { ignore: !HAS_NAMESPACES },
  async () => {
    await using stack = new AsyncDisposableStack();
    const { scheduler, addWorker } = await start(stack);
    const [, small] = await Promise.all([addWorker("a"), addWorker("small", 4e6)]);
    await using client = await Client.connect(scheduler.address);
    const parts = call(client, "a", "write", [9e6], 1);
    await wait([parts]);
    assertEquals(await call(client, "small", "sizes", range(parts, 0, 1)).result(), [9e6]);
    await small.line(/Cannot write results to disk.*No space left/);
  },
);
