/**
 * Tests peers that present somebody else's certificate, or one that its CA should not have signed, with a
 * hand-written TLS implementation.
 */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { damageTree } from "../../../tests/support/pki/der_tree.ts";
import { claim, OddCa, publicKeyOf } from "../../../tests/support/pki/odd_certificates.ts";
import { oddLeaves } from "../../../tests/support/pki/odd_leaves.ts";
import { Random } from "../../../internal/random.ts";
import { rawDial, RawServer } from "../../../tests/support/tls/raw_tls.ts";
import { TestListener } from "../../../tests/support/tls/tls_pair.ts";
import { mutateBytes } from "../../../tests/support/fuzz/mutate.ts";
import type { ByteStream } from "../byte_stream.ts";
import { loadTlsContext } from "../../../security/live/tls_context.ts";
import { TlsRefusedError } from "../../../security/tls_errors.ts";
import { makeKeys } from "../../../security/x509/issue_certificate.ts";
import { nodeTls } from "./node_tls.ts";

const ca = await OddCa.make("our-ca");
const security = await ca.security();
const context = await loadTlsContext(security, "client");
const keys = await makeKeys();
const leaves = await oddLeaves(ca, keys);

/** Matches rustls' own refusal of the certificate or of the handshake signature, which is as good as ours. */
const UNVERIFIED =
  /refused: its certificate (?:can't be verified|.*did not prove that it has the private key)/;

function dial({ port }: RawServer): Promise<ByteStream> {
  return nodeTls.dial({ hostname: "127.0.0.1", port, context, signal: undefined });
}

/** Dials `server`, and asserts that it is refused for one of `reasons` and receives no application data. */
async function assertRefused(server: RawServer, ...reasons: readonly RegExp[]): Promise<void> {
  const error = await assertRejects(() => dial(server), TlsRefusedError);
  assert(reasons.some((reason) => reason.test(error.message)), error.message);
  assertEquals([error.side, error.final, error.kind], ["here", true, "handshake"]);
  assertEquals((await server.ends.next()).received.length, 0, "something was sent");
}

for (const { what, cert, refused, isBorderline } of leaves) {
  const reasons = refused === undefined ? [UNVERIFIED] : [UNVERIFIED, refused];

  Deno.test(`nodeTls.dial refuses a peer without the key of a certificate with this defect: ${what}`, async () => {
    for (const version of ["1.2", "1.3"] as const) {
      await using server = new RawServer(claim([cert]), version);
      await assertRefused(server, ...reasons);
    }
  });

  if (isBorderline) continue;
  const isHarmless = refused === undefined;
  Deno.test(`nodeTls.dial ${isHarmless ? "accepts" : "refuses"} the owner of a certificate with: ${what}`, async () => {
    for (const version of ["1.2", "1.3"] as const) {
      await using server = new RawServer(claim([cert], keys), version);
      if (!isHarmless) {
        await assertRefused(server, ...reasons);
        continue;
      }
      const stream = await dial(server);
      await stream.write([Uint8Array.of(1, 2, 3)]);
      await stream.close();
      assertEquals((await server.ends.next()).received.length, 3);
    }
  });
}

Deno.test("nodeTls.dial refuses a peer without the private key, however the public key is encoded", async () => {
  const seed = Math.floor(Math.random() * 2 ** 32);
  const random = new Random(seed);
  const publicKey = await publicKeyOf(keys);
  for (let i = 0; i < 200; i++) {
    const damaged = random.chance(0.5) ? damageTree(publicKey, random) : mutateBytes(publicKey, random);
    const cert = await ca.sign({ publicKey: damaged }, keys);
    await using server = new RawServer(claim([cert]), random.pick(["1.2", "1.3"]));
    const taken = await dial(server).then((stream) => (stream.abort(), true), () => false);
    assertEquals(
      [taken, (await server.ends.next()).received.length],
      [false, 0],
      `seed ${seed}, ${cert.toHex()}`,
    );
  }
});

Deno.test("nodeTls.listen refuses each altered certificate without its key, and accepts harmless ones with it", async () => {
  await using listener = await TestListener.start(security);
  for (const { what, cert, refused, isBorderline } of leaves) {
    const [dialled, { reason }] = await Promise.all([
      rawDial(listener.port, claim([cert])),
      listener.refusals.next(),
    ]);
    assertMatch(reason.message, /refused: its certificate /, what);
    assertEquals([dialled.received.length, listener.streams.left.length], [0, 0], what);
    if (isBorderline) continue;
    const dialling = rawDial(listener.port, claim([cert], keys));
    if (refused === undefined) (await listener.streams.next()).abort();
    else await listener.refusals.next();
    await dialling;
  }
  assertEquals([listener.streams.left, listener.refusals.left], [[], []]);
});
