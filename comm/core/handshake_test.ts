import { assert, assertEquals, assertThrows } from "@std/assert";
import { EVENT_LOOP } from "../../internal/async/event_loop_id.ts";
import { encodeFrames } from "../../protocol/framing/frames.ts";
import { encodeMessage } from "../../protocol/framing/message.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { LinkPair } from "../../tests/support/links.ts";
import type { Comm, HandshakeInfo } from "./comm.ts";
import { connect } from "./connect.ts";
import {
  FEATURES,
  HandshakeError,
  handshakeInfo,
  negotiate,
  parseHandshake,
  sharedFeatures,
  WIRE_VERSION,
  wireFault,
} from "./handshake.ts";
import { listen } from "./listen.ts";

interface Vector {
  readonly id: string;
  readonly kind: "info" | "negotiate";
  readonly message?: { readonly compression: string | null };
  readonly wire?: string;
  readonly local: string & HandshakeInfo;
  readonly peer: string;
  readonly remote: unknown;
  readonly config_compression: string | false | null;
  readonly ok?: { readonly "pickle-protocol": number; readonly compression: string | null };
  readonly error?: string;
}

const { vectors }: { readonly vectors: readonly Vector[] } = JSON.parse(
  await Deno.readTextFile(new URL("../../tests/vectors/handshake.json", import.meta.url)),
);

/** `"auto"` means lz4, as in Dask. */
function setting(compression: string | false | null): string | null {
  return compression === "auto" ? "lz4" : compression === false ? null : compression;
}

Deno.test("handshakeInfo offers compression as Dask does: never on one host", () => {
  const infos = vectors.filter(({ kind }) => kind === "info");
  assert(infos.length >= 5);
  for (const { id, local, peer, config_compression, message } of infos) {
    const info = handshakeInfo(local, peer, setting(config_compression));
    assertEquals(info.compression, message?.compression ?? null, id);
    assertEquals(info["pickle-protocol"], 5, id);
    assertEquals(
      info.javascript,
      { protocol: 1, wire: WIRE_VERSION, features: FEATURES, loop: EVENT_LOOP },
      id,
    );
  }
});

Deno.test("a Python peer's handshake is encoded byte for byte as in Dask", () => {
  for (const { id, kind, message, wire } of vectors) {
    if (kind !== "info" || wire === undefined || message === undefined) continue;
    const python = { compression: message.compression, python: [3, 11, 2], "pickle-protocol": 5 };
    const [bytes] = encodeFrames(encodeMessage(python));
    assertEquals(btoa(String.fromCharCode(...bytes ?? [])), wire, id);
  }
});

Deno.test("negotiate takes the lower pickle protocol and compression only if equal, as Dask does", () => {
  const cases = vectors.filter(({ kind }) => kind === "negotiate");
  assert(cases.length >= 8);
  for (const { id, local, remote, ok } of cases) {
    if (ok === undefined) {
      assertThrows(() => parseHandshake(remote), HandshakeError, undefined, id);
      continue;
    }
    const agreed = negotiate(local, parseHandshake(remote));
    assertEquals(
      { "pickle-protocol": agreed.pickleProtocol, compression: agreed.compression },
      ok,
      id,
    );
  }
});

Deno.test("parseHandshake recognizes peers of this package, and ignores unknown fields", () => {
  const message = { compression: null, python: [0, 0, 0], "pickle-protocol": 5 };
  assertEquals(parseHandshake({ ...message, extra: 1 }), message);
  assertEquals(parseHandshake({ ...message, javascript: { protocol: 1, more: 2 } }).javascript, {
    protocol: 1,
    wire: 1,
  });
  const known = { protocol: 1, wire: 7, loop: "l", silence: 30_000 } as const;
  assertEquals(parseHandshake({ ...message, javascript: known }).javascript, known);
  const odd = { protocol: 1, wire: 2, loop: 1, silence: -1 };
  assertEquals(parseHandshake({ ...message, javascript: odd }).javascript, { protocol: 1, wire: 2 });
  assertEquals(parseHandshake({ ...message, javascript: { protocol: 2 } }).javascript, undefined);
  assertEquals(parseHandshake({ ...message, javascript: true }).javascript, undefined);
  assertEquals(parseHandshake({ ...message, python: "3.11" }).python, []);
});

Deno.test("parseHandshake explains why a handshake is invalid", () => {
  const cases: [unknown, string][] = [
    ["hello", 'not a handshake but "hello"'],
    [null, "not a handshake but nil"],
    [[1], "not a handshake but an array"],
    [{ compression: null }, `"pickle-protocol" of the handshake is missing`],
    [{ compression: null, "pickle-protocol": 4.5 }, "not an integer"],
    [{ "pickle-protocol": 5 }, `"compression" of the handshake is missing`],
    [{ compression: { lz4: 1 }, "pickle-protocol": 5 }, "is a map, not a name"],
  ];
  for (const [message, text] of cases) assertThrows(() => parseHandshake(message), HandshakeError, text);
});

Deno.test("compression that both sides ask for is used, also against the same-host rule", async () => {
  // Both ends are on this host, so the offer is forced; what matters is that it is honoured.
  const pair = await LinkPair.make("tcp", { handshake: { compression: "lz4" } });
  const payload = new Serialized({ serializer: "x" }, [new Uint8Array(200_000)]);
  await pair.client.write({ payload });
  const received = (await pair.server.read() as { payload: Serialized }).payload;
  assertEquals(received.header["compression"], ["lz4"]);
  assert(received.nbytes < 2000, `${received.nbytes} bytes came`);
  assertEquals([pair.client.peerInfo.compression, pair.server.peerInfo.compression], ["lz4", "lz4"]);
  await pair[Symbol.asyncDispose]();
});

Deno.test("docs/wire.md describes the wire version and every feature", async () => {
  const page = await Deno.readTextFile(new URL("../../docs/wire.md", import.meta.url));
  assertEquals(page.match(/"wire": (\d+)/)?.[1], String(WIRE_VERSION));
  assertEquals(FEATURES.filter((name) => !page.includes(`\`${name}\``)), []);
});

/** The handshake option of a role that supports these features. */
function announcing(features: readonly string[]): Partial<HandshakeInfo> {
  return { javascript: { protocol: 1, wire: WIRE_VERSION, features } };
}

Deno.test("both ends of a connection agree on the features that both announce", async () => {
  const [ofServer, ofClient] = [["common", "server-only"], ["client-only", "common"]];
  const accepted = Promise.withResolvers<Comm>();
  await using listener = await listen("tcp://127.0.0.1:0", {
    onComm: accepted.resolve,
    handshake: announcing(ofServer),
  });
  await using client = await connect(listener.contactAddress, { handshake: announcing(ofClient) });
  await using server = await accepted.promise;
  assertEquals(sharedFeatures(client.peerInfo, ofClient), new Set(["common"]));
  assertEquals(sharedFeatures(server.peerInfo, ofServer), new Set(["common"]));
  assertEquals(sharedFeatures(server.peerInfo), new Set()); // this version knows none of these names
});

Deno.test("a peer with missing, unknown or malformed features is accepted, and shares none", () => {
  const ours = [undefined, [], ["unknown"], "known", [7, null], { known: true }]
    .map((features) => ({ protocol: 1, wire: 22, features }));
  const python = undefined;
  for (const javascript of [...ours, python]) {
    const peer = parseHandshake({ compression: null, "pickle-protocol": 5, javascript });
    assertEquals(wireFault(peer), undefined);
    assertEquals(sharedFeatures(peer, ["known"]), new Set());
  }
});

Deno.test("the wire version stays 22, because released peers refuse any other", () => {
  assertEquals(handshakeInfo("tcp://a", "tcp://b", null).javascript?.wire, 22);
});
