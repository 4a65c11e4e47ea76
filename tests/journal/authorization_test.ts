/** What a peer with another certificate may not do to the sessions and workers in a journal. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { Client, RpcError, Scheduler, Worker } from "../../mod.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { LogWatch } from "../support/logs.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";

/** Starts a scheduler with a journal under authorization rules. `stack` owns everything. */
async function ruledCluster(stack: AsyncDisposableStack) {
  stack.use(new LogWatch());
  const pki = await RuledPki.make();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const options = { host: "127.0.0.1", security: await pki.security("schedulers"), validate: true };
  const start = async (port: number, name = "journal") =>
    stack.use(await Scheduler.start({ ...options, port, journal: `${folder}/${name}` }));
  const poolOf = async (unit: string) =>
    stack.use(new ConnectionPool(await loadCommOptions(await pki.lenient(unit, "another"), "client")));
  return { pki, start, poolOf, scheduler: await start(0) };
}

function portOf(address: string): number {
  return Number(new URL(address).port);
}

Deno.test("A peer with another certificate can neither read nor block a client's request slots", async () => {
  await using stack = new AsyncDisposableStack();
  const { pki, scheduler: { address }, poolOf } = await ruledCluster(stack);
  const client = stack.use(await Client.connect(address, { security: await pki.security("users") }));
  const variable = client.variable<number>("v");
  await variable.set(1);
  const other = await poolOf("users");
  for (const number of [1, 1000]) {
    const request = { name: "e", request_id: [client.id, 0, number] };
    await assertRejects(() => other.call(address, untyped("event_is_set"), request), RpcError, "certificate");
  }
  assertEquals(await variable.get(), 1);
});

Deno.test("A worker can neither remove an absent worker, nor claim its name or address", async (t) => {
  await using stack = new AsyncDisposableStack();
  const { pki, scheduler: first, start, poolOf } = await ruledCluster(stack);
  const options = { name: "alice", nthreads: 1, security: await pki.security("workers") };
  const absent = stack.use(await Worker.start(first.address, options));
  await first.close();
  await absent.close();
  const { address } = await start(portOf(first.address));

  for (
    const [what, place] of [["name", { name: "alice" }], ["port", { port: portOf(absent.address) }]] as const
  ) {
    await t.step(`its ${what}, with another certificate`, async () => {
      const security = await pki.security("workers", "another");
      const register = async () =>
        stack.use(await Worker.start(address, { nthreads: 1, security, ...place }));
      await assertRejects(register, Error, "registered with another certificate");
    });
  }
  await t.step("its address, unchecked", async () => {
    // A worker of another cluster now listens at the address.
    const elsewhere = await start(0, "other");
    stack.use(await Worker.start(elsewhere.address, { ...options, port: portOf(absent.address) }));
    const security = await pki.security("workers", "another");
    const claim = {
      nthreads: 1,
      security,
      listenAddress: "tls://127.0.0.1:0",
      contactAddress: absent.address,
    };
    await using claimant = await Worker.start(address, claim);
    assert(isRelayed(claimant.address), claimant.address);
  });
  await t.step("its registration", async () => {
    const other = await poolOf("workers");
    const unregister = () => other.call(address, untyped("unregister"), { address: absent.address });
    await assertRejects(unregister, RpcError, "may not act for the worker");
  });
  await t.step("but a worker with the same names in its certificate replaces it", async () => {
    stack.use(await Worker.start(address, options));
  });
});
