/**
 * Checks the size of a single task against the scheduler's message limits. Graphs can be split, but a task
 * can't.
 */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Reference, TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import { type MessageLimits, MessageTooLarge } from "../../protocol/framing/message_limits.ts";

/**
 * Checks that a task fits into one message. A task that exceeds the limit only together with its key and
 * options passes this check, and is cancelled when it is sent.
 *
 * @param bytes Size of the function's body.
 * @throws {MessageTooLarge} With the size, the limit, and what to do instead.
 */
export function checkTaskSize(
  key: Key,
  bytes: number,
  args: TaskArguments,
  references: readonly Reference[],
  limits: MessageLimits,
): void { // hot: per task
  const isPlain = args instanceof Uint8Array;
  const size = Math.max(isPlain ? args.byteLength : args.nbytes, bytes);
  if (size > limits.bytes) throw tooLarge(key, "bytes", size, limits.bytes);
  if (!isPlain && args.frames.length + 2 > limits.frames) {
    throw tooLarge(key, "frames", args.frames.length + 2, limits.frames);
  }
  if (references.length === 0) return;
  let values = 0;
  for (let i = 0; i < references.length; i++) values += 1 + (references[i] as Reference).length;
  if (values > limits.values / 2) throw tooLarge(key, "values", 2 * values, limits.values);
}

function tooLarge(key: Key, what: keyof MessageLimits, has: number, most: number): MessageTooLarge {
  return new MessageTooLarge(
    `Cannot submit "${key}": it has ${has} ${what}, and the scheduler accepts at most ${most} in one message. Scatter ` +
      `large arguments and pass their Futures, let the task read a file, or pass smaller pieces`,
  );
}
