/**
 * Keeps the tasks that a sandboxed task submits inside its sandbox. The task's client does that too, but
 * the task can change its client.
 */

import type {
  ClientStreamMessage,
  GraphAnnotations,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import { MessageError } from "../../protocol/messages/types/field_validators.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import { inheritedFrom, NO_PYTHON_IN_SANDBOX, wideningOf } from "../../protocol/messages/types/sandbox.ts";
import { Pickled } from "../../protocol/msgpack/serialized.ts";

/**
 * Returns the message of a sandboxed task's client, with the `parent`'s permissions on tasks that name none.
 *
 * @throws {MessageError} If it submits a task that would have more permissions.
 */
export function confined(message: ClientStreamMessage, parent: Permissions): ClientStreamMessage {
  if (message.op === "pickled-graph") throw new MessageError(NO_PYTHON_IN_SANDBOX);
  if (message.op !== "update-graph") return message;
  const { groups, annotations, variants } = message;
  if (groups.some(({ tasks }) => tasks.some(([, args]) => args instanceof Pickled))) {
    throw new MessageError(NO_PYTHON_IN_SANDBOX);
  }
  const confine = (options: GraphAnnotations): GraphAnnotations => {
    const { permissions = inheritedFrom(parent) } = options;
    const widening = wideningOf(permissions, parent);
    if (widening !== undefined) throw new MessageError(`Cannot submit tasks: ${widening}`);
    return { ...options, permissions };
  };
  return {
    ...message,
    annotations: confine(annotations),
    ...variants && { variants: variants.map(confine) },
  };
}
