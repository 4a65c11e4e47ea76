/**
 * Plugins that clients send: a function that makes the plugin, and its arguments (`client/plugins.ts`).
 *
 * @module
 */

import type { Logger } from "../runtime/config/logging.ts";
import { messageOf } from "../internal/errors.ts";
import { isRecord, MessageError } from "../protocol/messages/types/common.ts";
import type { PluginReply } from "../protocol/messages/requests/plugins.ts";
import type { AnyPlugin, PluginSet } from "../runtime/plugins/plugin_set.ts";
import { decodeMsgpack } from "../protocol/msgpack/msgpack.ts";
import { encodeError } from "../protocol/values/remote_error.ts";
import { deserializeArguments } from "../protocol/values/values.ts";
import { loadFunction } from "./executor/guest/loading/load_function.ts";

/** The first byte of a pickle. What clients of this package send begins with another one. */
const PICKLE = 0x80;

/** Whether a plugin is for Python. */
export function isPickle(bytes: Uint8Array): boolean {
  return bytes[0] === PICKLE;
}

/**
 * Makes a plugin of what a client sent, and adds it. Returns the answer for the client.
 *
 * @param refusal Why no plugin is taken; undefined if it is.
 */
export async function addShipped<Host, Plugin extends AnyPlugin<Host>>(
  plugins: PluginSet<Host, Plugin>,
  name: string,
  bytes: Uint8Array,
  refusal: string | undefined,
  logger: Logger,
): Promise<PluginReply> {
  try {
    if (refusal !== undefined) {
      throw Object.assign(new Error(`Plugin ${name} is refused: ${refusal}`), { name: "PermissionError" });
    }
    return replyOf(await plugins.add(makePlugin(bytes) as Promise<Plugin>, name));
  } catch (error) {
    logger.error(`Plugin ${name} is left out: ${messageOf(error)}`); // no client waits for a role that joins
    return replyOf(error);
  }
}

/** The answer for a client: what a plugin threw, if it threw something. */
export function replyOf(error: unknown): PluginReply {
  return error === undefined ? { status: "OK" } : { status: "error", exception: encodeError(error) };
}

async function makePlugin(bytes: Uint8Array): Promise<object> {
  const fields = decodeMsgpack(bytes);
  const { body, args } = isRecord(fields) ? fields : {};
  if (!(body instanceof Uint8Array && args instanceof Uint8Array)) {
    throw new MessageError("Cannot add a plugin: it must have a function and arguments");
  }
  const plugin: unknown = await loadFunction(body)(...deserializeArguments(args));
  if (typeof plugin === "object" && plugin !== null) return plugin;
  throw new TypeError(
    `Cannot add a plugin: its function returned ${typeof plugin}, not an object with methods`,
  );
}
