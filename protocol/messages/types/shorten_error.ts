/** Shortens task errors that are too large for a message. */

import { decodeError, encodeError } from "../../values/errors/remote_error.ts";
import { Serialized } from "../../msgpack/serialized.ts";

/** An error of at most this many bytes is not shortened. */
const SHORT_BYTES = 8192;
/** Maximum characters kept of the error's message. */
const SHORT_MESSAGE = 1000;

/** Returns a copy of a `task-erred` message with only the error's name and the start of its message. */
export function withShortError<Message extends { readonly exception: unknown }>(
  message: Message,
): Message | undefined {
  const { exception } = message;
  if (!(exception instanceof Serialized) || exception.nbytes <= SHORT_BYTES) return undefined;
  const { name, message: text } = decodeError(exception);
  const error = new Error(`${text.slice(0, SHORT_MESSAGE)}… (the error was too large to be sent)`);
  const short = encodeError(Object.assign(error, { name, stack: undefined }));
  return { ...message, exception: short, traceback: null, traceback_text: "" };
}
