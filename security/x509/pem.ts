/**
 * The package's only PEM parser and writer. It accepts what OpenSSL, and thus Python's `ssl`, accepts: text
 * between blocks, trailing spaces, lines of any length, LF and CRLF. Blocks that OpenSSL rejects get a
 * `fault`. Deno's own parser differs from both, so it is only given PEM that this module re-encoded.
 *
 * The rules are those of OpenSSL's `PEM_read_bio` (`crypto/pem/pem_lib.c`); `tests/tls/pem_test.ts` compares
 * the two. One rule is stricter here: a `-` inside a block is an error, whereas OpenSSL silently drops what
 * follows.
 */

/** One block of a PEM text. */
export interface PemBlock {
  /** Label, such as `CERTIFICATE`. */
  readonly kind: string;
  /** Position of the block in the text, starting at 1. */
  readonly number: number;
  /** Number of the block's first line, starting at 1. */
  readonly line: number;
  /** Content; empty if it can't be decoded. */
  readonly content: Uint8Array<ArrayBuffer>;
  /** Whether a header says that the content is encrypted. */
  readonly isEncrypted: boolean;
  /** Why the block is malformed, as a phrase such as "has no end". It never quotes the content. */
  readonly fault?: string;
}

/** Starts a block when it is at the start of a line. */
export const BEGIN = "-----BEGIN ";
/**
 * Matches the first line of a block. The label's length is limited because, with CR-only line endings, a
 * whole key would be on this line, and labels appear in error messages.
 */
const FIRST_LINE = /^-----BEGIN ([\w .]{1,60})-----$/;
const END = "-----END ";
const DASHES = "-----";
/** Characters that OpenSSL trims from line ends: control characters, spaces, and all non-ASCII characters. */
const LINE_END = /[\0-\x20\x80-\uffff]+$/;
/** Length that OpenSSL requires of base64 lines that follow a blank line. */
const STRICT_LENGTH = 64;
const NOTHING = new Uint8Array();

/** Returns all blocks of `text`, including malformed ones. */
export function readPem(text: string): PemBlock[] {
  const lines = text.replace(/^\ufeff/, "").split("\n").map((line) => line.replace(LINE_END, ""));
  const blocks: PemBlock[] = [];
  for (let at = 0; at < lines.length; at++) {
    const [, kind] = FIRST_LINE.exec(lines[at] ?? "") ?? [];
    if (kind === undefined) continue;
    const [number, line] = [blocks.length + 1, at + 1];
    const from = at + 1;
    for (at = from; at < lines.length && lines[at]?.startsWith(END) === false;) at++;
    blocks.push({ kind, number, line, ...contentOf(lines.slice(from, at), lines[at], kind) });
  }
  return blocks;
}

type Content = Pick<PemBlock, "content" | "isEncrypted" | "fault">;

/** @param end The line that ends the block; undefined if there is none. */
function contentOf(lines: readonly string[], end: string | undefined, kind: string): Content {
  if (end === undefined) return bad(`has no end: the line "${END}${kind}${DASHES}" is missing`);
  if (end !== `${END}${kind}${DASHES}`) {
    return bad(`does not end with "${END}${kind}${DASHES}", alone on its line`);
  }
  if (lines.some((line) => line.startsWith(BEGIN))) return bad("has no end: another block begins in it");
  const blank = lines.indexOf("");
  if (blank < 0) {
    return lines.some((line) => line.includes(":"))
      ? bad("has a header, and no blank line between it and the content")
      : decoded(lines.join(""));
  }
  const [header, content] = [lines.slice(0, blank), lines.slice(blank + 1)];
  if (content.includes("")) return bad("has a blank line in it");
  if (
    content.some(({ length }, at) =>
      length > STRICT_LENGTH || (length < STRICT_LENGTH && at + 1 < content.length)
    )
  ) {
    return bad(`has a blank line in it, followed by lines that don't have ${STRICT_LENGTH} characters`);
  }
  if (header.length === 0) return decoded(content.join(""));
  return /^Proc-Type:\s*4\s*,\s*ENCRYPTED/.test(header[0] ?? "")
    ? { ...decoded(content.join("")), isEncrypted: true }
    : bad("has lines above a blank line that are not the header of an encrypted key: remove them");
}

function decoded(text: string): Content {
  const base64 = text.replaceAll(/[ \t\r]/g, "");
  if (base64 === "") return bad("is empty");
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(base64)) return bad("has characters in it that are not base64");
  if (base64.length % 4 !== 0) return bad("is cut off: its base64 is incomplete");
  return { content: Uint8Array.fromBase64(base64), isEncrypted: false };
}

function bad(fault: string): Content {
  return { content: NOTHING, isEncrypted: false, fault };
}

/** Returns the PEM text of `content`, with a newline at its end. */
export function pem(kind: string, content: Uint8Array): string {
  const lines = content.toBase64().match(/.{1,64}/g) ?? [];
  return `${BEGIN}${kind}${DASHES}\n${lines.join("\n")}\n${END}${kind}${DASHES}\n`;
}
