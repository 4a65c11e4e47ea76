/** The options of a worker that joins by token. This module is loaded by every worker, so it stays small. */

import { PATH } from "../../internal/options/validators.ts";
import type { Validators } from "../../runtime/options/options.ts";

/** Options for joining a cluster with a token from `dask token`, in place of an address and certificates. */
export interface JoinOptions {
  /**
   * The token, or the path of a file that holds it. The worker makes its own key, has the scheduler sign it,
   * and renews the certificate while it runs. The token has the scheduler's address. Of `security` and the
   * TLS settings, only the versions, ciphers, socket options and revoked entries apply. Rules in the settings
   * apply if the scheduler has none.
   */
  join?: string;
  /**
   * Directory in which a joined worker keeps its key and certificates, so that its next start needs no valid
   * token. Several workers may share it. Needs `--allow-write`. Default: they are kept only in memory.
   */
  identityDirectory?: string;
}

/** Validators for {@linkcode JoinOptions}. */
export const JOIN_OPTIONS: Validators<JoinOptions> = {
  join: { wanted: "a token, or the path of its file", accepts: PATH.accepts },
  identityDirectory: PATH,
};

/** Whether a worker with these options gets its certificates from the scheduler. */
export function joinsByToken({ join, identityDirectory }: JoinOptions): boolean {
  return join !== undefined || identityDirectory !== undefined;
}
