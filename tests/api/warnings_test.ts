/** Usage that has no effect, or a surprising one, gets one warning in the client's log, with advice. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { type Client, LocalCluster } from "../../mod.ts";
import { captureLog, LogWatch } from "../support/logs.ts";

const inc = (x: number) => x + 1;

/** Returns the warnings of what `act` submits. */
async function warningsOf(act: (client: Client) => void): Promise<string[]> {
  await using cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  await using client = await cluster.connectClient();
  return captureLog(() => act(client)).filter((line) => line.includes("distributed.client - WARNING"));
}

Deno.test("Client.submit warns once about a function that depends on time or randomness", async () => {
  const impure: Readonly<Record<string, (x: number) => unknown>> = {
    "Math.random()": (x) => x * Math.random(),
    "Date.now()": (x) => x + Date.now(),
    "new Date()": (x) => [x, new Date()],
    "performance.now()": (x) => x + performance.now(),
    "crypto.randomUUID()": (x) => {
      const id = () => crypto.randomUUID();
      return `${x}${id()}`;
    },
  };
  for (const [call, fn] of Object.entries(impure)) {
    const [text = "", ...others] = await warningsOf((client) => {
      client.map(fn, [1, 1]);
      client.submit(fn, 1);
    });
    assertEquals(others, [], call);
    assertMatch(text, /runs once.*client\.with\(\{ pure: false \}\)/);
    assert(text.includes(` calls ${call}, `), text);
  }
});

Deno.test("Client.submit detects time and randomness however they are written", async () => {
  const impure: readonly ((x: number) => unknown)[] = [
    (x) => x + Math["random"](),
    (x) => x + globalThis.Math.random(),
    (x) => {
      const { random } = Math;
      return x + random();
    },
    (x) => {
      const { now: time = () => 0 } = globalThis.Date;
      return x + time();
    },
    (x) => Array(x).fill(0).map(Math.random),
    () => globalThis.crypto?.randomUUID(),
    () => new globalThis.Date(),
    () => crypto.subtle.generateKey("Ed25519", true, ["sign"]),
    () => Temporal.Now.instant().epochMilliseconds,
  ];
  for (const fn of impure) {
    const warnings = await warningsOf((client) => client.submit(fn, 1));
    assertEquals(warnings.length, 1, String(fn));
  }
});

Deno.test("Client.submit does not warn about functions that only look impure, or if pure is set", async () => {
  const random = (x: number) => x + Math.random();
  assertEquals(
    await warningsOf((client) => {
      client.submit((text: string) => new Date(text).getTime() + Date.parse(text), "2020-01-01");
      client.submit((x: number) => {
        const Math = { random: () => 4 };
        return x + Math.random();
      }, 1);
      client.submit((xs: number[]) => Math.max(...xs), [1]);
      client.submit((clock: { Date: { now: () => number } }) => {
        const { max } = Math;
        return max(clock.Date.now?.() ?? 0, 0);
      }, { Date: { now: 1 } } as never);
      client.with({ pure: false }).submit(random, 1);
      client.with({ pure: true }).submit(random, 1);
      client.with({ key: "dice" }).submit(random, 1);
    }),
    [],
  );
});

Deno.test("Client.with warns once if options, a function or arguments are ignored because the key already exists", async () => {
  const ignored: readonly (readonly [(client: Client) => void, RegExp])[] = [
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
      client.with({ key: "total" }).submit(inc, 2);
    }, /Task "total" was submitted before with another function or other arguments/],
    [(client) => {
      client.with({ key: "total" }).submit(inc, 1);
      client.with({ key: "total" }).submit((x: number) => x, 1);
    }, /with another function/],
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
  const fail = () => JSON.parse("{");
  const held = [first.with({ workers: ["nobody"] }).submit(inc, 1), first.submit(fail)];
  await held[1]?.exception();
  second.submit(inc, 1);
  await second.with({ retries: 5 }).submit(fail).exception();
  const [one = "", two = ""] = log.lines.filter((line) => line.includes("distributed.client - WARNING"));
  assertMatch(one, /Task "inc-\w+" already exists with different workers or resources/);
  assertMatch(
    two,
    /Task "fail-\w+" has already failed, and a new retries option does not rerun it: .*retry\(\)/,
  );
  await first.cancel(held);
});
