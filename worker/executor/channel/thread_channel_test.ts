import { assertEquals } from "@std/assert";
import * as fc from "fast-check";
import { MessageChannel } from "node:worker_threads";
import { CHANNEL_BYTES, ThreadChannel } from "./thread_channel.ts";
import type { ThreadCommand, ThreadReport } from "./messages.ts";
import { Packer, shared, transferList } from "./batch_format.ts";

const SEED = 20261220;

/** Both ends of a channel, and the number of messages that went through its port. */
function makeLine() {
  const { port1, port2 } = new MessageChannel();
  const memory = new SharedArrayBuffer(CHANNEL_BYTES);
  let posted = 0;
  const postMessage = port1.postMessage.bind(port1);
  port1.postMessage = (...given: Parameters<typeof postMessage>) => {
    posted++;
    postMessage(...given);
  };
  const main = new ThreadChannel<ThreadCommand, ThreadReport>(port1, memory, true);
  const thread = new ThreadChannel<ThreadReport, ThreadCommand>(port2, memory, false);
  return {
    main,
    thread,
    posted: () => posted,
    async [Symbol.asyncDispose]() {
      main.close();
      thread.close();
      const closed = new Promise<void>((resolve) => port2.on("close", () => resolve()));
      port1.close();
      await closed;
    },
  };
}

function batch(text: string, ...frames: Uint8Array[]): Extract<ThreadCommand, { op: "run" }> {
  const packer = new Packer(shared);
  for (const frame of frames) packer.frame(frame);
  return { op: "run", text, bytes: packer.take() };
}

/** Receives `count` messages. Returns the JSON of batches, and the slots of other messages. */
function received(
  line: ThreadChannel<ThreadReport, ThreadCommand>,
  count: number,
): Promise<(string | number)[]> {
  if (count === 0) return Promise.resolve([]);
  const { promise, resolve } = Promise.withResolvers<(string | number)[]>();
  const all: (string | number)[] = [];
  line.listen((command) => {
    all.push(command.op === "run" ? command.text : command.op === "interrupt" ? command.slot : command.op);
    if (all.length === count) resolve(all);
  });
  return promise;
}

Deno.test("ThreadChannel delivers a small batch through shared memory, not the port", async () => {
  await using line = makeLine();
  const { promise, resolve } = Promise.withResolvers<ThreadCommand>();
  line.thread.listen(resolve);
  const sent = batch('["é\u{1F600}"]', new Uint8Array([1, 2, 3]), new Uint8Array([4]));
  line.main.post(sent, []);
  const command = await promise;
  assertEquals(line.posted(), 0);
  assertEquals(command.op === "run" && command.text, '["é\u{1F600}"]');
  assertEquals(command.op === "run" && [...new Uint8Array(command.bytes.arena, 0, 4)], [1, 2, 3, 4]);
});

Deno.test("ThreadChannel keeps messages in order across shared memory and the port", async () => {
  const message = fc.oneof(
    fc.constant("small" as const),
    fc.constant("more than the room" as const),
    fc.constant("a third of the room" as const),
    fc.constant("large frame" as const),
    fc.constant("other" as const),
    fc.constant("pause" as const),
  );
  await fc.assert(
    fc.property(fc.array(message, { minLength: 1, maxLength: 30 }), async (kinds) => {
      await using line = makeLine();
      const expected = kinds.map((kind, i) => kind === "other" ? i : kind === "pause" ? null : `${i}`)
        .filter((item) => item !== null);
      const all = received(line.thread, expected.length);
      for (const [i, kind] of kinds.entries()) {
        if (kind === "pause") await new Promise((resolve) => setTimeout(resolve));
        else if (kind === "other") line.main.post({ op: "interrupt", slot: i });
        else {
          const bytes = {
            "small": [10],
            "a third of the room": [40_001],
            "more than the room": [50_000, 50_000, 50_000],
            "large frame": [70_000],
          };
          const sent = batch(`${i}`, ...bytes[kind].map((length) => new Uint8Array(length)));
          line.main.post(sent, transferList(sent.bytes));
        }
      }
      assertEquals(await all, expected);
    }),
    { seed: SEED, numRuns: 100 },
  );
});

Deno.test("ThreadChannel queues several batches, marks the last one, and then reuses its memory", async () => {
  await using line = makeLine();
  const seen: unknown[] = [];
  line.thread.listen((command, isLast) => {
    if (command.op === "run") seen.push([command.text, new Uint8Array(command.bytes.arena)[0], isLast]);
  });
  for (let round = 0; round < 100; round++) {
    for (const i of [1, 2, 3]) line.main.post(batch("é".repeat(i), new Uint8Array(1000 + i).fill(round + i)));
    line.thread.take();
    assertEquals(seen.splice(0), [
      ["é", round + 1, false],
      ["éé", round + 2, false],
      ["ééé", round + 3, true],
    ]);
  }
  assertEquals(line.posted(), 0);
});

Deno.test("ThreadChannel delivers batches left by a thread that has exited", async () => {
  await using line = makeLine();
  const received: string[] = [];
  line.main.listen((report) => received.push(report.op));
  line.thread.post({ op: "outcomes", text: "[]", bytes: batch("").bytes as never });
  line.main.take();
  assertEquals(received, ["outcomes"]);
});

Deno.test("ThreadChannel marks the last of consecutive batches with the same op", async () => {
  await using line = makeLine();
  const seen: string[] = [];
  let next = Promise.withResolvers<void>();
  line.thread.listen(() => {}); // without a listener, the port never emits "close"
  line.main.listen(({ op }, isLast) => {
    seen.push(`${op} ${isLast}`);
    next.resolve();
  });
  for (const ops of [["outcomes"], ["outcomes", "outcomes", "calls"]] as const) {
    for (const op of ops) line.thread.post({ op, text: "[]", bytes: batch("").bytes as never });
    await next.promise;
    next = Promise.withResolvers();
  }
  assertEquals(seen, ["outcomes true", "outcomes false", "outcomes true", "calls true"]);
});
