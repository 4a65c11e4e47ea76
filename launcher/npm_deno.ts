/** Finds the Deno that npm has installed beside this package, for programs on Node and Bun. */

import { createRequire } from "node:module";
import { DistributedError, messageOf } from "../internal/errors.ts";

/**
 * Returns the path of the executable in npm's `deno` package. That package's own command is of no use here:
 * unless its install script has run, it is a Node program that does not forward signals.
 *
 * @param what Subject of the error message.
 * @throws {DistributedError} With code `"NEEDS_DENO"`, if the package is missing, or has no executable for
 * this machine.
 */
export function npmDeno(what: string): string {
  try {
    const installer = createRequire(import.meta.url)("deno/install_api.cjs") as { runInstall(): string };
    return installer.runInstall();
  } catch (cause) {
    const [why] = messageOf(cause).split("\n");
    throw new DistributedError(
      "NEEDS_DENO",
      `${what} needs Deno from npm's "deno" package: run "npm install deno" (${why})`,
      { cause },
    );
  }
}
