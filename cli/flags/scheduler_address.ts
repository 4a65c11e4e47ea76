/** Finds the scheduler's address from the ADDRESS argument, `--scheduler-file`, or the configuration. */

import type { SchedulerLocationOptions } from "../../comm/core/scheduler_search.ts";
import type { Config } from "../../runtime/config/config.ts";
import { type Flags, type ParsedFlags, UsageError } from "./flags.ts";
import { readableAddress } from "./host_flags.ts";
import { unreadPlaces } from "../../runtime/config/load.ts";

/** Definition of `--scheduler-file`, which names the file that holds the scheduler's address. */
export const SCHEDULER_FILE_FLAG: Flags = {
  "scheduler-file": {
    type: "string",
    value: "PATH",
    help: "File that the scheduler writes, instead of ADDRESS; waits until it exists",
  },
};

/**
 * Returns the scheduler's address or scheduler file from the command line; neither if the configuration has
 * the address.
 *
 * @param address The ADDRESS argument, if given.
 * @throws {UsageError} If the address is missing, given twice, or malformed.
 */
export function schedulerFromFlags(
  { text }: ParsedFlags,
  config: Config,
  address: string | undefined,
): SchedulerLocationOptions {
  const schedulerFile = text["scheduler-file"];
  if (address !== undefined && schedulerFile !== undefined) {
    throw new UsageError(
      `"${address}" and --scheduler-file both specify the scheduler: give only one of them`,
    );
  }
  if ((address ?? schedulerFile ?? config.text("scheduler-address")) !== undefined) {
    return { address: address === undefined ? undefined : readableAddress(address), schedulerFile };
  }
  const unread = unreadPlaces(config);
  const hint = unread === undefined ? "" : `. These sources of settings were not read: ${unread}`;
  throw new UsageError(`the address of the scheduler is missing, such as tls://10.0.0.5:8786${hint}`);
}
