/**
 * Escapes untrusted strings for display. Names, addresses, keys and reasons from peers end up in terminals,
 * logs and errors, where they must not inject escape sequences, forge lines or hide text.
 */

/**
 * Invisible characters, and those that affect how others are shown: control characters, line breaks,
 * bidirectional marks and zero-width characters.
 */
const HIDDEN = /[\p{C}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/gu;

function escaped(char: string): string {
  return `\\u{${char.codePointAt(0)?.toString(16)}}`;
}

/** Returns `text` on one line, with invisible characters escaped, as in `\u{202e}`. */
export function printable(text: string): string {
  return text.replaceAll(HIDDEN, escaped);
}

/** Like {@linkcode printable}, but keeps tabs and line feeds. */
export function printableLines(text: string): string {
  return text.replaceAll(HIDDEN, (char) => char === "\n" || char === "\t" ? char : escaped(char));
}
