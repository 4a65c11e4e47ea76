import { assertEquals } from "@std/assert";
import { SendQueueLimits } from "./send_queue_limits.ts";

const KIB = 1024;
const limits = { queuedBytes: 1000 * KIB, queuedBytesPerHost: 3000 * KIB };

/** A stream that notes why it was dropped. */
class Stream {
  readonly reasons: string[] = [];
  readonly #backlogs: SendQueueLimits;
  readonly #host: string;

  constructor(backlogs: SendQueueLimits, host: string) {
    this.#backlogs = backlogs;
    this.#host = host;
  }

  holds(bytes: number, behind = 0): void {
    this.#backlogs.update(this.#host, this, bytes, behind);
  }

  drop(reason: string): void {
    this.reasons.push(reason);
    this.holds(0);
  }
}

Deno.test("SendQueueLimits drops a stream when too many bytes are queued behind the current batch", () => {
  const stream = new Stream(new SendQueueLimits(limits), "a");
  stream.holds(2000 * KIB, 0); // one large batch, which the peer may be reading
  stream.holds(2000 * KIB, 1000 * KIB);
  assertEquals(stream.reasons, []);
  stream.holds(2001 * KIB, 1001 * KIB);
  assertEquals(stream.reasons, [`the peer is not reading fast enough, and ${1001 * KIB} bytes are queued`]);
});

Deno.test("SendQueueLimits drops a host's largest backlogs when the host exceeds its limit", () => {
  const backlogs = new SendQueueLimits(limits);
  const streams = Array.from({ length: 40 }, () => new Stream(backlogs, "a"));
  const elsewhere = new Stream(backlogs, "b");
  elsewhere.holds(2900 * KIB);
  for (const stream of streams.slice(1)) stream.holds(70 * KIB); // 2730 KiB
  streams[0]?.holds(270 * KIB); // 3000 KiB
  assertEquals(streams.map(({ reasons }) => reasons.length).filter((count) => count > 0), []);
  streams[7]?.holds(80 * KIB);
  assertEquals([streams[0]?.reasons.length, streams[7]?.reasons.length], [1, 0]);
  assertEquals(
    streams[0]?.reasons[0],
    `peers on a are not reading fast enough, and ${3010 * KIB} bytes are queued for them`,
  );
  for (const stream of streams) stream.holds(0);
  streams[1]?.holds(3000 * KIB); // dropped streams do not count
  assertEquals([streams[1]?.reasons, elsewhere.reasons], [[], []]);
});

Deno.test("SendQueueLimits drops the updated stream itself if it has the largest backlog", () => {
  const stream = new Stream(new SendQueueLimits(limits), "a");
  stream.holds(3001 * KIB);
  assertEquals(stream.reasons, [
    `peers on a are not reading fast enough, and ${3001 * KIB} bytes are queued for them`,
  ]);
});
