/** The flags of a worker that joins by token. */

import type { JoinOptions } from "../../worker/driver/join_options.ts";
import { type Flags, type ParsedFlags, UsageError } from "./flags.ts";

/** Definitions of `--join` and `--identity-directory`. */
export const JOIN_FLAGS: Flags = {
  join: {
    type: "string",
    value: "FILE|-",
    help:
      'File with a token from "dask token", in place of ADDRESS and certificates; "-" reads standard input',
  },
  "identity-directory": {
    type: "string",
    value: "FOLDER",
    help: "Folder for the key and certificate of a joined worker, so that its next start needs no token; " +
      "needs --allow-write [in memory]",
  },
};

/** Flags that a token makes unnecessary. */
const REPLACED = ["scheduler-file", "tls-ca-file", "tls-cert", "tls-key", "tls-crl-file"];

/** A token has more characters than this. Shorter arguments are not examined, which saves loading modules. */
const TOKEN_LENGTH_MIN = 200;

/**
 * Refuses a command line that contains a token, before another error can quote it.
 *
 * @throws {UsageError}
 */
export async function refuseTokenArguments(args: readonly string[]): Promise<void> {
  const long = args.filter((arg) => arg.length > TOKEN_LENGTH_MIN);
  if (long.length === 0) return;
  const { looksLikeToken } = await import("../../security/join/token.ts");
  if (!long.some((arg) => looksLikeToken(arg.replace(/^--[\w-]+=/, "")))) return;
  throw new UsageError(
    "a token can't be given on the command line, where other users of this machine can read it. Save it " +
      'in a file and use --join FILE, or use "--join -" and send it to standard input',
  );
}

/**
 * Returns the options for joining; undefined if the worker does not join by token. Reads standard input for
 * `--join -`.
 *
 * @throws {UsageError} If another flag conflicts.
 * @throws {SecurityError} If standard input has no token.
 */
export async function joinFromFlags({ text }: ParsedFlags): Promise<JoinOptions | undefined> {
  const { join, "identity-directory": identityDirectory } = text;
  if (join === undefined && identityDirectory === undefined) return undefined;
  const other = REPLACED.find((flag) => text[flag] !== undefined);
  if (other !== undefined) {
    throw new UsageError(
      `--${other} can't be used with --${
        join === undefined ? "identity-directory" : "join"
      }: the token has the ` +
        "scheduler's address and CA, and the scheduler sends the certificate and revocations",
    );
  }
  return {
    ...join !== undefined && {
      join: join === "-" ? await (await import("../../worker/join/read_token.ts")).tokenFromStdin() : join,
    },
    ...identityDirectory !== undefined && { identityDirectory },
  };
}
