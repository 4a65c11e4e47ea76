import { assert, assertEquals, assertRejects } from "@std/assert";
import { connect } from "../../comm/core/connect.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { Latency } from "../../comm/rpc/latency.ts";
import { Server, type ServerOptions } from "../../comm/rpc/server.ts";
import { SCHEMES, sidesOf } from "../../tests/support/network/comm_pair.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { testOperations } from "../../tests/support/network/test_operations.ts";
import { clientPool } from "./multiplexed_connection_pool.ts";

const BURST = 100;

/** A peer that always counts as high-latency, however fast it replies. */
class Far extends Latency {
  override note(): void {}
}

/** A scheduler that replies once `together` requests have arrived, and a connection pool for it. */
async function start(together: number, options: Partial<ServerOptions> = {}, distance = new Far(10)) {
  const sides = await sidesOf("tls");
  let held: (() => void)[] = [];
  let onHeld = () => {};
  const hold = async ({ x }: Record<string, unknown>, _: unknown, signal: AbortSignal) => {
    await new Promise<void>((resolve) => {
      signal.addEventListener("abort", () => resolve());
      held.push(resolve);
      onHeld();
      if (held.length < together) return;
      for (const answer of held) answer();
      held = [];
    });
    return x;
  };
  const operations = testOperations({ queue_put: hold, scatter: hold });
  const server = new Server({ name: "Scheduler", operations, takesChannels: true, ...options });
  const { contactAddress: scheduler } = await server.listen(SCHEMES.tls, sides.server);
  const first = await connect(scheduler, sides.client);
  const pool = clientPool(first, { ...sides.client, scheduler, distance, platform: systemPlatform });
  first.abort();
  const numbers = Array.from({ length: BURST }, (_, x) => x);
  const ask = (op = "queue_put") => numbers.map((x) => pool.call(scheduler, untyped(op), { x }));
  return {
    pool,
    scheduler,
    ask,
    burst: async (op?: string) => assertEquals(await Promise.all(ask(op)), numbers),
    allHeld: () => new Promise<void>((resolve) => onHeld = () => held.length === BURST && resolve()),
    carriers: () => new Set(pool.openComms.flatMap(({ carrier }) => carrier ?? [])),
    connections: () => pool.openComms.filter(({ carrier }) => carrier === undefined).length,
    async [Symbol.asyncDispose]() {
      await pool.close();
      await server.close();
    },
  };
}

Deno.test("A high-latency client sends a whole burst at once, on a few connections", async () => {
  await using peer = await start(BURST);
  for (let round = 0; round < 2; round++) {
    await peer.burst();
    assertEquals([peer.connections(), peer.carriers().size, peer.pool.openComms.length], [8, 1, BURST]);
  }
});

Deno.test("Values for workers, and all requests of a low-latency client, use no channels", async () => {
  await using far = await start(1);
  await far.burst("scatter");
  await using near = await start(1, {}, new Far(1));
  await near.burst();
  assertEquals([far.carriers().size, near.carriers().size], [0, 0]);
});

Deno.test("A burst waits for connections if the scheduler offers no channels", async () => {
  using _log = new LogWatch();
  await using peer = await start(1, { blockedHandlers: ["open_channels"] });
  await peer.burst();
  assertEquals(peer.carriers().size, 0);
});

Deno.test("A burst after a disconnect does not use the old connection", async () => {
  await using peer = await start(BURST);
  await peer.burst();
  const [old] = peer.carriers();
  peer.pool.dropIdle(peer.scheduler);
  await peer.burst();
  assert(old !== undefined && peer.carriers().size === 1 && !peer.carriers().has(old));
});

for (const how of ["close", "remove"] as const) {
  Deno.test(`${how} aborts a burst, and closes the connection of its channels`, async () => {
    await using peer = await start(Infinity);
    const held = peer.allHeld();
    const failures = peer.ask().map((asked) => assertRejects(() => asked, CommClosed));
    await held;
    const [carrier] = peer.carriers();
    await peer.pool[how](peer.scheduler);
    await Promise.all(failures);
    assertEquals(carrier?.closed, true);
  });

  Deno.test(`${how} aborts a burst whose connection is being dialled`, async () => {
    await using peer = await start(Infinity);
    const failures = peer.ask().map((asked) => assertRejects(() => asked, CommClosed));
    await peer.pool[how](peer.scheduler);
    await Promise.all(failures);
  });
}
