import { assertEquals } from "@std/assert";
import { PeerConcurrencyLimit } from "./peer_concurrency_limit.ts";

Deno.test("PeerConcurrencyLimit limit the concurrent requests of a peer, in FIFO order, without affecting other peers", async () => {
  const slots = new PeerConcurrencyLimit(2);
  const order: string[] = [];
  const enter = async (peer: string, name: string) => {
    const turn = await slots.enter(peer);
    order.push(name);
    if (turn === undefined) throw new TypeError("no turn");
    return turn;
  };
  const [a, b] = [await enter("x", "a"), await enter("x", "b")];
  const later = [enter("x", "c"), enter("x", "d")] as const;
  const other = await enter("y", "other");
  assertEquals(order, ["a", "b", "other"]);
  a[Symbol.dispose]();
  const c = await later[0];
  assertEquals(order, ["a", "b", "other", "c"]);
  b[Symbol.dispose]();
  const d = await later[1];
  for (const turn of [c, d, other]) turn[Symbol.dispose]();
  const [again, more] = [await enter("x", "e"), await enter("x", "f")];
  assertEquals(order.slice(4), ["d", "e", "f"]);
  for (const turn of [again, more]) turn[Symbol.dispose]();
});

Deno.test("PeerConcurrencyLimit give no slot to a cancelled request, and release none twice", async () => {
  const slots = new PeerConcurrencyLimit(1);
  const controller = new AbortController();
  const first = slots.tryEnter("x");
  const [gone, next] = [slots.enter("x", controller.signal), slots.enter("x")];
  controller.abort();
  assertEquals([await gone, slots.tryEnter("x")], [undefined, undefined]);
  first?.[Symbol.dispose]();
  first?.[Symbol.dispose]();
  const second = await next;
  assertEquals(slots.tryEnter("x"), undefined);
  second?.[Symbol.dispose]();
  assertEquals(slots.tryEnter("x") === undefined, false);
  assertEquals(await slots.enter("x", controller.signal), undefined);
});
