/** Recognizes the text of a join token, however it was pasted. */

/** What terminals, mail and chat programs put into or around a long line. */
const PASTED = /\\[rn]|[\s\u00ad\u200b-\u200d\u2060"'`‘’“”<>\\]/g;

/** Returns `text` without spaces, line breaks and quotes. */
export function unwrapped(text: string): string {
  return text.replaceAll(PASTED, "");
}

/** Whether `text` may be a token or a large part of one, and so must not be quoted in a message. */
export function looksLikeToken(text: string): boolean {
  return /dasktoken\d+_[\w-]{16}|[\w-]{256}/.test(unwrapped(text));
}
