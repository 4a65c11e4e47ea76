/**
 * Errors of tasks that are too large for a message.
 *
 * @module
 */

import { decodeError, encodeError } from "../../values/remote_error.ts";
import { Serialized } from "../../msgpack/serialized.ts";

/** An error up to this size is not shortened further. */
const SHORT_BYTES = 8192;
/** Characters of the message of a shortened error. */
const SHORT_MESSAGE = 1000;

/** Returns a report of a failed task with only class and beginning of the message of its error. */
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
