import { assertEquals, assertThrows } from "@std/assert";
import { der, derOid, Tag } from "./der.ts";
import { isTrustedFor, readTrustSettings } from "./trust_settings.ts";

const [SERVER, CLIENT, ANY] = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"] as const;

function settings(trusted: readonly string[] | undefined, rejected: readonly string[]): Uint8Array {
  return der(
    Tag.sequence,
    ...trusted === undefined ? [] : [der(Tag.sequence, ...trusted.map(derOid))],
    ...rejected.length === 0 ? [] : [der(Tag.context, ...rejected.map(derOid))],
  );
}

Deno.test("readTrustSettings reads the trusted and the rejected usages", () => {
  for (const [trusted, rejected] of [[undefined, []], [[SERVER], [CLIENT, ANY]], [[], []]] as const) {
    assertEquals(readTrustSettings(settings(trusted, rejected)), { trusted, rejected });
  }
  assertEquals(readTrustSettings(new Uint8Array()), undefined);
  assertThrows(() => readTrustSettings(Uint8Array.of(Tag.integer, 1, 1)), SyntaxError);
});

Deno.test("isTrustedFor accepts a usage that is not rejected, and is listed if there is a list", () => {
  const cases = [
    [undefined, [], true],
    [undefined, [CLIENT], true],
    [undefined, [SERVER], false],
    [undefined, [ANY], false],
    [[SERVER], [], true],
    [[ANY], [], true],
    [[CLIENT], [], false],
    [[SERVER], [SERVER], false],
    [[], [], false],
  ] as const;
  for (const [trusted, rejected, expected] of cases) {
    assertEquals(isTrustedFor(SERVER, { trusted, rejected }), expected, `${trusted} without ${rejected}`);
  }
});
