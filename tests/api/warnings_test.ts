/** Usage that has no effect, or a surprising one, gets one warning in the client's log, with advice. */

import { assertEquals, assertMatch } from "@std/assert";
import { LocalCluster, type Submitter } from "../../mod.ts";
import { captureLog, LogWatch } from "../support/logs.ts";

const inc = (x: number) => x + 1;

/** Returns the warnings of the pure tasks that `act` submits. */
async function warningsOf(act: (client: Submitter) => void): Promise<string[]> {
  await using cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const lines = captureLog(() => act(client.with({ pure: true })));
  await client.close({ cancel: true });
  return lines.filter((line) => line.includes("distributed.client - WARNING"));
}

Deno.test("Client.with warns once if options are ignored because the call shares a task", async () => {
  const ignored: readonly (readonly [(client: Submitter) => void, RegExp])[] = [
    [(client) => {
      client.with({ workers: ["nobody"] }).submit(inc, 1);
      client.submit(inc, 1);
    }, /Task "inc-[0-9a-f]{32}" was submitted before with other options, .* release them/],
    [(client) => {
      client.map(inc, [1, 2, 3]);
      client.with({ retries: 5 }).map(inc, [1, 2, 3]);
    }, /with other options/],
    [(client) => {
      client.with({ key: "total" }).submit(inc, 1);
      client.with({ key: "total", priority: 1 }).submit(inc, 1);
    }, /Task "total" was submitted before with other options/],
  ];
  for (const [act, text] of ignored) {
    const [first = "", ...others] = await warningsOf(act);
    assertMatch(first, text);
    assertEquals(others, []);
  }
  assertEquals(
    await warningsOf((client) => {
      const submitter = client.with({ retries: 1, workers: ["a"] });
      for (const x of [1, 1]) submitter.submit(inc, x);
      client.with({ retries: 1, workers: ["a"] }).submit(inc, 1);
      for (const x of [1, 1]) client.with({ key: "k" }).submit(inc, x);
      client.submit(inc, 2).release();
      client.with({ priority: 1 }).submit(inc, 2); // nobody held it any more
    }),
    [],
  );
});

Deno.test("Client.submit warns if restrictions and retries are ignored because another client submitted the task first", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, protocol: "inproc" });
  await using first = await cluster.connectClient();
  await using second = await cluster.connectClient();
  using log = new LogWatch();
  const pure = true;
  const fail = () => JSON.parse("{");
  const held = [first.with({ pure, workers: ["nobody"] }).submit(inc, 1), first.with({ pure }).submit(fail)];
  await held[1]?.exception();
  using _shared = second.with({ pure }).submit(inc, 1);
  await second.with({ pure, retries: 5 }).submit(fail).exception();
  const [one = "", two = ""] = log.lines.filter((line) => line.includes("distributed.client - WARNING"));
  assertMatch(one, /Task "inc-\w+" already exists with different workers or resources/);
  assertMatch(
    two,
    /Task "fail-\w+" has already failed, and a new retries option does not rerun it: .*retry\(\)/,
  );
  await first.cancel(held);
});
