import { assertEquals } from "@std/assert";
import { madePairs } from "../../tests/support/pki/third_party_certificates.ts";
import { NULL, OddCa } from "../../tests/support/pki/odd_certificates.ts";
import { concat } from "../../tests/support/tls/raw_tls.ts";
import { certificatesOf, readPems } from "../material/pem.ts";
import { canAsk, isReadable } from "./webpki.ts";

const good = await OddCa.make("our-ca");

Deno.test("isReadable accepts real certificates with all key types, whatever type ours has", async () => {
  for (const { id, ca, pairs } of madePairs()) {
    const texts = [ca, ...Object.values(pairs).map(({ cert }) => cert)].join("");
    for (const certificate of certificatesOf(await readPems(id, texts))) {
      assertEquals(isReadable(certificate, { raw: good.cert }), true, id);
    }
  }
});

Deno.test("isReadable always rejects trailing bytes, X.509 v1 and garbage", async () => {
  const v1 = await good.sign({ version: null, extensions: null }, good.keys);
  for (const raw of [concat(good.cert, NULL), v1, Uint8Array.of(1, 2, 3), new Uint8Array()]) {
    for (let i = 0; i < 2; i++) assertEquals(isReadable({ raw }, { raw: good.cert }), false);
  }
  assertEquals(isReadable({ raw: good.cert }, { raw: good.cert }), true);
});

Deno.test("canAsk detects whether the webpki test works", () => {
  assertEquals(canAsk({ raw: good.cert }), true);
  assertEquals(canAsk({ raw: Uint8Array.of(1, 2, 3) }), false); // every input gets the same error
});
