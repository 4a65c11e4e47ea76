/** Clients that submit more than a scheduler with a small heap can hold. */

import { assertEquals, assertRejects } from "@std/assert";
import { Client, DistributedError, fireAndForget, type Future, Worker } from "../../mod.ts";
import { startRole } from "../support/processes.ts";
import { schedulerAddress } from "../support/clusters/role_processes.ts";

const inc = (x: number) => x + 1;

const OVERLOADS: Record<string, (client: Client) => Future<unknown>[]> = {
  "fire-and-forget tasks": (client) => {
    const futures = client.map(inc, Array(50_000).keys());
    fireAndForget(futures);
    return futures;
  },
  "dependencies": (client) => {
    const inputs = client.map(inc, Array(600).keys());
    return inputs.map(() => client.submit((all: number[]) => all.length, inputs));
  },
};

for (const [name, overload] of Object.entries(OVERLOADS)) {
  Deno.test(`Scheduler refuses too many ${name}, serves others, and restores its journal`, async () => {
    await using stack = new AsyncDisposableStack();
    const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
    const start = () =>
      stack.use(startRole(
        "scheduler.ts",
        ["--host", "127.0.0.1", "--port", "0", "--protocol", "tcp", "--journal", `${folder}/journal.db`],
        [`--allow-write=${folder}`, "--v8-flags=--max-old-space-size=64"],
      ));
    const scheduler = start();
    const address = await schedulerAddress(scheduler);
    const connect = async () =>
      stack.adopt(await Client.connect(address), (one) => one.close({ cancel: true }));
    const [greedy, other] = [await connect(), await connect()];

    const futures = overload(greedy.with({ workers: ["absent"] }) as Client);
    const error = await assertRejects(
      async () => await futures.at(-1)?.result(),
      DistributedError,
      "mapStream",
    );
    assertEquals([error.code, futures[0]?.status], ["SCHEDULER_FULL", "pending"]);
    await scheduler.line(/WARNING - Refusing new tasks/);
    {
      await using _worker = await Worker.start(address, { nthreads: 1 });
      assertEquals(await other.submit(inc, 1).result(), 2);
    }

    await greedy.submit(inc, 0).cancel(); // all its earlier messages are handled then
    await other.variable("committed").set(true);
    scheduler.kill("SIGKILL");
    await scheduler.ended;
    await start().line(/Restored \d{3,} tasks(.*\n)*.*Scheduler at/);
  });
}
