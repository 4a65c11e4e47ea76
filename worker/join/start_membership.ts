/** Loads the code for joining by token, only in the workers and nannies that need it. */

import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { EnrolmentOptions } from "./enrolment.ts";
import type { Membership } from "./membership.ts";
import { joinsByToken } from "../driver/join_options.ts";

/** Like `Membership.start`, but returns undefined for a worker that has certificates of its own, or none. */
export async function startMembership(
  address: string | undefined,
  options: EnrolmentOptions,
  platform: Platform,
): Promise<Membership | undefined> {
  if (!joinsByToken(options)) return undefined;
  return await (await import("./membership.ts")).Membership.start(address, options, platform);
}
