/** Notices the first failure among the tasks that `gather` waits for. */

import { getLogger } from "../../runtime/config/logging.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import { type Future, ownerOf, stateOf } from "../futures/future.ts";
import type { KeyState } from "../state/key_state.ts";

const logger = getLogger("distributed.client");

/**
 * Calls `listener` once, with the first of `futures` that fails or is cancelled: immediately, if one already
 * has. Disposing of the result stops the watch.
 */
export function onFirstFailure(
  futures: readonly Future<unknown>[],
  listener: (future: Future<unknown>) => void,
): Disposable {
  const watches = new DisposableStack();
  const failed = futures.find((future) => stateOf(future).ended && stateOf(future).status !== "finished");
  if (failed !== undefined) {
    listener(failed);
    return watches;
  }
  let byState: Map<KeyState, Future<unknown>> | undefined; // most calls see no failure, and never need it
  const check = (state: KeyState) => {
    byState ??= new Map(futures.map((future) => [stateOf(future), future]));
    const future = byState.get(state);
    if (future === undefined) return;
    watches.dispose();
    listener(future);
  };
  for (const owner of new Set(futures.map((future) => ownerOf(future)))) watches.use(owner.onFailure(check));
  return watches;
}

/** Logs the error of `failed`, if `gather` can't throw it yet because others of `futures` are pending. */
export function logFirstFailure(failed: Future<unknown>, futures: readonly Future<unknown>[]): void {
  const { key, status, exception, blame } = stateOf(failed);
  const pending = futures.filter((future) => !stateOf(future).ended).length;
  if (status !== "error" || pending === 0) return;
  const { name, message } = decodeError(exception);
  logger.warning(
    `Task "${keyText(blame?.path[0] ?? key)}" failed with ${name}: ${
      message.split("\n", 1)[0]
    }. gather will ` +
      `reject when the other tasks have ended (${pending} left), or at once with { failFast: true }`,
  );
}
