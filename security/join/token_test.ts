import { assert, assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { inspect } from "node:util";
import { JoinPki } from "../../tests/support/pki/join_pki.ts";
import { SecurityError } from "../material/errors.ts";
import { checkSecurity } from "../security.ts";
import { parseCertificate } from "../x509/certificate.ts";
import { identityOf } from "../x509/identity.ts";
import { decodeToken, encodeToken, looksLikeToken, tokenContext } from "./token.ts";

const ADDRESS = "tls://[fd00::5]:9000";
const pki = await JoinPki.make();
const text = await pki.token(ADDRESS, { allowSubmit: true });
const token = decodeToken(text);

Deno.test("decodeToken gives the address, the scheduler, the CAs and the terms of a token", async () => {
  assertEquals(
    [token.address, token.schedulerIdentity, token.ca, token.allowSubmit],
    [ADDRESS, identityOf(parseCertificate(pki.security.tlsSchedulerCert ?? "")), pki.authority.cert, true],
  );
  assertEquals(
    Math.round((token.expires.getTime() - parseCertificate(token.cert).validFrom.getTime()) / 60_000),
    65,
  );
  assertEquals(decodeToken(await pki.token(ADDRESS)).allowSubmit, false);
  const ca = token.ca + (await JoinPki.make()).authority.cert;
  assertEquals(decodeToken(encodeToken({ ...token, ca })).ca, ca);
});

Deno.test("decodeToken reads a token as people paste and save it", () => {
  const lines = text.match(/.{1,76}/g) ?? [];
  const utf16 = Buffer.from(`\ufeff${text}\r\n`, "utf16le");
  const forms: Readonly<Record<string, string | Uint8Array>> = {
    "CRLF and a BOM": Buffer.from(`\ufeff${text}\r\n`),
    "UTF-16 LE": utf16,
    "UTF-16 BE": Buffer.from(utf16).swap16(),
    "spaces": ` \t${text}\u00a0\n\n`,
    "wrapped": lines.join("\r\n  "),
    "continued lines": lines.join("\\\n"),
    "quoted in a mail": `> ${lines.join("\n> ")}`,
    "zero-width spaces": lines.join("\u200b"),
    "JSON": JSON.stringify(`${text}\n`),
    "single quotes": `'${text}'`,
    "typographic quotes": `“${text}”`,
    "a code block": `\`\`\`\n${text}\n\`\`\``,
  };
  for (const [name, form] of Object.entries(forms)) assertEquals(encodeToken(decodeToken(form)), text, name);
});

Deno.test("decodeToken says what is wrong with other input, and never quotes it", () => {
  const changed = text.slice(0, 200) + (text[200] === "A" ? "B" : "A") + text.slice(201);
  const cases: readonly (readonly [string | Uint8Array, string])[] = [
    ["\n", "it is empty"],
    [text.slice(0, 1024), "it is cut off"],
    [text.slice(0, -2), "it is cut off"],
    [text.slice(0, 300) + text.slice(380), "a part is missing"],
    [text.slice(5), 'does not begin with "dasktoken1_"'],
    [changed, "its checksum is wrong"],
    [`${text}\n${text}`, "it has 2 tokens"],
    [`TOKEN=${text}`, "other text before"],
    [`${text}\nthanks`, "other text after"],
    [`${text}\nMade ${token.id} for ${ADDRESS}`, "other text in it or after it"],
    [text.replace("dasktoken1_", "dasktoken2_"), "another release"],
    [token.id, "only the id"],
    [token.key, "it is a certificate, key or configuration file"],
    [Buffer.from(text, "utf16le"), "UTF-16 without a byte order mark"],
  ];
  for (const [input, why] of cases) {
    const error = assertThrows(() => decodeToken(input, 'The file "t"'), SecurityError, why);
    assertStringIncludes(error.message, `The file "t" can't be used: `);
    assert(!/[\w+/-]{40}/.test(error.message), error.message);
  }
});

Deno.test("a token's key and text stay out of inspection, JSON and errors about settings", () => {
  for (const shown of [inspect(token), Deno.inspect({ token }), JSON.stringify(token)]) {
    assertStringIncludes(shown, token.id);
    assert(!shown.includes("PRIVATE"), shown);
  }
  const { message } = assertThrows(() => checkSecurity({ tlsRevoked: [text] }), SecurityError, "give its id");
  assert(!message.includes(text.slice(20, 60)));
  const names = [text, `"${text.slice(30)}"`, "dasktoken1_file", "/run/secrets/dask-token", token.id];
  assertEquals(names.map(looksLikeToken), [true, true, false, false, false]);
});

Deno.test("tokenContext refuses an expired token, and takes only TLS options from other settings", async () => {
  const expired = decodeToken(await pki.token(ADDRESS, { ttlMs: -5000 }));
  await assertRejects(() => tokenContext(expired), SecurityError, `The token ${expired.id} has expired on`);
  const context = await tokenContext(token, { ...(await JoinPki.make()).security, tlsMinVersion: "1.3" });
  assertEquals(
    [context.minVersion, context.sharedPolicy().ca, context.trust.joining.schedulerIdentity],
    ["1.3", token.ca, token.schedulerIdentity],
  );
});
