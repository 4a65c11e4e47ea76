/** Whose code `replay` runs, and who sees a failed task's error and input. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { fetchExplanation } from "../../cli/commands/explain.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { DashboardProxy } from "../../comm/http/dashboard_proxy.ts";
import type { TaskPage, TopicPage } from "../../protocol/messages/monitoring/dashboard_data.ts";
import { Client, DistributedError, Scheduler, Worker } from "../../mod.ts";
import { committed } from "../support/clusters/journaled_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";

function parse(order: { card: string; note?: string }, _extra?: unknown): string {
  if (order.card !== "fine") throw new RangeError("bad order\u001b[2J");
  return order.card;
}

Deno.test("Only a task's submitter replays it, and only its owner or an administrator sees its input", async (t) => {
  await using stack = new AsyncDisposableStack();
  stack.use(new LogWatch());
  const pki = await RuledPki.make();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const options = { host: "127.0.0.1", security: await pki.security("schedulers"), validate: true };
  const start = async (port: number) =>
    stack.use(await Scheduler.start({ ...options, port, journal: `${folder}/journal` }));
  const first = await start(0);
  const { address } = first;
  stack.use(await Worker.start(address, { nthreads: 1, security: await pki.security("workers") }));
  const connect = async (unit: string, name?: string) =>
    stack.adopt(
      await Client.connect(address, { security: await pki.security(unit, name) }),
      (client) => client.close({ cancel: true }),
    );
  const explain = async (key: string, unit: string, name?: string) => {
    const commOptions = await loadCommOptions(await pki.security(unit, name), "client");
    return await fetchExplanation({ address, commOptions, timeoutMs: 60_000 }, key);
  };
  const [alice, bob, admin] = [
    await connect("users", "alice"),
    await connect("users", "bob"),
    await connect("admins"),
  ];
  const orders = [{ card: "fine" }, { card: "4111-secret" }];
  const ofAlice = alice.with({ pure: true }).map(parse, orders)[1] ?? assert(false) as never;
  await ofAlice.exception();
  const ofBob = bob.with({ pure: true }).submit(parse, { card: "4111-secret" });
  const dependent = bob.submit((card: string) => card, ofBob);
  await dependent.exception();
  assertEquals(ofBob.key, ofAlice.key);

  const checkReplays = async () => {
    await assertRejects(() => bob.inputsOf(dependent), DistributedError, "belongs to another user");
    for (const call of [() => bob.replay(ofBob), () => admin.replay(ofAlice.key)]) {
      assertEquals((await assertRejects(call, DistributedError, "another certificate")).code, "NO_REPLAY");
    }
    const renewed = await connect("users", "alice");
    await assertRejects(() => renewed.replay(dependent.key), RangeError, "bad order");
  };
  await t.step("replay, although both want the pure task", checkReplays);

  await t.step("explain", async () => {
    for (
      const text of [await explain(dependent.key, "users", "alice"), await explain(ofAlice.key, "admins")]
    ) {
      assertMatch(text, /^Error of parse-\w+:\n {2}RangeError: bad order\\u\{1b\}\[2J\n +at /m);
      assertStringIncludes(text, "Arguments:\n  [ { card: '4111-secret' } ]");
    }
    const [ofOther, ofWatcher] = [
      await explain(ofBob.key, "users", "bob"),
      await explain(ofBob.key, "watchers"),
    ];
    assertMatch(ofOther, /bad order.*The input is not shown: only the job's owner/s);
    assertMatch(ofWatcher, /The error is not shown: .*may observe/);
    assert(!/secret/.test(ofOther) && !/secret|bad order/.test(ofWatcher));
  });

  await t.step("the preview is short, fetches no large input, and is not in a dump", async () => {
    const small = alice.submit(() => ({ card: ["5500", "computed"].join("-"), note: "n".repeat(100_000) }));
    const large = alice.submit(() => new Float64Array(1_000_000));
    const [failed] = alice.map(parse, [small], [large]);
    await failed?.exception();
    const text = await explain(failed?.key as string, "users", "alice");
    assertMatch(text, /index 0 of its map:.*5500-computed.*more characters.*Float64Array of 7\.6\d? MiB>/s);
    assert(text.length < 3000);
    assert(
      !Deno.inspect(await admin.dumpClusterState(), { depth: 20, strAbbreviateSize: Infinity }).includes(
        "5500-",
      ),
    );
    const huge = alice.submit(parse, { card: "" }, new Uint8Array(5 * 2 ** 20));
    await huge.exception();
    assertStringIncludes(await explain(huge.key, "admins"), "the arguments are too large");
  });

  await t.step("the dashboard gives observers and other users no error, output or input", async () => {
    const loud = alice.with({ key: "loud" }).submit((card: string) => {
      // deno-lint-ignore no-console
      console.log(`${card}-printed`);
      throw new Error(`${card}-thrown`);
    }, "secret");
    await loud.exception();
    const leaksTo = async (unit: string, name?: string) => {
      const commOptions = await loadCommOptions(await pki.security(unit, name), "client");
      await using proxy = await DashboardProxy.start(address, { commOptions });
      const get = async (path: string) =>
        await (await fetch(new URL(`dashboard/${path}`, proxy.link))).text();
      const job = (JSON.parse(await get("task.json?key=loud")) as TaskPage).jobs[0]?.id;
      const { topics } = JSON.parse(await get("topics.json")) as TopicPage;
      const paths = [
        ...["latest", "updates", "graph", "jobs", "tasks", "links", "refusals"].map((one) => `${one}.json`),
        ...["job", "output"].map((one) => `${one}.json?job=${job}`),
        ...["task", "error", "input"].map((one) => `${one}.json?key=loud`),
        ...topics.map((topic) => `topics.json?${new URLSearchParams({ topic })}`),
      ];
      const leaks: string[] = [];
      for (const path of paths) {
        const found = new Set((await get(path)).match(/secret(-\w+)?/g));
        if (found.size > 0) leaks.push(`${path.split(".")[0]}: ${[...found].join(" ")}`);
      }
      return leaks;
    };
    const own = ["tasks", "job"].map((one) => `${one}: secret-thrown`)
      .concat("output: secret-printed", "error: secret-thrown");
    assertEquals(await leaksTo("users", "alice"), [...own, "input: secret-thrown secret"]);
    assertEquals(await leaksTo("users", "bob"), []);
    assertEquals(await leaksTo("watchers"), []);
    loud.release();
  });

  await t.step("replay after a restart", async () => {
    await Promise.all([committed(alice), committed(bob)]);
    await first.close();
    await start(Number(new URL(address).port));
    await checkReplays();
  });
});
