/** Makes the error of a user's function say which row has caused it. */

import { ROW_FIELDS } from "../../common/tasks/contract.ts";
import { toBytes } from "../../common/tasks/pieces.ts";
import { type Place, placeText } from "../../formats/common/row_places.ts";
import { errorInfo } from "../../../protocol/values/errors/remote_error.ts";
import { isReschedule } from "../../../worker/executor/reschedule.ts";

/** A call that has failed. */
export interface FailedCall {
  /** Name of the function. */
  readonly label: string;
  /** The row, or the batch. */
  readonly input: unknown;
  readonly place: Place | undefined;
}

/**
 * Returns a copy of an error with the function and the row's place in its message, and the row in a field of
 * bytes, which no log shows. The original stays as it is: a cached promise may reject with it again.
 */
export function blameRow(thrown: unknown, { label, input, place }: FailedCall): unknown {
  if (isReschedule(thrown)) return thrown;
  const { name, message: own, stack: frames = "", fields } = errorInfo(thrown);
  const message = `${own} (in ${label}${place === undefined ? "" : `, at ${placeText(place)}`})`;
  const stack = frames.replace(/^[^]*?(?=\n {4}at |$)/, () => `${name}: ${message}`);
  const error = new Error();
  if (thrown instanceof Error) Object.setPrototypeOf(error, Object.getPrototypeOf(thrown));
  // `fields` has those that are getters of a platform's class, and the rest has `cause` and `errors`.
  const rest = thrown instanceof Error ? Object.entries(Object.getOwnPropertyDescriptors(thrown)) : [];
  const all = {
    ...fields,
    ...Object.fromEntries(
      rest.filter(([, field]) => "value" in field).map(([key, { value }]) => [key, value]),
    ),
    name,
    message,
    stack,
    [ROW_FIELDS.row]: bytesOf(input),
    [ROW_FIELDS.place]: place,
  };
  for (const [key, value] of Object.entries(all)) {
    Object.defineProperty(error, key, { value, configurable: true, writable: true });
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
