/**
 * Questions of Python's programs about what the scheduler does not know. They get a `KeyError`, as from
 * Dask's scheduler. Programs in TypeScript ask by their Futures, which may have been given up meanwhile, so
 * they get what is left.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import { keyText } from "../../protocol/msgpack/keys.ts";
import { RequestError } from "../state/model/requests.ts";
import type { SchedulerState } from "../state/scheduler_state.ts";

/** Throws if a Python program asks about a task that is not known. */
export function checkTasks(
  { peerInfo }: Pick<Comm, "peerInfo">,
  keys: readonly Key[] | null,
  state: Pick<SchedulerState, "hasTask">,
): void {
  const unknown = isPython(peerInfo) ? keys?.find((key) => !state.hasTask(key)) : undefined;
  if (unknown !== undefined) throw new RequestError("KeyError", keyText(unknown));
}

/** The same for workers. */
export function checkWorkers(
  { peerInfo }: Pick<Comm, "peerInfo">,
  names: readonly string[] | null,
  state: Pick<SchedulerState, "isNamed">,
): void {
  const unknown = isPython(peerInfo) ? names?.find((name) => !state.isNamed(name)) : undefined;
  if (unknown !== undefined) throw new RequestError("KeyError", keyText(unknown));
}
