/** Peers that send as much as they may, and more; real processes. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import { Scheduler } from "../../mod.ts";
import { encodeFrames } from "../../protocol/framing/frames.ts";
import { encodeMessage } from "../../protocol/framing/message.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { flat } from "../support/fuzz/corpus.ts";
import { Victims } from "../support/fuzz/victims.ts";
import { RawPeer } from "../support/peers/raw_peer.ts";
import { LogWatch } from "../support/logs.ts";

const MIB = 2 ** 20;
/** Values of a request that is just small enough. */
const MOST = 240_000;

/** What a role answers to a message that is sent as these frames. */
async function answerTo(address: string, frames: readonly Uint8Array[]): Promise<unknown> {
  using peer = await RawPeer.greet(address);
  await peer.send(flat(encodeFrames(frames)));
  return await peer.read();
}

function errorText(answer: unknown): string {
  return isRecord(answer) ? String(answer["exception_text"]) : "no error";
}

Deno.test("A scheduler and a worker withstand messages that expand to far more than their encoded size", async () => {
  await using victims = await Victims.start({ scheme: "tcp" });
  const references = (index: number) =>
    encodeMsgpack({ op: "ncores", x: Array(2200).fill({ __Serialized__: index }) });
  const header = encodeMsgpack({ "num-sub-frames": 0, "x": Array(35_000).fill({}) });
  const attacks: readonly (readonly [frames: readonly Uint8Array[], reason: RegExp])[] = [
    [[references(1), header], /frame 1 belongs to two payloads/],
    [encodeMessage({ op: "ncores", x: Array(9_900_000).fill({}) }), /more than \d+ values/],
    [
      encodeMessage({ op: "ncores", x: new Set(Array.from({ length: 100_000 }, (_, i) => i)) }),
      /more than 1000 numeric keys/,
    ],
    [
      encodeMessage({ op: "register-client", client: "x".repeat(15 * MIB), reply: true }),
      /"client\\?" must be a name/,
    ],
  ];
  for (const role of [victims.scheduler, victims.worker]) {
    for (const [frames, reason] of attacks.slice(0, role === victims.worker ? 3 : 4)) {
      assertMatch(errorText(await answerTo(role.address, frames)), reason);
    }
    // Each of these maps would take 12 KB if it were an array.
    const maps = encodeMessage({ op: "identity", x: Array(MOST / 3).fill({ 1000: 1 }) });
    assert(isRecord(await answerTo(role.address, maps)));
  }
  assertEquals(await victims.client.submit((x: number) => x + 1, 1).result({ timeout: "60s" }), 2);
  assert(await victims.end(), victims.lastWords);
});

Deno.test("A scheduler does not retain unused fields of a registration", async () => {
  await using victims = await Victims.start({ scheme: "tcp" });
  const { scheduler } = victims;
  const before = (await scheduler.memory()).heap;
  using peers = new DisposableStack();
  const versions = { host: { junk: Array(MOST).fill({}) } };
  for (let i = 0; i < 7; i++) {
    const peer = peers.use(await RawPeer.greet(scheduler.address));
    await peer.write({ op: "register-client", client: `hostile-${i}`, versions, reply: false });
    assert(Array.isArray(await peer.read())); // it is a client from now on
  }
  const grown = (await scheduler.memory()).heap - before;
  assert(grown < 16 * MIB, `${grown / MIB} MiB more`); // it was 14 MiB for each
});

Deno.test("Deeply nested metrics from one worker do not break schedulerInfo for clients", async () => {
  await using victims = await Victims.start({ scheme: "tcp" });
  const { scheduler, worker, client } = victims;
  let nested: unknown = 1;
  for (let depth = 0; depth < 509; depth++) nested = [nested]; // the most that fits into a heartbeat
  const metrics = { bandwidth: { total: 1, workers: {}, types: {} }, nested, cpu: nested, load: 7 };
  const heartbeat = { op: "heartbeat_worker", address: worker.address, now: 0, metrics, executing: {} };
  const answer = await answerTo(scheduler.address, encodeMessage(heartbeat));
  assert(isRecord(answer) && answer["status"] === "OK");
  const { workers } = await client.schedulerInfo();
  assertEquals(Object.values(workers).map(({ name }) => name), ["honest"]);
});

Deno.test("A scheduler logs that it disconnects a peer whose request is too large", async () => {
  using log = new LogWatch();
  const limits = { messageBytes: 100_000 };
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp", limits });
  const request = encodeMessage({ op: "identity", beside: new Uint8Array(200_000) });
  await answerTo(scheduler.address, request).catch(() => {});
  assertMatch(await log.line(/dropped the connection from/), /at most 100000 are allowed/);
});
