import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { TlsRefusedError } from "../../../security/tls_errors.ts";
import { claim, OddCa } from "../pki/odd_certificates.ts";
import { rawDial, RawServer } from "./raw_tls.ts";
import { dialAs, TestListener } from "./tls_pair.ts";

const ca = await OddCa.make("our-ca");
const security = await ca.security();
const good = await ca.issue();
const text = new TextEncoder();

for (const version of ["1.2", "1.3"] as const) {
  Deno.test(`RawServer speaks TLS ${version} to who trusts its certificate`, async () => {
    const echo = async (received: Uint8Array, send: (bytes: Uint8Array) => Promise<void>) =>
      await send(received);
    await using server = new RawServer(claim([good.cert], good.keys), version, echo);
    const stream = await dialAs(security, server.port);
    assertEquals(stream.tls?.protocol, `TLSv${version}`);
    const long = new Uint8Array(40_000).fill(7);
    await stream.write([text.encode("hello"), long]);
    let received = 0;
    while (received < 40_005) received += (await stream.read())?.length ?? Infinity;
    await stream.close();
    const end = await server.ends.next();
    assertEquals([end.finished, end.received.length, received], [true, 40_005, 40_005]);
  });

  Deno.test(`RawServer without the key is refused over TLS ${version}, and receives nothing`, async () => {
    await using server = new RawServer(claim([good.cert]), version);
    const error = await assertRejects(() => dialAs(security, server.port), TlsRefusedError);
    assertMatch(error.message, /did not prove that it has the private key/);
    const end = await server.ends.next();
    assertEquals([end.finished, end.received.length], [false, 0]);
  });
}

Deno.test("rawDial is taken with the key, and refused without", async () => {
  await using listener = await TestListener.start(security);
  const [taken, stream] = await Promise.all([
    rawDial(listener.port, claim([good.cert], good.keys)),
    listener.streams.next().then((stream) => (stream.abort(), stream)),
  ]);
  assertEquals([taken.finished, stream.tls?.peer.name], [true, "CN=scheduler"]);
  const refused = await rawDial(listener.port, claim([good.cert]));
  assertEquals([refused.alert, listener.streams.left.length], [51, 0]);
  await listener.refusals.next();
});
