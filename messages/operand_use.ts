/**
 * What the fields of a function body (`docs/wire.md`) allow a worker to do with the operands of its tasks.
 *
 * @module
 */

type BodyFields = Readonly<Record<string, unknown>>;

/** Whether its tasks may get a value that was decoded for an earlier task. */
export function mayShareOperands(body: BodyFields): boolean {
  return body["changes_nothing"] === true || body["read_only"] === true;
}

/** Whether its tasks may be lent the typed arrays in their operands, at any depth. */
export function mayBorrowArrays(body: BodyFields): boolean {
  const changesNone = body["changes_nothing"] === true || body["changes_no_typed_array"] === true;
  // A `TextDecoder` makes a new buffer for each text in shared memory, so lines take seven times as long.
  return changesNone && !String(body["source"]).includes("TextDecoder");
}
