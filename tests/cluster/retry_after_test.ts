/** `currentTask().retryAfter` on worker processes, as a server that refuses their requests sees it. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { from } from "../../bag.ts";
import { currentTask } from "../../mod.ts";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import { pollUntil } from "../support/poll.ts";

const WAIT_MS = 1000;
/** A timer may fire a little early by the wall clock. */
const EARLY_MS = 20;
const SECONDS = { "retry-after": "1" };
/** From a server whose clock is years behind. */
const DATE = { "date": "Mon, 01 Jan 2024 10:00:00 GMT", "retry-after": "Mon, 01 Jan 2024 10:00:01 GMT" };

/** Holds the first `count` requests until all are there, and refuses them together. It echoes all others. */
function refusingServer(count: number, headers: HeadersInit) {
  const refusedAt = Promise.withResolvers<number>();
  const waits: number[] = [];
  let refused = 0;
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async ({ url }) => {
    if (refused === count) {
      waits.push(Date.now() - await refusedAt.promise);
      return new Response(new URL(url).pathname.slice(1));
    }
    if (++refused === count) refusedAt.resolve(Date.now());
    await refusedAt.promise;
    return new Response("Too Many Requests", { status: 429, headers });
  });
  const url = `http://127.0.0.1:${server.addr.port}`;
  return {
    async call(x: number): Promise<number> {
      const { signal, retryAfter } = currentTask();
      const response = await fetch(`${url}/${x}`, { signal });
      const text = await response.text();
      if (response.ok) return Number(text);
      retryAfter(response);
      throw new Error(`HTTP ${response.status}`);
    },
    assertWaited: () => assert(waits.length > 0 && Math.min(...waits) >= WAIT_MS - EARLY_MS, `${waits}`),
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
}

Deno.test("retryAfter", async (t) => {
  await using cluster = await ProcessCluster.start(3);
  const client = cluster.client;
  const rows = Array.from({ length: 100 }, (_, i) => i);

  await t.step("pauses all rows of a limited step until a date, by the server's clock", async () => {
    await using server = refusingServer(40, DATE);
    const bag = from(client, rows).map(server.call, { concurrency: 40, rate: "500/s", retries: 1 });
    assertEquals(await bag.toArray(), rows);
    server.assertWaited();
  });

  await t.step("pauses all tasks under a limit, also if the refused ones are not retried", async () => {
    await using server = refusingServer(3, SECONDS);
    const futures = client.with({ concurrency: 3, pure: false }).map(server.call, rows);
    const ends = await Promise.allSettled(futures.map((future) => future.result()));
    assertEquals(ends.filter(({ status }) => status === "rejected").length, 3);
    server.assertWaited();
  });

  await t.step("pauses a step's limit for a task that shares it, after the step has ended", async () => {
    await using server = refusingServer(1, SECONDS);
    const limit = { concurrency: 1, limitName: "api" };
    await assertRejects(() => from(client, [1]).map(server.call, limit).count(), Error, "HTTP 429");
    assertEquals(await client.with(limit).submit(server.call, 2).result(), 2);
    server.assertWaited();
  });

  await t.step("delays the retry of a task or a row without a limit", async () => {
    await using ofTask = refusingServer(1, DATE);
    await using ofRow = refusingServer(1, SECONDS);
    const results = await Promise.all([
      client.with({ retries: { times: 1, delay: "1ms" } }).submit(ofTask.call, 5).result(),
      from(client, [6]).map(ofRow.call, { retries: 1 }).toArray(),
    ]);
    assertEquals(results, [5, [6]]);
    ofTask.assertWaited();
    ofRow.assertWaited();
  });

  await t.step("ignores a malformed value with a warning, and refuses a huge one or a number", async () => {
    const limited = client.with({ concurrency: 1 });
    await using huge = refusingServer(1, { "retry-after": "86400" });
    await assertRejects(() => limited.submit(huge.call, 1).result(), RangeError, "asks to wait 86400 s");
    await using malformed = refusingServer(1, { "retry-after": "soon" });
    assertEquals(await limited.with({ retries: 1 }).submit(malformed.call, 1).result(), 1);
    await pollUntil(() => cluster.logs.includes('The Retry-After value "soon" is ignored'));
    const error = await limited.submit(() => currentTask().retryAfter(30 as never)).exception();
    assertMatch(String(error), /^TypeError: retryAfter takes a Response, .* such as "30"/);
  });
});
