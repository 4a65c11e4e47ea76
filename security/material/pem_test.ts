import { Buffer } from "node:buffer";
import { assertEquals, assertRejects } from "@std/assert";
import { pem } from "../x509/pem.ts";
import { readPems } from "./pem.ts";
import { SecurityError } from "./errors.ts";

const CONTENT = new Uint8Array(100).fill(7);
const TEXT = pem("PRIVATE KEY", CONTENT);

async function read(content: string | Uint8Array) {
  const path = await Deno.makeTempFile();
  try {
    await Deno.writeFile(path, Buffer.from(content));
    return await readPems("tlsClientKey", path);
  } finally {
    await Deno.remove(path);
  }
}

Deno.test("readPems reads UTF-16, and line breaks that are written out", async () => {
  const escaped = TEXT.replaceAll("\n", "\\n");
  const sources = [
    await read(Buffer.from(`\ufeff${TEXT}`, "utf16le")),
    await read(`${escaped}\n`),
    await read(TEXT.replaceAll("\n", "\\r\\n")),
    await readPems("tlsClientKey", escaped),
  ];
  for (const { blocks } of sources) assertEquals(blocks.map(({ content }) => content), [CONTENT]);
});

Deno.test("readPems refuses UTF-16 without a byte order mark, and says so", async () => {
  const refused = () => read(Buffer.from(TEXT, "utf16le"));
  await assertRejects(refused, SecurityError, "UTF-16 without a byte order mark; save it as UTF-8");
});

Deno.test("readPems gives only hints that are true of the file", async () => {
  for (
    const [content, hint] of [
      ["\n", "; it is empty"],
      ["\x01\x02\0binary", ""],
      [TEXT.replaceAll("\n", "\r"), "; its lines end with CR alone: save it with LF or CRLF"],
      [TEXT.replaceAll("\n", " "), "; it has no line breaks, which PEM needs"],
      [`key: |\n  ${TEXT}`, '; line 2 must be "-----BEGIN …-----" with nothing before or after it'],
      [btoa(TEXT), '; it is PEM encoded in base64: decode it with "base64 -d"'],
    ] as const
  ) assertEquals((await read(content)).hint, hint);
  // A key in base64 is not taken for a path, which an error would print.
  assertEquals((await readPems("tlsClientKey", btoa(TEXT))).label, '"tlsClientKey" (PEM text)');
});
