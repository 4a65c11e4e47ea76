/** Checks what the functions of `flatMap`, `mapBatches` and `mapPartitions` return. */

import { wrongArgument } from "../../../internal/errors.ts";
import { typenameOf } from "../../../protocol/values/serialize.ts";

/**
 * Returns the value of the function of the method `what`.
 *
 * @throws {TypeError} If it is not an iterable object. A string is a mistake, not a list of characters.
 */
export function checkRows(value: unknown, what: string): Iterable<unknown> | AsyncIterable<unknown> {
  if (
    typeof value === "object" && value !== null && (Symbol.iterator in value || Symbol.asyncIterator in value)
  ) {
    return value as Iterable<unknown> | AsyncIterable<unknown>;
  }
  throw wrongArgument(
    `The function of Bag.${what} returned a value of type ${typenameOf(value)}: return an array or ` +
      "another iterable object, such as [value] for one row and [] for none",
  );
}
