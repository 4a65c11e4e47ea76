/** What a job's record says of each function: its line, its cache hits, and the causes of its errors. */

import { assertEquals, assertMatch } from "@std/assert";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { Client, delayed, Scheduler, wait, Worker } from "../../mod.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";

const { get_job, explain_failure } = SCHEDULER_OPERATIONS;

/** Returns the label of the line of this file that ends with the comment `mark`. */
function lineOf(mark: string): string {
  const lines = Deno.readTextFileSync(new URL(import.meta.url)).split("\n");
  return `job_functions_test.ts:${lines.findIndex((line) => line.endsWith(`// ${mark}`)) + 1}`;
}

Deno.test("A job's record", async (t) => {
  using _logs = new LogWatch();
  using folder = new Folder();
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    protocol: "tcp",
    validate: true,
  });
  const { address } = scheduler;
  await using _worker = await Worker.start(address, { nthreads: 1 });
  await using pool = new ConnectionPool({});
  const record = (job: string) => pool.call(address, get_job, { job });

  await t.step("counts inline functions with the same text under their own lines", async () => {
    await using client = await Client.connect(address, { name: "twins" });
    await using other = await Client.connect(address, { name: "other" });
    const futures = [];
    for (let i = 0; i < 300; i++) futures.push(client.submit((s: string) => JSON.parse(s), "1")); // loop
    futures.push(client.submit((s: string) => JSON.parse(s), "{")); // bad
    await wait(futures);
    // The two have one body, so the stack can only name the places of both.
    const { stack = "" } = await futures.at(-1)?.exception() as Error;
    assertMatch(stack, RegExp(`${lineOf("loop")}:\\d+ or .*${lineOf("bad")}:`));
    await other.submit((s: string) => JSON.parse(s), "1").result(); // other
    const { functions, failures } = await record("twins");
    assertEquals(functions.map(({ name, done, failed }) => [name, done, failed]), [
      [lineOf("loop"), 300, 0],
      [lineOf("bad"), 0, 1],
    ]);
    assertEquals(
      [failures[0]?.function, (await record("other")).functions[0]?.name],
      [lineOf("bad"), lineOf("other")],
    );
    const first = client.with({ pure: true }).submit((x: number) => -x, 1);
    const second = client.with({ pure: true }).submit((x: number) => -x, 1);
    assertEquals([first.key, await first.result()], [second.key, -1]);
  });

  await t.step("has the line of a function whose text begins that of another", async () => {
    await using client = await Client.connect(address, { name: "prefixes" });
    const short = client.submit((digits: string) => BigInt(digits), "x"); // short
    await client.submit((digits: string) => BigInt(digits) + 1n, "1").result();
    assertMatch(
      (await short.exception() as Error).stack ?? "",
      RegExp(`lambda \\(file:.*${lineOf("short")}:`),
    );
  });

  await t.step("has the user's lines in the stack of a cause", async () => {
    await using client = await Client.connect(address, { name: "causes" });
    const future = client.with({ key: "wrapped" }).submit(() => {
      const cause = new RangeError("inner"); // cause
      throw new Error("outer", { cause });
    });
    const place = new RegExp(`RangeError: inner\\n.*${lineOf("cause")}:`);
    assertMatch(((await future.exception() as Error).cause as Error).stack ?? "", place);
    await client.submit(() => 0).result(); // the client has told the scheduler the lines by now
    assertMatch((await pool.call(address, explain_failure, { key: "wrapped" as Key }))?.error ?? "", place);
    await client.close();
    assertMatch((await record("causes")).failures[0]?.error ?? "", place);
  });

  await t.step("counts cache hits and spared tasks apart from runs", async () => {
    const square = (x: number) => x * x;
    const negate = (x: number) => -x;
    const run = async (name: string, inputs: number[]) => {
      await using client = await Client.connect(address, { name });
      const cached = client.with({ cache: folder.path, pure: true });
      await client.gather(cached.map(square, inputs));
      await cached.compute(delayed(negate)(delayed(negate)(7))).result();
      const { functions, slowest } = await record(name);
      return [slowest.length, ...functions.map(({ name, done, cached, runs }) => [name, done, cached, runs])];
    };
    assertEquals(await run("cold", [1, 2, 3]), [5, ["square", 3, 0, 3], ["negate", 2, 0, 2]]);
    assertEquals(await run("warm", [1, 2, 3, 4]), [1, ["square", 4, 3, 1], ["negate", 2, 2, 0]]);
  });
});
