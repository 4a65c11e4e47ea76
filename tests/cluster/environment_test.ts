/** Tasks that read environment variables which their worker lacks. */

import { assertEquals, assertRejects } from "@std/assert";
import process from "node:process";
import { from } from "../../bag.ts";
import { delayed, DistributedError } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { mode } from "../support/fixtures/modes.ts";
import { startRole } from "../support/processes.ts";

Deno.test("A task fails if it reads a variable that its program has and its worker lacks", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const flags = [cluster.scheduler.address, "--no-nanny", "--nthreads", "1"];
  await using _worker = startRole("worker.ts", flags, ["--allow-env"]);
  const { client } = cluster;
  const read = () => Deno.env.get("MODES_TEST_DRY");
  const functions = [
    read,
    () => read(),
    mode,
    () => Deno.env.has("MODES_TEST_DRY"),
    () => "MODES_TEST_DRY" in process.env,
    () => {
      const { PATH, MODES_TEST_DRY = "" } = process.env;
      return [typeof PATH, MODES_TEST_DRY];
    },
  ] as (() => unknown)[];
  for (const fn of functions) assertEquals(await client.submit(fn).result(), fn(), String(fn));

  Deno.env.set("MODES_TEST_DRY", "1"); // the worker has started without it
  using _ = { [Symbol.dispose]: () => Deno.env.delete("MODES_TEST_DRY") };
  const fails = (run: () => Promise<unknown>) => assertRejects(run, DistributedError, "MODES_TEST_DRY");
  for (const fn of functions) {
    await using own = await cluster.connect();
    assertEquals((await fails(() => own.submit(fn).result())).code, "MISSING_VARIABLE");
  }
  await using ofBag = await cluster.connect();
  await fails(() => from(ofBag, [1]).map(read).toArray());
  await using ofGraph = await cluster.connect();
  await fails(() =>
    ofGraph.compute(delayed((_: number) => read())(delayed(() => 1)()), { fuse: true }).result()
  );

  assertEquals(await client.submit((isRead: boolean) => isRead && read(), false).result(), false);
  await client.submit((name: string) => Deno.env.set(name, "1"), "MODES_TEST_DRY").result();
  for (const fn of functions) assertEquals(await client.submit(fn).result(), fn(), String(fn));
});
