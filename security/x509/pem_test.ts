import { assertEquals } from "@std/assert";
import { pem, readPem } from "./pem.ts";

/** 60 bytes: a whole line of base64, and part of another one. */
const BYTES = Uint8Array.from({ length: 60 }, (_, i) => i);
const [FIRST = "", SECOND = ""] = pem("X", BYTES).split("\n").slice(1, 3);

/** A block with these lines in it. */
function block(...lines: readonly string[]): string {
  return ["-----BEGIN X-----", ...lines, "-----END X-----", ""].join("\n");
}

Deno.test("readPem reads what pem wrote, and numbers blocks and their lines", () => {
  const text = `\ufeff${pem("A", BYTES)}words between\n${pem("B C", BYTES)}`;
  assertEquals(readPem(text), [
    { kind: "A", number: 1, line: 1, content: BYTES, isEncrypted: false },
    { kind: "B C", number: 2, line: 6, content: BYTES, isEncrypted: false },
  ]);
});

Deno.test("readPem finds no block if the BEGIN line is malformed", () => {
  for (
    const text of [
      "",
      "words",
      ` ${block(FIRST)}`,
      block(FIRST).replace("BEGIN X", `BEGIN ${"X".repeat(61)}`),
    ]
  ) {
    assertEquals(readPem(text), []);
  }
});

Deno.test("readPem takes lines of any length and end, and blank lines and headers where OpenSSL does", () => {
  const encrypted = "Proc-Type: 4,ENCRYPTED";
  const cases: readonly (readonly [text: string, isEncrypted: boolean])[] = [
    [block(FIRST, SECOND).replaceAll("\n", " \r\n"), false],
    [block(FIRST + SECOND), false],
    [block(FIRST.slice(0, 10), FIRST.slice(10), SECOND), false],
    [block("", FIRST, SECOND), false],
    [block(encrypted, "DEK-Info: AES-256-CBC,00", "", FIRST, SECOND), true],
    [block("Proc-Type:  4 , ENCRYPTED", "", FIRST, SECOND), true],
    [block("Proc-Type:4,ENCRYPTED", "", FIRST, SECOND), true],
  ];
  for (const [text, isEncrypted] of cases) {
    assertEquals(readPem(text), [{ kind: "X", number: 1, line: 1, content: BYTES, isEncrypted }], text);
  }
});

Deno.test("readPem says what is wrong with a block, and reads the next one", () => {
  const cases: readonly (readonly [text: string, fault: string])[] = [
    [block(), "is empty"],
    [block("AAAA?"), "has characters in it that are not base64"],
    [block("AAAAA"), "is cut off: its base64 is incomplete"],
    [block("AAAA").replace("END X", "END Y"), 'does not end with "-----END X-----", alone on its line'],
    [block("-----BEGIN Y", "AAAA"), "has no end: another block begins in it"],
    [block("Name: value", "AAAA"), "has a header, and no blank line between it and the content"],
    [
      block(FIRST, "", SECOND),
      "has lines above a blank line that are not the header of an encrypted key: remove them",
    ],
    [block("", FIRST, "", SECOND), "has a blank line in it"],
    [
      block("", SECOND, FIRST),
      "has a blank line in it, followed by lines that don't have 64 characters",
    ],
    [
      block("", FIRST + SECOND),
      "has a blank line in it, followed by lines that don't have 64 characters",
    ],
  ];
  for (const [text, fault] of cases) {
    const [bad, next] = readPem(text + block(FIRST));
    assertEquals(
      [bad?.fault, bad?.content.length, next?.fault, next?.number],
      [fault, 0, undefined, 2],
      text,
    );
  }
  const [endless] = readPem("-----BEGIN X-----\nAAAA\n");
  assertEquals(endless?.fault, 'has no end: the line "-----END X-----" is missing');
});
