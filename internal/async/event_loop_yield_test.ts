import { assert, assertEquals, assertMatch } from "@std/assert";
import { setImmediate } from "node:timers";
import { afterSocketPoll, pauseIfBusy } from "./event_loop_yield.ts";

/** Keeps the process busy until there is a pause. */
function busyUntilPause(): Promise<void> {
  for (;;) {
    const pause = pauseIfBusy("go on");
    if (pause !== undefined) return pause;
  }
}

Deno.test("pauseIfBusy pauses after a period of uninterrupted work", async () => {
  // Retry: on a busy machine, the process can be descheduled for longer than its time budget.
  do await busyUntilPause(); while (pauseIfBusy("go on") !== undefined);
});

Deno.test("pauseIfBusy pauses work that fills every event-loop turn, although timers still fire", async () => {
  const turns = 20;
  let pauses = 0;
  for (let i = 0; i < turns; i++) {
    await new Promise((resolve) => setImmediate(resolve));
    const pause = pauseIfBusy("begin");
    if (pause !== undefined) pauses++;
    await pause;
    for (let step = 0; step < 20; step++) await undefined; // as from one message to the next
    for (const until = performance.now() + 11; performance.now() < until;);
  }
  assert(pauses > 1); // the first can be left from another test
});

Deno.test("pauseIfBusy resumes callers in FIFO order, however much work others have", async () => {
  const order: string[] = [];
  const work = async (name: string, first: Promise<void>): Promise<void> => {
    await first;
    order.push(name);
    await busyUntilPause();
    order.push(name);
  };
  await Promise.all([work("a", busyUntilPause()), work("b", busyUntilPause()), work("c", busyUntilPause())]);
  assertEquals(order, ["a", "b", "c", "a", "b", "c"]);
});

for (const [busy, other] of [["go on", "begin"], ["begin", "go on"]] as const) {
  Deno.test(`pauseIfBusy makes a "${other}" caller wait for at most one slow "${busy}" caller`, async () => {
    const first = busyUntilPause();
    const order: string[] = [];
    const slow = ["a", "b", "c"].map((name) =>
      pauseIfBusy(busy)?.then(() => {
        order.push(name);
        for (const until = performance.now() + 6; performance.now() < until;);
      })
    );
    await Promise.all([first.then(() => pauseIfBusy(other)).then(() => order.push("x")), ...slow]);
    assertMatch(order.join("").replace(/^a/, ""), /^(xa?b|bx)c$/); // "a" may be done before "x" asks
  });
}

Deno.test("pauseIfBusy ends its pause even if user code replaced the global timers", async () => {
  const { setTimeout } = globalThis;
  let isAsked = false;
  globalThis.setTimeout = (() => {
    isAsked = true;
    return 0;
  }) as unknown as typeof setTimeout;
  try {
    const pause = busyUntilPause();
    assertEquals(isAsked, false);
    await pause;
  } finally {
    globalThis.setTimeout = setTimeout;
  }
});

/** Returns which comes first on a busy event loop: the end of a pause, or data that had already arrived. */
async function firstOf(client: Deno.Conn, server: Deno.Conn): Promise<string[]> {
  const seen: string[] = [];
  let isOver = false;
  const spin = (): void => void (isOver || setImmediate(spin));
  spin();
  const reading = server.read(new Uint8Array(1)).then(() => seen.push("socket"));
  await client.write(new Uint8Array(1));
  await new Promise<void>((resolve) => afterSocketPoll(resolve));
  seen.push("pause");
  isOver = true;
  await reading;
  return seen;
}

Deno.test("afterSocketPoll delivers pending data even on a busy event loop", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  using client = await Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port });
  using server = await listener.accept();
  let seen: string[];
  let tries = 0;
  do { // a busy machine can cut a pause short
    seen = await firstOf(client, server);
  } while (seen[0] === "pause" && ++tries < 20);
  assertEquals(seen, ["socket", "pause"]);
});
