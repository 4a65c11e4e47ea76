/** Resolves a key prefix from the command line to a task's full key. */

import type { Comm } from "../../comm/core/comm.ts";
import { type Key, MessageError } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { shortCommand } from "../program/command_name.ts";

/** Default suffix of the "There is no task" error, used when there is no similar key to suggest. */
const seeStory = (): string =>
  ` now. If it is gone, "${shortCommand("story")}" with its full key shows its history`;

/**
 * Asks the scheduler for the only task whose key starts with the prefix `typed`.
 *
 * @param ifNone End of the error message when no similar key exists.
 * @throws {Error} If no task or several tasks match; the message lists similar keys.
 */
export async function resolveKeyPrefix(
  comm: Comm,
  typed: string,
  signal: AbortSignal | undefined,
  ifNone = seeStory(),
): Promise<Key> {
  return onlyMatch(await similar(comm, typed, signal), typed, ifNone);
}

async function similar(comm: Comm, text: string, signal: AbortSignal | undefined): Promise<readonly Key[]> {
  try {
    return await call(comm, SCHEDULER_OPERATIONS.similar_keys, { text }, signal);
  } catch (error) {
    // Suggest no keys if the request fails, as it does on Python's scheduler, which lacks this operation.
    if (error instanceof RpcError || error instanceof MessageError) return [];
    throw error;
  }
}

/** Like {@linkcode resolveKeyPrefix}, but chooses among the similar keys in `found`. */
export function onlyMatch(found: readonly Key[], typed: string, ifNone = seeStory()): Key {
  const [only, ...others] = found;
  if (only !== undefined && others.length === 0 && keyText(only).startsWith(typed)) return only;
  const hint = only === undefined ? ifNone : `. Did you mean one of these?\n${found.map(keyText).join("\n")}`;
  throw new Error(`There is no task "${typed}"${hint}`);
}
