/**
 * A call with an argument that can't be sent fails with a clear error, and affects neither the session nor
 * other Futures.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import {
  Client,
  Config,
  type Future,
  LocalCluster,
  remoteModule,
  Scheduler,
  wait,
  Worker,
} from "../../mod.ts";

const LONG = "a".repeat(10_001);
/** Half of a surrogate pair: UTF-8 can't express it. */
const HALF = "\ud83d";

const inc = (x: number) => x + 1;

/** A function with any name. */
function named(name: string): (x: number) => number {
  return Object.defineProperty((x: number) => x + 1, "name", { value: name });
}

/** What can be wrong, and what the error must say. */
const CALLS: Readonly<
  Record<string, readonly [(client: Client, future: Future<number>) => unknown, RegExp]>
> = {
  "a key that is too long": [
    (client) => client.with({ key: LONG }).submit(inc, 1),
    /"key".* 1 to 10000 .*10001/,
  ],
  "a key with a lone surrogate": [(client) => client.with({ key: HALF }).submit(inc, 1), /"key".*surrogate/],
  "a key that looks like an encoded key": [(client) => client.with({ key: "\u0001[1]" }), /"key".*control/],
  "a key prefix that is too long once the token is added": [
    (client) => client.with({ key: LONG.slice(0, 9_990) }).map(inc, [1]),
    /"key" of Client\.map.* 9967 .*9990/,
  ],
  "scattering with a key prefix that is too long once the token is added": [
    (client) => client.with({ key: LONG.slice(0, 10_000) }).scatter(1),
    /"key" of Client\.scatter.* 9967 .*10000/,
  ],
  "a worker's name that is too long": [(client) => client.with({ workers: [LONG] }), /"workers"/],
  "a worker's name with a lone surrogate": [(client) => client.with({ workers: ["a", HALF] }), /"workers"/],
  "a reason with a lone surrogate": [(_, future) => future.cancel({ reason: HALF }), /"reason".*surrogate/],
  "a reason that is too long": [(client, future) => client.cancel([future], { reason: LONG }), /"reason"/],
  "a Future under a property name with a lone surrogate": [
    (client, future) => client.submit((o: Record<string, number>) => o, { [HALF]: future }),
    /args\[0\].*surrogate/,
  ],
  "a source with a lone surrogate": [
    (client) => client.submit(new Function(`return "${HALF}"`) as () => string),
    /source.*surrogate/,
  ],
  "a module with a lone surrogate": [() => remoteModule(`file:///${HALF}.ts`), /surrogate/],
  "scattering for a worker with a lone surrogate": [
    (client) => client.scatter(1, { workers: [HALF] }),
    /"workers"/,
  ],
  "retiring a worker with a lone surrogate": [(client) => client.retireWorkers({ names: [HALF] }), /"names"/],
  "a client's name that is too long": [
    (client) => Client.connect(client.schedulerAddress, { name: LONG }),
    /"name" of Client\.connect/,
  ],
  "a worker's own name that is too long": [
    (client) => Worker.start(client.schedulerAddress, { name: LONG }),
    /"name" of Worker\.start/,
  ],
  "an address that is not a string": [(client) => client.links(5 as never), /"address"/],
  "a number in place of a function": [
    (client) => client.submit("x" as never),
    /Client\.submit.*a function, not "x"/,
  ],
  "a number in place of a Future": [() => wait([1] as never), /wait takes Futures, and item 0 is 1/],
  "a Future that is not in a list": [
    (_, future) => wait(future as never),
    /wait takes an array.* not .*Future/,
  ],
  "a promise in place of a Future": [
    (client, future) => client.cancel([Promise.resolve(future)] as never),
    /Client\.cancel takes Futures.*promise.*awaited/,
  ],
  "a cluster in place of an address": [
    (client) => Client.connect(client as never),
    /Client\.connect.*address.*instance of Client/,
  ],
  "options in place of an address": [() => Client.connect({ timeout: 5 } as never), /options come second/],
  "a list item that is not a Worker": [() => Worker.closeGracefully([1] as never), /takes Workers.* 1/],
  "a count that is not a number": [(client) => client.waitForWorkers("1" as never), /"count".*whole number/],
  "retireWorkers without a selector": [
    (client) => client.retireWorkers({} as never),
    /needs exactly one of the options workers, names, n/,
  ],
  "retireWorkers with two selectors": [
    (client) => client.retireWorkers({ n: 1, names: ["a"] } as never),
    /needs exactly one of the options workers, names, n, but got 2/,
  ],
  "story with a number": [
    (client) => client.story(5 as never),
    /Client\.story.*a Future, or the key.*not 5/,
  ],
  "explain with null": [
    (client) => client.explain(null as never),
    /Client\.explain.*a Future, or the key.*not null/,
  ],
  "explain with a key that is too long": [(client) => client.explain(LONG), /Client\.explain.*10001/],
  "a lock without a name": [(client) => client.lock(""), /"name" of Client\.lock/],
  "one invalid item in a list of workers": [
    (client) => client.with({ workers: ["a", 5 as never] }),
    /"workers".*, not a list whose item 1 is 5$/,
  ],
  "a resource amount that is NaN": [
    (client) => client.with({ resources: { CPU: 1, GPU: NaN } }),
    /"resources".*, not an object whose "GPU" is NaN$/,
  ],
  "a setting name that is not a string": [
    () => new Config().get(5 as never),
    /"key" of Config\.get must be a string.*not 5/,
  ],
  "null in place of settings": [
    () => new Config().with(null as never),
    /"settings" of Config\.with.*not null/,
  ],
  "a callback that is not a function": [
    (_, future) => future.addDoneCallback(5 as never),
    /"callback".*a function/,
  ],
};

Deno.test("a call with invalid arguments fails with the reason, and does not affect other calls", async (t) => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, protocol: "tcp" });
  await using client = await cluster.connectClient();
  const kept = client.submit(inc, 41);
  await kept.result();
  const unfinished = client.with({ workers: ["nobody"] }).submit(inc, 0);
  for (const [name, [call, text]] of Object.entries(CALLS)) {
    await t.step(name, async () => {
      const error = await Promise.try(() => call(client, unfinished)).catch((reason: unknown) => reason);
      assert(error instanceof TypeError || error instanceof RangeError, String(error));
      assertMatch(error.message, text);
      assertEquals([kept.status, unfinished.status], ["finished", "pending"]);
    });
  }
  assertEquals(await client.with().submit(inc, kept).result(), 43);
  await unfinished.cancel();
});

Deno.test("overlong display names of tasks are truncated, not rejected", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, protocol: "tcp" });
  await using client = await cluster.connectClient();
  for (const name of [LONG, HALF, `a${HALF}`, "\u0001[1]", "\u0001"]) {
    const future = client.submit(named(name), 1);
    assertEquals(await future.result(), 2);
    assert(future.key.length < 100 && future.key.isWellFormed());
    // The class of a value is part of its key, and of what workers tell of a result.
    const data = { constructor: { name } };
    assertEquals(await (await client.scatter(data)).result(), data);
    assertEquals(await client.submit((given: object) => given, data).result(), data);
    const controller = new AbortController();
    const waiting = client.with({ signal: controller.signal, workers: ["nobody"] }).submit(inc, 0);
    controller.abort(new Error(name));
    assertEquals(waiting.status, "cancelled");
    assertEquals(await client.submit(inc, name.length).result(), name.length + 1);
  }
});

Deno.test("Scheduler.start and LocalCluster.start reject invalid options, and name the option", async () => {
  const calls: readonly (readonly [() => Promise<AsyncDisposable>, RegExp])[] = [
    [
      () => Scheduler.start({ port: 99_999 }),
      /"port" of Scheduler\.start must be a whole number from 0 to 65535/,
    ],
    [() => Scheduler.start({ protocol: "TLS" as never }), /did you mean "tls"\?/],
    [() => LocalCluster.start({ nWorkers: 1e9 }), /"nWorkers" of LocalCluster\.start/],
    [() => LocalCluster.start({ threadsPerWorker: 1e6 }), /"threadsPerWorker"/],
  ];
  for (const [call, text] of calls) {
    const error = await call().catch((reason: unknown) => reason);
    assert(error instanceof Error);
    assertMatch(error.message, text);
  }
});
