/** The fields of messages that hold a user's plain data, which the scheduler stores and gives back. */

/** For each such operation, the name of the field. */
const FIELDS: ReadonlyMap<unknown, string> = new Map([
  ["variable_set", "data"],
  ["queue_put", "data"],
  ["publish_put", "data"],
  ["set_metadata", "value"],
  ["get_metadata", "default"],
  ["log_event", "msg"],
  ["log-event", "msg"],
]);

type Fields = Record<string, unknown>;

function fieldOf(message: unknown): string | undefined { // hot: per message from Python
  return FIELDS.get((message as Fields | null | undefined)?.["op"]);
}

/** Whether a decoded message, or one in a batch, has a user's data. */
export function hasUserData(message: unknown): boolean { // hot: per batch from Python
  return Array.isArray(message)
    ? message.some((one) => fieldOf(one) !== undefined)
    : fieldOf(message) !== undefined;
}

/** Replaces the user's data in a message or batch by that in `source`, another decoding of the same bytes. */
export function replaceUserData(message: unknown, source: unknown): void {
  const [targets, sources] = (Array.isArray(message) ? [message, source] : [[message], [source]]) as [
    Fields[],
    Fields[],
  ];
  for (const [i, target] of targets.entries()) {
    const field = fieldOf(target);
    if (field !== undefined) target[field] = sources[i]?.[field];
  }
}
