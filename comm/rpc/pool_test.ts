import { assert, assertEquals, assertRejects } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Operation, untyped } from "../../protocol/messages/types/operation_table.ts";
import { testOperations } from "../../tests/support/network/test_operations.ts";
import type { Address, RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { SCHEMES, sidesOf } from "../../tests/support/network/comm_pair.ts";
import type { Comm } from "../core/comm.ts";
import { CommClosed, CommTimeoutError } from "../core/errors.ts";
import { systemPlatform } from "../core/injected_dependencies.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { HANGS_MS } from "./pending_dials.ts";
import { RpcError } from "./errors.ts";
import { CHECK_MS, DIAL_CHECKS, DIALS_MAX } from "./adaptive_concurrency.ts";
import { ConnectionPool } from "./pool.ts";
import { Server } from "./server.ts";

/** A server whose `hold` answers when the test says so. */
class Peer implements AsyncDisposable {
  readonly held: PromiseWithResolvers<unknown>[] = [];
  readonly #server: Server;
  #address = "" as Address;
  #onHeld: PromiseWithResolvers<void> = Promise.withResolvers();
  /** Comms as the peer sees them. */
  readonly comms = new Set<Comm>();

  private constructor() {
    this.#server = new Server({
      name: "Peer",
      operations: testOperations({
        echo: (request, comm) => {
          this.comms.add(comm);
          return request["x"];
        },
        fails: () => Promise.reject(new RangeError("no")),
        hold: async (_request, comm, signal) => {
          this.comms.add(comm);
          const held = Promise.withResolvers<unknown>();
          signal.addEventListener("abort", () => held.resolve(null));
          this.held.push(held);
          this.#onHeld.resolve();
          this.#onHeld = Promise.withResolvers();
          return await held.promise;
        },
      }),
    });
  }

  static async start(scheme: keyof typeof SCHEMES = "tcp"): Promise<Peer> {
    const peer = new Peer();
    const { server } = await sidesOf(scheme);
    peer.#address = (await peer.#server.listen(SCHEMES[scheme], server)).contactAddress;
    return peer;
  }

  get address(): Address {
    return this.#address;
  }

  async holding(count: number): Promise<void> {
    while (this.held.length < count) await this.#onHeld.promise;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.close();
  }
}

type Ask = readonly [operation: Operation<RawMessage>, request: RawMessage];
const echo = (x: unknown): Ask => [untyped("echo"), { x }];
const hold: Ask = [untyped("hold"), {}];

for (const scheme of ["tcp", "tls", "inproc"] as const) {
  Deno.test(`ConnectionPool over ${scheme} sends sequential requests over one connection`, async () => {
    await using peer = await Peer.start(scheme);
    await using pool = new ConnectionPool((await sidesOf(scheme)).client);
    for (let i = 0; i < 5; i++) assertEquals(await pool.call(peer.address, ...echo(i)), i);
    assertEquals([pool.open, pool.active, peer.comms.size, pool.openComms.length], [1, 0, 1, 1]);
  });
}

Deno.test("ConnectionPool uses several connections for concurrent requests, and keeps them", async () => {
  await using peer = await Peer.start();
  await using pool = new ConnectionPool();
  const replies = [1, 2, 3].map(() => pool.call(peer.address, ...hold));
  await peer.holding(3);
  assertEquals([pool.open, pool.active], [3, 3]);
  for (const [i, held] of peer.held.entries()) held.resolve(i);
  assertEquals((await Promise.all(replies)).sort(), [0, 1, 2]);
  assertEquals([pool.open, pool.active], [3, 0]);
  assertEquals(await pool.call(peer.address, ...echo("again")), "again");
  assertEquals(pool.open, 3);
});

Deno.test("ConnectionPool serves a hundred requests at once over TLS", async () => {
  await using peer = await Peer.start("tls");
  await using pool = new ConnectionPool({ ...(await sidesOf("tls")).client, timeout: "5 minutes" });
  const numbers = Array.from({ length: 100 }, (_, x) => x);
  assertEquals(await Promise.all(numbers.map((x) => pool.call(peer.address, ...echo(x)))), numbers);
  assertEquals([pool.open, pool.active], [peer.comms.size, 0]);
});

Deno.test("ConnectionPool closes idle connections to make room for others", async () => {
  await using one = await Peer.start();
  await using two = await Peer.start();
  await using pool = new ConnectionPool({ limit: 1 });
  for (const peer of [one, two, one]) {
    assertEquals(await pool.call(peer.address, ...echo(1)), 1);
    assertEquals(pool.open, 1);
  }
  assertEquals(one.comms.size, 2);
});

Deno.test("ConnectionPool lets requests wait at its limit", async () => {
  await using peer = await Peer.start();
  await using pool = new ConnectionPool({ limit: 2 });
  const held = [pool.call(peer.address, ...hold), pool.call(peer.address, ...hold)];
  await peer.holding(2);
  const waiting = [1, 2, 3].map((x) => pool.call(peer.address, ...echo(x)));
  const controller = new AbortController();
  const givenUp = assertRejects(
    () => pool.call(peer.address, ...echo(4), controller.signal),
    Error,
    "enough",
  );
  controller.abort(new Error("enough"));
  await givenUp;
  assertEquals(pool.open, 2);
  peer.held[0]?.resolve("first");
  assertEquals(await Promise.all(waiting), [1, 2, 3]);
  peer.held[1]?.resolve("second");
  assertEquals(await Promise.all(held), ["first", "second"]);
  assertEquals(peer.comms.size, 2);
});

Deno.test("ConnectionPool keeps a connection after an error reply", async () => {
  await using peer = await Peer.start();
  await using pool = new ConnectionPool();
  await assertRejects(() => pool.call(peer.address, untyped("fails"), {}), RpcError, "RangeError: no");
  assertEquals(pool.open, 1);
  assertEquals(await pool.call(peer.address, ...echo(1)), 1);
  assertEquals(pool.open, 1);
});

Deno.test("ConnectionPool drops the connection of a cancelled request", async () => {
  await using peer = await Peer.start();
  await using pool = new ConnectionPool();
  const controller = new AbortController();
  const reply = assertRejects(() => pool.call(peer.address, ...hold, controller.signal), Error, "enough");
  await peer.holding(1);
  controller.abort(new Error("enough"));
  await reply;
  assertEquals(pool.open, 0);
  assertEquals(await pool.call(peer.address, ...echo("not the old reply")), "not the old reply");
});

Deno.test("ConnectionPool notices that an idle connection was closed, and dials again", async () => {
  await using pool = new ConnectionPool();
  await using peer = await Peer.start("inproc");
  await pool.call(peer.address, ...echo(1));
  for (const comm of peer.comms) comm.abort();
  await Promise.resolve(); // the pending read settles
  await Promise.resolve();
  assertEquals(pool.open, 0);
  assertEquals(await pool.call(peer.address, ...echo(2)), 2);
});

Deno.test("ConnectionPool drops a connection that receives an unsolicited message", async () => {
  await using pool = new ConnectionPool();
  await using peer = await Peer.start("inproc");
  await pool.call(peer.address, ...echo(1));
  for (const comm of peer.comms) await comm.write("gossip");
  await Promise.resolve();
  assertEquals(pool.open, 0);
  assertEquals(await pool.call(peer.address, ...echo(2)), 2);
});

Deno.test("ConnectionPool remove drops all connections to a peer", async () => {
  await using one = await Peer.start();
  await using two = await Peer.start();
  await using pool = new ConnectionPool();
  await pool.call(one.address, ...echo(1));
  await pool.call(two.address, ...echo(1));
  const busy = assertRejects(() => pool.call(one.address, ...hold), CommClosed);
  await one.holding(1);
  pool.remove(one.address);
  await busy;
  assertEquals(pool.openComms.map((comm) => comm.peerAddress), [two.address]);
});

Deno.test("ConnectionPool remove cancels dials, and the next request dials again", async () => {
  using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const address = `tcp://127.0.0.1:${silent.addr.port}` as Address;
  await using pool = new ConnectionPool({ timeout: 60_000 });
  for (let i = 0; i < 2; i++) {
    const waiting = assertRejects(() => pool.call(address, ...echo(1)), CommClosed, "the peer is gone");
    using _accepted = await silent.accept();
    pool.remove(address);
    await waiting;
    assertEquals(pool.open, 0);
  }
});

Deno.test("ConnectionPool releases a request's slot if dialling fails", async () => {
  await using pool = new ConnectionPool({ limit: 1 });
  const free = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const nobody = `tcp://127.0.0.1:${free.addr.port}` as Address;
  free.close();
  await assertRejects(() => pool.call(nobody, ...echo(1), undefined, { tries: 1 }), CommTimeoutError);
  await using peer = await Peer.start();
  assertEquals(pool.open, 0);
  assertEquals(await pool.call(peer.address, ...echo(1)), 1);
});

Deno.test("ConnectionPool close rejects running, dialling and queued requests, and all later ones", async () => {
  await using peer = await Peer.start();
  const silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const accepted = silent.accept();
  const pool = new ConnectionPool({ limit: 2 });
  const busy = assertRejects(() => pool.call(peer.address, ...hold), CommClosed);
  const dialling = assertRejects(
    () => pool.call(`tcp://127.0.0.1:${silent.addr.port}` as Address, ...echo(1)),
    CommClosed,
  );
  await peer.holding(1);
  const conn = await accepted;
  const waiting = assertRejects(() => pool.call(peer.address, ...echo(1)), CommClosed);
  await pool.close();
  await pool.close();
  await Promise.all([busy, dialling, waiting]);
  assertEquals(pool.open, 0);
  const error = await assertRejects(() => pool.call(peer.address, ...echo(1)), CommClosed, "is closed");
  assert(error.address === peer.address);
  conn.close();
  silent.close();
});

Deno.test("ConnectionPool retries a request for results on a new connection if the old one was silent", async () => {
  await using peer = await Peer.start();
  const looks = new Set<() => void>();
  const every = (_milliseconds: number, check: () => void) => {
    looks.add(check);
    return () => void looks.delete(check);
  };
  const platform = { ...systemPlatform, clock: { ...systemClock, every } };
  await using pool = new ConnectionPool({ platform, silenceTimeout: 10_000 });
  const asked = pool.call(peer.address, { ...untyped("hold"), hasMinRate: true }, {});
  await peer.holding(1);
  for (let i = 0; i < 8; i++) for (const check of looks) check();
  await peer.holding(2);
  peer.held[1]?.resolve("well");
  assertEquals([await asked, peer.comms.size], ["well", 2]);
});

/** A pool whose requests wait in their throttles until `check` is called. */
function poolWithLooks(network = systemPlatform.network) {
  let now = 0;
  const looks = new Set<() => void>();
  const every: Clock["every"] = (milliseconds, callback) => {
    if (milliseconds !== CHECK_MS) return systemClock.every(milliseconds, callback);
    looks.add(callback);
    return () => void looks.delete(callback);
  };
  const platform = { ...systemPlatform, network, clock: { ...systemClock, every, now: () => now } };
  const check = (after = CHECK_MS) => {
    now += after;
    for (const one of [...looks]) one();
  };
  return { pool: new ConnectionPool({ platform }), check };
}

const numbersTo = (length: number) => Array.from({ length }, (_, x) => x);

Deno.test("ConnectionPool sends many short requests over a few connections", async () => {
  await using peer = await Peer.start();
  await using pool = poolWithLooks().pool;
  const numbers = numbersTo(1000);
  assertEquals(await Promise.all(numbers.map((x) => pool.call(peer.address, ...echo(x)))), numbers);
  assertEquals(peer.comms.size, 8);
});

Deno.test("ConnectionPool opens more connections for slow requests, and reuses them", async () => {
  await using peer = await Peer.start();
  const { pool, check } = poolWithLooks();
  await using _ = pool;
  const replies = numbersTo(30).map(() => pool.call(peer.address, ...hold));
  check(); // it is still dialling
  for (const count of [8, 24, 30]) {
    await peer.holding(count);
    assertEquals(pool.open, count);
    check();
  }
  for (const held of peer.held) held.resolve(null);
  await Promise.all(replies);
  const again = numbersTo(30).map(() => pool.call(peer.address, ...hold));
  await peer.holding(60);
  for (const held of peer.held) held.resolve(null);
  await Promise.all(again);
  assertEquals(peer.comms.size, 30);
});

Deno.test("ConnectionPool waits after slow dials before it opens more connections", async () => {
  await using peer = await Peer.start();
  const { pool, check } = poolWithLooks();
  await using _ = pool;
  const replies = Promise.allSettled(numbersTo(30).map(() => pool.call(peer.address, ...hold)));
  const openAfter = async (ms: number) => {
    check(ms);
    await nextTurn(); // an admitted request starts its dial in microtasks
    return pool.open;
  };
  check(500); // this process was busy with the handshakes
  await peer.holding(8);
  assertEquals([await openAfter(CHECK_MS), await openAfter(1500), await openAfter(CHECK_MS)], [8, 8, 24]);
  await peer.holding(24);
  await pool.close();
  await replies;
});

Deno.test("ConnectionPool opens few connections at a time, however many peers it has", async () => {
  await using stack = new AsyncDisposableStack();
  const peers: Peer[] = [];
  while (peers.length < 20) peers.push(stack.use(await Peer.start("inproc")));
  await using pool = poolWithLooks().pool;
  const numbers = numbersTo(200);
  const replies = numbers.map((x) => pool.call((peers[x % 20] as Peer).address, ...echo(x)));
  const { open } = pool;
  assertEquals([await Promise.all(replies), open], [numbers, DIALS_MAX]);
});

Deno.test("ConnectionPool adds one connection at a time while requests are finishing", async () => {
  await using peer = await Peer.start();
  const { pool, check } = poolWithLooks();
  await using _ = pool;
  const replies = Promise.allSettled(numbersTo(30).map(() => pool.call(peer.address, ...hold)));
  await peer.holding(8);
  for (const held of peer.held) held.resolve(null);
  await peer.holding(16);
  check();
  await peer.holding(17);
  assertEquals(pool.open, 9);
  await pool.close();
  await replies;
});

Deno.test("ConnectionPool never queues a request behind blocking requests that depend on it", async () => {
  await using peer = await Peer.start();
  await using pool = new ConnectionPool({ limit: 20, scheduler: peer.address });
  const waits = numbersTo(50).map(() => pool.call(peer.address, { ...hold[0], mayWait: true }, {}));
  await peer.holding(20);
  assertEquals(await pool.call(peer.address, ...echo("release")), "release");
  assertEquals(peer.held.length, 20);
  for (const i of numbersTo(50)) {
    await peer.holding(i + 1);
    peer.held[i]?.resolve(null);
  }
  await Promise.all(waits);
});

Deno.test("ConnectionPool rejects queued requests on their signal, and on remove", async () => {
  await using peer = await Peer.start();
  await using pool = poolWithLooks().pool;
  const controller = new AbortController();
  const calls = numbersTo(12).map((i) =>
    pool.call(peer.address, ...hold, i === 8 ? controller.signal : undefined).catch(String)
  );
  await peer.holding(8);
  controller.abort(new Error("enough"));
  assertEquals(await calls[8], "Error: enough");
  peer.held[0]?.resolve(null);
  await peer.holding(9);
  pool.remove(peer.address);
  const ends = await Promise.all(calls);
  assertEquals(ends.filter((end) => String(end).includes("the peer is gone")).length, 10);
  assertEquals([pool.open, peer.held.length], [0, 9]);
});

Deno.test("ConnectionPool waits for dials only briefly, and fails all queued requests when the first dial fails", async () => {
  const dials: PromiseWithResolvers<Comm>[] = [];
  const connect = () => {
    const dial = Promise.withResolvers<Comm>();
    dials.push(dial);
    return dial.promise;
  };
  const { pool, check } = poolWithLooks({ ...systemPlatform.network, connect });
  await using _ = pool;
  const address = "tcp://127.0.0.1:1" as Address;
  const calls = numbersTo(100).map((x) => pool.call(address, ...echo(x)).catch(String));
  const afterLooks = async (count: number) => {
    for (let i = 0; i < count; i++) check();
    await nextTurn(); // an admitted request starts its dial in microtasks
    return dials.length;
  };
  assertEquals([await afterLooks(DIAL_CHECKS), await afterLooks(1)], [8, 24]);
  for (const dial of dials) dial.reject(new CommTimeoutError(address, "no answer"));
  assertEquals(
    [new Set(await Promise.all(calls)), dials.length],
    [new Set(["CommTimeoutError: no answer"]), 24],
  );
});

Deno.test("ConnectionPool does not hold up requests to one peer for dials that hang at another", async () => {
  await using peer = await Peer.start();
  const { network } = systemPlatform;
  const connect: typeof network.connect = (address, options) =>
    address === peer.address
      ? network.connect(address, options)
      : orAborted(new Promise<Comm>(() => {}), options?.signal);
  const { pool, check } = poolWithLooks({ ...network, connect });
  await using _ = pool;
  const toDead = numbersTo(DIALS_MAX).map((x) => pool.call(`tcp://10.0.0.${x % 3}:1` as Address, ...echo(x)));
  check(HANGS_MS);
  const replies = Promise.allSettled([
    ...toDead,
    ...numbersTo(30).map(() => pool.call(peer.address, ...hold)),
  ]);
  assertEquals(pool.open, DIALS_MAX + 8);
  await peer.holding(8);
  check();
  await peer.holding(24);
  await pool.close();
  await replies;
});

Deno.test("ConnectionPool wakes one request per free connection, and the next if that one is cancelled", async () => {
  await using peer = await Peer.start("inproc");
  await using stack = new AsyncDisposableStack();
  const others: Address[] = []; // one for each request, so that no throttle holds it back
  while (others.length < 40) others.push(stack.use(await Peer.start("inproc")).address);
  await using pool = new ConnectionPool({ limit: 1 });
  const held = pool.call(peer.address, ...hold);
  await peer.holding(1);
  let looks = 0;
  const order: unknown[] = [];
  const controllers = others.map(() => new AbortController());
  const ends = controllers.map(({ signal }, i) => {
    const check = signal.throwIfAborted.bind(signal);
    signal.throwIfAborted = () => (looks++, check());
    return pool.call(others[i] as Address, ...echo(i), signal).then((x) => order.push(x), () => {});
  });
  peer.held[0]?.resolve(null);
  await held;
  controllers[0]?.abort();
  await Promise.all(ends);
  assertEquals(order, numbersTo(40).slice(1));
  assert(looks < 12 * ends.length, `${looks} looks`);
});
