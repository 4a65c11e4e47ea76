import { assertEquals, assertRejects } from "@std/assert";
import type { Grant } from "../../protocol/messages/types/access_grant.ts";
import { MessageTooLarge, UNLIMITED } from "../../protocol/framing/message_limits.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { CommPair } from "../../tests/support/network/comm_pair.ts";
import { DEFAULT_CONNECTION_LIMITS } from "./limits/limits.ts";
import { messageLimitsFor, parseMessageLimits } from "./message_limits.ts";

const observer: Grant = { role: "client", access: "observe" };
const submitter: Grant = { role: "client", access: "submit" };
const worker: Grant = { role: "worker", access: "observe" };
const scheduler: Grant = { role: "scheduler", access: "observe" };

Deno.test("messageLimitsFor gives observers small limits, and others larger ones on streams than in requests", () => {
  const values = (grant: Grant | undefined, isAccepted: boolean) => {
    const { request, stream } = messageLimitsFor(DEFAULT_CONNECTION_LIMITS, grant, isAccepted);
    return [request.values, stream.values];
  };
  assertEquals(values(observer, true), [10_000, 10_000]);
  for (const grant of [undefined, submitter, worker]) {
    assertEquals(values(grant, true), [250_000, 10_000_000]);
  }
  // Answers can be about the whole cluster.
  assertEquals(values(scheduler, false), [10_000_000, 10_000_000]);
});

Deno.test("messageLimitsFor never allows more than the settings", () => {
  const limits = {
    ...DEFAULT_CONNECTION_LIMITS,
    messageValues: 100_000,
    messageBytes: 65_536,
    messageFrames: 16,
  };
  const configured = { values: 100_000, bytes: 65_536, frames: 16 };
  const { request, stream } = messageLimitsFor(limits, submitter, true);
  assertEquals([request, stream], [configured, configured]);
  assertEquals(messageLimitsFor(limits, observer, true).request, { ...configured, values: 10_000 });
});

Deno.test("parseMessageLimits treats non-numbers as unlimited, and raises low limits to the minimum", () => {
  const announced = { request: { bytes: 2 ** 30, frames: -1, values: 5 }, stream: "none", more: 1 };
  assertEquals(parseMessageLimits(announced), {
    request: { bytes: 2 ** 30, frames: Infinity, values: 10_000 },
    stream: UNLIMITED,
  });
  assertEquals(parseMessageLimits(undefined), undefined);
});

Deno.test("Comm.write rejects a message above the peer's limits, and the connection stays open", async () => {
  const limits = { messageValues: 100_000, messageFrames: 20, messageBytes: 70_000 };
  await using pair = await CommPair.make("tcp", { limits });
  const { client, server } = pair;
  assertEquals(client.peerLimits, { values: 100_000, frames: 20, bytes: 70_000 });
  const payloads = Array.from({ length: 10 }, () => new Serialized({}, [new Uint8Array(1)]));
  for (
    const [message, what] of [
      [Array(100_001).fill(0), "100001 values"],
      [payloads, "21 frames"],
      ["x".repeat(70_000), "70005 bytes"],
    ]
  ) {
    await assertRejects(() => client.write(message), MessageTooLarge, `a message of ${what}`);
  }
  await client.write("next");
  assertEquals(await server.read(), "next");
});

Deno.test("Comm.becomeStream raises the limits of both ends", async () => {
  await using pair = await CommPair.make("tcp");
  const { client, server } = pair;
  const much = Array(250_001).fill(0);
  await assertRejects(() => client.write(much), MessageTooLarge, "the peer accepts at most 250000");
  server.becomeStream();
  client.becomeStream();
  const written = client.write(much);
  assertEquals((await server.read() as unknown[]).length, much.length);
  await written;
});

Deno.test("Comm.peerLimits of an in-process comm are unlimited", async () => {
  await using pair = await CommPair.make("inproc");
  assertEquals(pair.client.peerLimits, UNLIMITED);
});
