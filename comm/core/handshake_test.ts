import { assert, assertEquals, assertThrows } from "@std/assert";
import { EVENT_LOOP } from "../../internal/async/event_loop_id.ts";
import { MINOR_RELEASE, VERSION } from "../../internal/versions.ts";
import { encodeFrames } from "../../protocol/framing/frames.ts";
import { encodeMessage } from "../../protocol/framing/message.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { CommPair } from "../../tests/support/network/comm_pair.ts";
import type { HandshakeInfo } from "./comm.ts";
import {
  HandshakeError,
  handshakeInfo,
  isPython,
  negotiate,
  parseHandshake,
  releaseMismatch,
} from "./handshake.ts";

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
    assertEquals(info.javascript, { protocol: 1, wire: 22, version: VERSION, loop: EVENT_LOOP }, id);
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
  const known = { protocol: 1, version: "1.2.3-rc.1", loop: "l", silence: 30_000 } as const;
  assertEquals(parseHandshake({ ...message, javascript: { ...known, more: 2 } }).javascript, known);
  const odd = { version: "1.2.3\nforged line", loop: 1, silence: -1 };
  assertEquals(parseHandshake({ ...message, javascript: odd }).javascript, { protocol: 1 });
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
  const pair = await CommPair.make("tcp", { handshake: { compression: "lz4" } });
  const payload = new Serialized({ serializer: "x" }, [new Uint8Array(200_000)]);
  await pair.client.write({ payload });
  const received = (await pair.server.read() as { payload: Serialized }).payload;
  assertEquals(received.header["compression"], ["lz4"]);
  assert(received.nbytes < 2000, `${received.nbytes} bytes came`);
  assertEquals([pair.client.peerInfo.compression, pair.server.peerInfo.compression], ["lz4", "lz4"]);
  await pair[Symbol.asyncDispose]();
});

Deno.test("releaseMismatch accepts Python and every patch of this minor release, and nothing else", () => {
  const peer = (javascript: unknown) =>
    parseHandshake({ compression: null, "pickle-protocol": 5, javascript });
  assertEquals(releaseMismatch(peer(undefined)), undefined);
  assertEquals(releaseMismatch(peer({ version: `${MINOR_RELEASE}.99` })), undefined);
  for (const version of [`${MINOR_RELEASE}0.0`, `1${MINOR_RELEASE}.0`, MINOR_RELEASE, 3, undefined]) {
    assertEquals(isPython(peer({ version })), false);
    assert(releaseMismatch(peer({ version }))?.includes(`this end runs ${VERSION}`), String(version));
  }
});
