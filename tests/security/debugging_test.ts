/** Whose code `replay` runs, and who sees a failed task's error and input. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { fetchExplanation } from "../../cli/commands/explain.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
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
    for (
      const call of [() => bob.replay(ofBob), () => bob.inputsOf(dependent), () => admin.replay(ofAlice.key)]
    ) {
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

  await t.step("replay after a restart", async () => {
    await Promise.all([committed(alice), committed(bob)]);
    await first.close();
    await start(Number(new URL(address).port));
    await checkReplays();
  });
});
