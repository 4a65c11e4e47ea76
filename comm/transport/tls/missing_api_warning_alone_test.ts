/** These tests hide private APIs of Deno from the whole process, and each warning is logged only once. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Server, Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { TlsRefusedError } from "../../../security/tls_errors.ts";
import { LogWatch } from "../../../tests/support/logs.ts";
import { claim, NULL, OddCa } from "../../../tests/support/pki/odd_certificates.ts";
import { concat, RawServer } from "../../../tests/support/tls/raw_tls.ts";
import { dialAs, StreamPair } from "../../../tests/support/tls/tls_pair.ts";
import { checkServerInternals, checkSocketInternals } from "./missing_api_warning.ts";
import { field } from "./node_internals.ts";

const ca = await OddCa.make("our-ca");
const security = await ca.security();

/** Returns the names that the log reports as missing, in order. */
function missingNames({ lines }: LogWatch): string[] {
  return lines.flatMap((line) => / - WARNING - Deno \S+ lacks "(\w+)"/.exec(line)?.[1] ?? []);
}

/** Removes a method from the handles of all TLS sockets until the result is disposed. */
function hideHandleMethod(name: string): Disposable {
  const socket = new TLSSocket(undefined as unknown as Socket);
  const prototype: object = Object.getPrototypeOf(field(socket, "_handle"));
  socket.destroy();
  const method = Object.getOwnPropertyDescriptor(prototype, name);
  assert(method !== undefined && Reflect.deleteProperty(prototype, name), `cannot hide ${name}`);
  return { [Symbol.dispose]: () => void Object.defineProperty(prototype, name, method) };
}

Deno.test("TLS connections warn about nothing on this Deno", async () => {
  using log = new LogWatch();
  await using _pair = await StreamPair.make(security);
  assertEquals(missingNames(log), []);
});

Deno.test("Without the list of a peer's certificates, TLS warns once and still refuses forgeries", async () => {
  using log = new LogWatch();
  using _hidden = hideHandleMethod("getPeerCertificateChain");
  for (let i = 0; i < 2; i++) {
    await using pair = await StreamPair.make(security);
    await pair.dialled.write([Uint8Array.of(7)]);
    assertEquals((await pair.accepted.read())?.[0], 7);
  }
  assertEquals(missingNames(log), ["getPeerCertificateChain"]);
  assertMatch(log.lines.join("\n"), /only the certificates that getPeerCertificate returns are searched/);

  const withoutKey = claim([concat((await ca.issue()).cert, NULL)]);
  const noCa = await ca.intermediate("v1", { version: null, extensions: null });
  const below = await noCa.issue();
  for (const forgery of [withoutKey, claim([below.cert, noCa.cert], below.keys)]) {
    await using server = new RawServer(forgery);
    await assertRejects(() => dialAs(security, server.port), TlsRefusedError);
    assertEquals((await server.ends.next()).received.length, 0);
  }
});

Deno.test("Every other private name is reported once when it is missing", () => {
  using log = new LogWatch();
  const shown = { sent: [], linked: undefined };
  const bare = { authorized: true };
  const incomplete = {
    ...bare,
    _parent: {},
    _handle: { _nativeTcpHandle: { readStart() {}, readStop() {} } },
  };
  for (const socket of [bare, incomplete, bare, incomplete]) {
    checkSocketInternals(socket as TLSSocket, shown, true);
    checkServerInternals({} as Server);
  }
  assertEquals(missingNames(log), [
    "verifyError",
    "receive",
    "setHandle",
    "_nativeTcpHandle",
    "_parent",
    "listen",
    "getBytesRead",
    "writeBuffer",
    "owner_symbol",
  ]);
});
