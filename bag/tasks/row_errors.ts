/** Makes the error of a user's function say which row has caused it. */

import { ROW_FIELDS } from "../../collection/tasks/contract.ts";
import { toBytes } from "../../collection/tasks/pieces.ts";
import { type Place, placeText } from "../../formats/common/row_places.ts";
import { errorInfo } from "../../protocol/values/errors/remote_error.ts";
import { isReschedule } from "../../worker/executor/reschedule.ts";

/** A call that has failed. */
export interface FailedCall {
  /** Name of the function. */
  readonly label: string;
  /** The row, or the batch. */
  readonly input: unknown;
  readonly isBatch?: boolean;
  /** Place of the row, or of the first row of the batch. */
  readonly place: Place | undefined;
}

/** The messages that errors had at first. One error may fail many tasks, as that of a cached promise does. */
const messages = new WeakMap<Error, string>();

/**
 * Returns the error with the function and the row's place in its message, and the row in a field of bytes,
 * which no log shows. It keeps its class and its other fields.
 */
export function blameRow(thrown: unknown, { label, input, isBatch, place }: FailedCall): unknown {
  if (isReschedule(thrown)) return thrown;
  const error = thrown instanceof Error && Object.isExtensible(thrown) ? thrown : errorLike(thrown);
  const before = String(error.message);
  const own = messages.get(error) ?? before;
  messages.set(error, own);
  const where = place === undefined ? "" : `, ${isBatch ? "for the batch from" : "at"} ${placeText(place)}`;
  const message = `${own} (in ${label}${where})`;
  const stack = String(error.stack).replace(/^[^]*?(?=\n {4}at |$)/, () => `${error.name}: ${message}`);
  const fields = { message, stack, [ROW_FIELDS.row]: bytesOf(input), [ROW_FIELDS.place]: place };
  for (const [name, value] of Object.entries(fields)) {
    Reflect.defineProperty(error, name, { value, configurable: true, writable: true });
  }
  return error;
}

/** Returns a copy of a value as bytes; undefined if it can't be serialized. */
export function bytesOf(value: unknown): Uint8Array | undefined {
  try {
    return toBytes(value, "row");
  } catch {
    return undefined;
  }
}

/** Returns an error that the client receives as it would receive `thrown`. */
function errorLike(thrown: unknown): Error {
  const { name, message, stack = "", fields } = errorInfo(thrown);
  const error = Object.assign(new Error(message), fields, { stack });
  if (thrown instanceof Error) Object.setPrototypeOf(error, Object.getPrototypeOf(thrown));
  return Object.defineProperty(error, "name", { value: name, configurable: true, writable: true });
}
