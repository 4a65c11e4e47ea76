/**
 * The `open_channels` request, which switches a connection to multiplexing several channels. Only this
 * package's schedulers and workers support it.
 */

import { isRecord } from "../types/field_validators.ts";
import { expecting, type Named, named, type Operation, type Plain, plain } from "../types/operation_table.ts";

/**
 * The response to `open_channels`. After it, the connection is multiplexed, or closed if the request was
 * refused.
 */
export interface ChannelsStart {
  /** Why the request was refused; absent on success. */
  readonly error?: string;
}

function isChannelsStart(value: unknown): value is ChannelsStart {
  return isRecord(value) && (value["error"] === undefined || typeof value["error"] === "string");
}

/** The operation table for `open_channels`. */
export const CHANNEL_OPERATIONS: Named<{
  readonly open_channels: Omit<Operation<Plain<"open_channels">, ChannelsStart>, "op"> & {
    readonly answer: "stream";
  };
}> = named({
  "open_channels": {
    // Clients with only observe access get no channels, so that the limit on connections also bounds the
    // memory that they can use. Workers need channels for the relay.
    access: { client: "submit", roles: ["worker"] },
    answer: "stream",
    request: plain("open_channels"),
    reply: expecting("a response to open_channels", isChannelsStart),
    refusal: (error: string): ChannelsStart => ({ error }),
  },
});
