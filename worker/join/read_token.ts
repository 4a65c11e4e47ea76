/** Reads the token that the option `join` gives. No error quotes the token. */

import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { readUserFile } from "../../internal/user_files.ts";
import { decodeToken, encodeToken, type JoinToken, looksLikeToken } from "../../security/join/token.ts";
import { SecurityError } from "../../security/material/errors.ts";

/** Maximum bytes of a token's file. A token has a few thousand. */
const FILE_BYTES_MAX = 2 ** 20;

/** Whether `text` is a token or a part of one, as opposed to a path. No file system has such long names. */
function isTokenText(text: string): boolean {
  return looksLikeToken(text) || /[^/\\]{256}/.test(text);
}

/**
 * Decodes a token, given as its text or as the path of a file or pipe. The token may have expired.
 *
 * @throws {SecurityError} If the file can't be read, or the token is damaged.
 */
export async function readToken(given: string): Promise<JoinToken> {
  if (isTokenText(given)) return decodeToken(given);
  const what = `Cannot read the token file "${given}"`;
  if (!runtime.may({ name: "read", path: given })) {
    throw new SecurityError(`${what}: add ${runtime.readFlag}=${given}`);
  }
  const bytes = await readUserFile(given, FILE_BYTES_MAX).catch((cause) => {
    const why = systemFaultOf(cause) === "absent" ? "it does not exist" : messageOf(cause);
    throw new SecurityError(`${what}: ${why}`, { cause });
  });
  return decodeToken(bytes, `The token in "${given}"`);
}

/**
 * Returns the text of the token on standard input, which is read to its end.
 *
 * @throws {SecurityError} If it has no intact token.
 */
export async function tokenFromStdin(): Promise<string> {
  if (Deno.stdin.isTerminal()) {
    runtime.print("stderr", new TextEncoder().encode("Paste the token, then press Enter and Ctrl+D\n"));
  }
  const bytes = await new Response(Deno.stdin.readable).bytes();
  return encodeToken(decodeToken(bytes, "The token on standard input"));
}
