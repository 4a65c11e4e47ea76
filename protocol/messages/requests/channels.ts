/**
 * The request that turns a link into a carrier of channels. Schedulers and workers of this package answer it.
 *
 * @module
 */

import { isRecord } from "../types/common.ts";
import {
  expecting,
  type Named,
  named,
  type Operation,
  type Plain,
  plain,
  SUBMIT,
} from "../types/operations.ts";

/** The last message on the link before it carries channels, or ends. */
export interface ChannelsStart {
  /** Why it is refused; absent if it is not. */
  readonly error?: string;
}

function isChannelsStart(value: unknown): value is ChannelsStart {
  return isRecord(value) && (value["error"] === undefined || typeof value["error"] === "string");
}

/** The table of that request. */
export const CHANNEL_OPERATIONS: Named<{
  readonly open_channels: Omit<Operation<Plain<"open_channels">, ChannelsStart>, "op"> & {
    readonly answer: "stream";
  };
}> = named({
  "open_channels": {
    access: SUBMIT, // the memory that an observer can take is limited by the number of its links
    answer: "stream",
    request: plain("open_channels"),
    reply: expecting("the beginning of channels", isChannelsStart),
    refusal: (error: string): ChannelsStart => ({ error }),
  },
});
