/**
 * The bearer token that lets a monitoring system read metrics without a certificate. It is kept in a file,
 * because other users of the machine can see command lines.
 */

import { timingSafeEqual } from "node:crypto";
import { getLogger } from "../../runtime/config/logging.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { decodeTextFile, readUserFile } from "../../internal/user_files.ts";

const logger = getLogger("distributed.http");

/** Minimum length of a token in characters; a shorter one could be guessed. */
const LENGTH_MIN = 16;
/** Milliseconds for which the token is cached before the file is read again. */
const FRESH_MS = 5000;

/** A bearer token that is periodically reloaded from its file. */
export class TokenFile {
  readonly #path: string;
  #token: Uint8Array | undefined;
  #readAt = 0;
  #reading: Promise<void> | undefined;

  private constructor(path: string) {
    this.#path = path;
  }

  /**
   * Reads the token file.
   *
   * @throws {DistributedError} With code `PROBE_TOKEN`, if the file can't be read, or the token is too short.
   */
  static async open(path: string): Promise<TokenFile> {
    const file = new TokenFile(path);
    file.#token = await tokenIn(path);
    file.#readAt = performance.now();
    return file;
  }

  /** Whether an `Authorization` header contains the token. */
  async accepts(authorization: string | null): Promise<boolean> {
    const [, given] = /^Bearer +([!-~]+)$/i.exec(authorization ?? "") ?? [];
    if (given === undefined) return false;
    if (performance.now() - this.#readAt > FRESH_MS) await (this.#reading ??= this.#read());
    if (this.#token === undefined) return false;
    // Compare digests, which have equal length, so that timing reveals nothing about the token.
    const [left, right] = await Promise.all([digest(new TextEncoder().encode(given)), digest(this.#token)]);
    return timingSafeEqual(left, right);
  }

  async #read(): Promise<void> {
    try {
      this.#token = await tokenIn(this.#path);
    } catch (error) {
      if (this.#token !== undefined) logger.warning(`Monitors can't read metrics now: ${messageOf(error)}`);
      this.#token = undefined; // deleting the file revokes access
    }
    this.#readAt = performance.now();
    this.#reading = undefined;
  }
}

async function tokenIn(path: string): Promise<Uint8Array> {
  const refuse = (why: string, cause?: unknown): never => {
    throw new DistributedError("PROBE_TOKEN", `Cannot use the token in "${path}": ${why}`, { cause });
  };
  let text = "";
  try {
    text = decodeTextFile(await readUserFile(path)).trim();
  } catch (error) {
    refuse(messageOf(error), error);
  }
  if (!/^[!-~]*$/.test(text)) refuse("it must be one line of printable ASCII without spaces");
  if (text.length < LENGTH_MIN) {
    refuse(
      `it has ${text.length} characters, but needs at least ${LENGTH_MIN}; generate a token with "openssl rand -hex 32"`,
    );
  }
  return new TextEncoder().encode(text);
}

async function digest(bytes: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", new Uint8Array(bytes)));
}
