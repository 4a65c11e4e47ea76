/** The options of `Client.connect`, and their validators. */

import { SECURITY } from "../../security/absolute_files.ts";
import { CONFIG, type ConfigOption } from "../../runtime/config/config.ts";
import { BOOLEAN, PATH, TIMEOUT, type Validator } from "../../internal/options/validators.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { OF_LOCAL_CLUSTERS } from "../../runtime/options/option_homes.ts";
import { checkOptions, type Validators, withAbsolutePaths } from "../../runtime/options/options.ts";
import type { LocalClusterOptions } from "../../launcher/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { NAME, PLACE } from "../../protocol/messages/types/name_validators.ts";
import type { Security } from "../../security/security.ts";

/** Options of {@linkcode Client.connect}. */
export interface ClientOptions extends WaitOptions {
  /**
   * Certificates and policy; needed for a `tls://` address. Default for each field:
   * its setting in `distributed.comm.tls`.
   */
  security?: Security;
  /** The name of this program's job, also shown in the scheduler's logs. Default: the script's file name. */
  name?: string;
  /**
   * Path of a file in which a scheduler has written its address; used instead of an address. The client waits
   * until the file exists, and reads it again as long as the address does not answer.
   */
  schedulerFile?: string;
  /**
   * How long to try reconnecting if the connection to the scheduler breaks: milliseconds, or a string such as
   * `"2m"`; 0 disables reconnecting. Futures stay valid and pending waits continue, unless the scheduler was
   * restarted without a journal. The scheduler keeps the session for at most
   * `distributed.scheduler.client-ttl`; with a journal, that limit applies only if it is set.
   * Default: `distributed.client.reconnect`: `"30s"`, or five minutes if the scheduler has a journal.
   */
  reconnect?: number | string;
  /**
   * Whether `gather`, `scatter` and actors may connect to workers directly. The scheduler still relays if
   * workers are unreachable, and relays small values if latency is high. With false, everything goes through
   * the scheduler, which suits clients outside the workers' network. Default:
   * `distributed.client.direct-to-workers`, true.
   */
  directToWorkers?: boolean;
  /**
   * Whether to serve the scheduler's dashboard on this machine while the client is open, and print its link
   * to stderr. The link needs no certificate in the browser, and contains a secret token. It shows what this
   * client's certificate may see. Needs Deno. Default: false.
   */
  dashboard?: boolean;
  /** Configuration. Default: Dask's files and environment variables, as far as permissions allow. */
  config?: ConfigOption;
}

/** Validators for {@linkcode ClientOptions}. */
export const CLIENT_OPTIONS: Validators<ClientOptions> = {
  ...WAIT_OPTIONS,
  security: SECURITY,
  name: NAME,
  schedulerFile: PATH,
  reconnect: TIMEOUT,
  directToWorkers: BOOLEAN,
  dashboard: BOOLEAN,
  config: CONFIG,
};

/** Options of the local cluster that {@linkcode Client.connect} starts if it has no address. */
export type OwnClusterOptions = Omit<LocalClusterOptions, keyof ClientOptions>;

/** The options of a cluster are validated later, because their modules are loaded on demand. */
const CONNECT_OPTIONS = {
  ...CLIENT_OPTIONS,
  ...Object.fromEntries(OF_LOCAL_CLUSTERS.map((name) => [name, { wanted: "", accepts: () => true }])),
};

/** Validates the options of `Client.connect`, and returns those of the client and those of its cluster. */
export function splitConnectOptions(given: ClientOptions): readonly [ClientOptions, OwnClusterOptions] {
  checkOptions("Client.connect", given, CONNECT_OPTIONS);
  const defined = Object.entries(given).filter(([, value]) => value !== undefined);
  const { client = [], cluster = [] } = Object.groupBy(
    defined,
    ([name]) => OF_LOCAL_CLUSTERS.includes(name) ? "cluster" : "client",
  );
  return [
    withAbsolutePaths<ClientOptions>(Object.fromEntries(client), CLIENT_OPTIONS),
    Object.fromEntries(cluster),
  ];
}

/** @throws {TypeError} If an option is invalid, or the client connects to a `scheduler` and starts none. */
export async function checkClusterOptions(
  options: OwnClusterOptions,
  scheduler: string | undefined,
): Promise<void> {
  checkOptions("Client.connect", options, (await import("../../launcher/options.ts")).LOCAL_CLUSTER_OPTIONS);
  if (scheduler === undefined) return;
  const [name] = Object.keys(options);
  throw wrongArgument(
    `"${name}" of Client.connect is for the LocalCluster that it starts without an address, but this client ` +
      `connects to "${scheduler}". Set up that cluster's workers instead; see "dask worker --help"`,
  );
}

/** Validator for the scheduler's address. Its error message shows the right way to connect. */
export const SCHEDULER: Validator = {
  ...PLACE,
  wanted: `the scheduler's address, such as "tls://10.0.0.5:8786" (options come second; a LocalCluster has ` +
    `"connectClient")`,
};
