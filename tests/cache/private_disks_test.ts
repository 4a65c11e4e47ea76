/** A cache folder that the workers do not share: each has its own disk at that path. */

import { assert, assertEquals } from "@std/assert";
import { from } from "../../bag.ts";
import { Client, type Delayed, delayed, Scheduler } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd, TestProcess } from "../support/processes.ts";

const WORKER = new URL("../../worker.ts", import.meta.url).href;

/** Returns a command that runs `command` with the folder `disk` mounted at `path`. */
function withDisk(disk: string, path: string, ...command: string[]): [string, ...string[]] {
  const script = `mount --bind "$0" "$1" && shift && exec "$@"`;
  return ["unshare", "--mount", "--map-root-user", "sh", "-c", script, disk, path, ...command];
}

async function canMount(): Promise<boolean> {
  using folder = new Folder();
  const command = withDisk(folder.path, folder.path, "true");
  return await runToEnd({ command }).then(({ code }) => code === 0, () => false);
}

Deno.test({
  name: "A cache folder that workers do not share only causes misses (needs unshare)",
  ignore: !await canMount(),
  async fn(t) {
    using cache = new Folder();
    await using stack = new AsyncDisposableStack();
    const options = { host: "127.0.0.1", port: 0, protocol: "tcp", validate: true } as const;
    const { address } = stack.use(await Scheduler.start(options));
    // One worker runs its tasks in a thread, and one in a process.
    for (const [name, executor] of [["a", "threads"], ["b", "processes"]] as const) {
      const flags = ["--host=127.0.0.1", "--no-nanny", "--nthreads=1", `--name=${name}`];
      const worker = [Deno.execPath(), "run", "-A", WORKER, address, ...flags, `--executor=${executor}`];
      stack.use(new TestProcess({ command: withDisk(stack.use(new Folder()).path, cache.path, ...worker) }));
    }
    const client = stack.use(await Client.connect(address));
    await client.waitForWorkers(2, { timeout: "2m" });
    const cached = client.with({ cache: cache.path, pure: true });

    await t.step("for a chain, whose steps run a bounded number of times", async () => {
      const length = 40;
      const run = async (first: string, last: string) => {
        let chain: Delayed<number> | number = 0;
        for (let i = 0; i < length; i++) {
          const own = i < length / 2 ? { workers: [first], cache: false as const } : { workers: [last] };
          chain = delayed((n: number) => n + 1, own)(chain);
        }
        const before = (await client.getTaskStream()).length;
        using future = cached.compute(chain as Delayed<number>);
        assertEquals(await future.result(), length);
        const runs = (await client.getTaskStream()).length - before;
        assert(runs >= length && runs <= 3 * length, `${runs} runs`);
      };
      await run("a", "a");
      await run("a", "b"); // "a" skips its half, because it has the entries that "b" lacks
      await run("b", "a");
    });

    await t.step("for a Bag with two shuffles, wherever it ran before", async () => {
      const numbers = Array.from({ length: 60 }, (_, i) => i);
      for (const workers of [["a"], ["a", "b"], ["a", "b"]]) {
        const totals = from(cached.with({ workers }), numbers, { partitions: 4 })
          .groupBy((n) => n % 10).flatMap(([, group]) => group)
          .groupBy((n) => n % 3).map(([, group]) => group.reduce((a, b) => a + b));
        assertEquals((await totals.toArray()).sort(), [570, 590, 610]);
      }
    });
  },
});
