/**
 * Raises `KeyError`, as Dask's scheduler does, when a Python client names an unknown task or worker.
 * TypeScript clients ask about their Futures, which may have been released meanwhile, so unknown keys are
 * skipped for them.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import { keyText } from "../../protocol/msgpack/keys.ts";
import { RequestError } from "../state/model/requests.ts";
import type { SchedulerState } from "../state/scheduler_state.ts";

/** Throws if a Python client names an unknown task. */
export function checkTasks(
  { peerInfo }: Pick<Comm, "peerInfo">,
  keys: readonly Key[] | null,
  state: Pick<SchedulerState, "hasTask">,
): void {
  const unknown = isPython(peerInfo) ? keys?.find((key) => !state.hasTask(key)) : undefined;
  if (unknown !== undefined) throw new RequestError("KeyError", keyText(unknown));
}

/** Throws if a Python client names an unknown worker. */
export function checkWorkers(
  { peerInfo }: Pick<Comm, "peerInfo">,
  names: readonly string[] | null,
  state: Pick<SchedulerState, "isNamed">,
): void {
  const unknown = isPython(peerInfo) ? names?.find((name) => !state.isNamed(name)) : undefined;
  if (unknown !== undefined) throw new RequestError("KeyError", keyText(unknown));
}
