/**
 * Instantiates plugins sent by clients, which arrive as a factory function with its arguments
 * (`client/plugins.ts`). Used by workers and nannies.
 */

import type { Logger } from "../runtime/config/logging.ts";
import { messageOf } from "../internal/errors.ts";
import { isRecord, MessageError } from "../protocol/messages/types/field_validators.ts";
import type { PluginReply } from "../protocol/messages/requests/plugins.ts";
import type { AnyPlugin, PluginSet } from "../runtime/plugins/plugin_set.ts";
import { decodeMsgpack } from "../protocol/msgpack/msgpack.ts";
import { encodeError } from "../protocol/values/errors/remote_error.ts";
import { deserializeArguments } from "../protocol/values/serialize.ts";

/** The first byte of a pickle. Plugins from JavaScript clients never start with it. */
const PICKLE = 0x80;

/** Whether a serialized plugin is a Python pickle. */
export function isPickle(bytes: Uint8Array): boolean {
  return bytes[0] === PICKLE;
}

/**
 * Instantiates a plugin that a client sent, and adds it to `plugins`. Returns the reply for the client.
 *
 * @param refusal The reason why client plugins are rejected; undefined if they are allowed.
 */
export async function addClientPlugin<Host, Plugin extends AnyPlugin<Host>>(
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
    const making = plugins.contextOf(name)(() => makePlugin(bytes));
    return replyOf(await plugins.add(making as Promise<Plugin>, name));
  } catch (error) {
    // Log it too, because no client waits for the reply when a worker or nanny joins later.
    logger.error(`Plugin ${name} was not added: ${messageOf(error)}`);
    return replyOf(error);
  }
}

/** Returns the reply for a client: the plugin's `error`, or OK if that is undefined. */
export function replyOf(error: unknown): PluginReply {
  return error === undefined ? { status: "OK" } : { status: "error", exception: encodeError(error) };
}

async function makePlugin(bytes: Uint8Array): Promise<object> {
  const fields = decodeMsgpack(bytes);
  const { body, args } = isRecord(fields) ? fields : {};
  if (!(body instanceof Uint8Array && args instanceof Uint8Array)) {
    throw new MessageError("Cannot add a plugin: the serialized plugin lacks its function or arguments");
  }
  // Only plugins run a client's code in this thread, so start-up does without the loader.
  const { loadFunction } = await import("./executor/guest/functions/load_function.ts");
  const plugin: unknown = await loadFunction(body)(...deserializeArguments(args));
  if (typeof plugin === "object" && plugin !== null) return plugin;
  throw new TypeError(
    `Cannot add a plugin: its function returned ${typeof plugin}, not an object with methods`,
  );
}
