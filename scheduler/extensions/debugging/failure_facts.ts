/**
 * Collects what the shell needs to report a failed task: its error, and how to get a preview of its input.
 */

import { bytesText } from "../../../internal/units.ts";
import { layoutOf } from "../../../protocol/messages/functions/call_layout.ts";
import type { PreviewRequest } from "../../../protocol/messages/functions/input_preview.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { NativeSpec, TaskArguments } from "../../../protocol/messages/types/run_spec.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { errorText } from "../../../protocol/values/errors/error_text.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { isNamed } from "../../state/placement/constraints.ts";
import { culpritOf } from "../../state/dispatch/task_messages.ts";
import { resolveKey } from "../dashboard/task_page.ts";
import { locatedError } from "../functions/source_positions.ts";
import { changedSince, inputPositions, whyNoCall } from "./call_access.ts";
import { type Caller, failureFor, mayAccess, ownersOfTask } from "../../state/model/ownership.ts";

/** Maximum bytes that a preview decodes of a task's own arguments, and again of its inputs. */
const BYTES_MAX = 4 * 2 ** 20;
/** Maximum number of positions for inputs in the arguments, and of inputs that are fetched. */
const [POSITIONS_MAX, FETCHED_MAX] = [10_000, 100];

/** How to make a preview. */
export interface PreviewPlan extends Pick<PreviewRequest, "layout" | "positions"> {
  /** The worker that decodes the values. */
  readonly worker: Address;
  readonly args: TaskArguments;
  /** For each input: its key, whether to fetch it, and the text that stands for it otherwise. */
  readonly inputs: readonly { readonly key: Key; readonly isFetched: boolean; readonly text: string }[];
}

/** The answer to `failure_facts`. */
export interface FailureFacts {
  /** Key of the task that raised the error, as users see it. */
  readonly key: string;
  /** Its position in its `map`; null if it is not known. */
  readonly index: number | null;
  /** The error's name, message and stack. */
  readonly error: string;
  /** The plan, or why there is no preview, as a clause. */
  readonly preview: PreviewPlan | string;
}

/** Describes the failure of a task; null if it has none. Nothing is recomputed for the preview. */
export function failureFacts(m: SchedulerMachine, key: Key, caller: Caller): FailureFacts | null {
  const named = m.tasks.get(resolveKey(m, key));
  const failure = named === undefined ? null : failureFor(m, named, caller);
  if (failure === null) return null;
  const facts = { key: keyText(failure.culprit), index: null, error: errorText(locatedError(m, failure)) };
  const ts = culpritOf(m, failure);
  if (ts === undefined) return { ...facts, preview: "the scheduler has forgotten that task" };
  const preview = mayAccess(caller, ownersOfTask(m, ts))
    ? whyNoCall(ts) ?? planPreview(m, ts)
    : "only the job's owner and administrators may see it";
  return { ...facts, index: ts.mapIndex < 0 ? null : ts.mapIndex, preview };
}

function planPreview(m: SchedulerMachine, ts: TaskState): PreviewPlan | string {
  if (ts.argumentBytes > BYTES_MAX) return `the arguments are too large, at ${bytesText(ts.argumentBytes)}`;
  if (ts.references.length > POSITIONS_MAX) return `the task has too many inputs, ${ts.references.length}`;
  const allowed = m.pool("deno").running.values().filter((ws) => isNamed(m, ts, ws)).toArray();
  const ws = allowed.find(({ address }) => address === ts.failure?.worker) ?? allowed[0];
  if (ws === undefined) return "no worker is there to decode it";
  const [hash, args] = ts.runSpec as NativeSpec;
  const { keys, positions } = inputPositions(ts);
  const typenames = m.typenames();
  let room = BYTES_MAX;
  const inputs = keys.map((key, index) => {
    const input = m.tasks.get(key);
    const name = `result of "${keyText(key)}"`;
    if (input?.state !== State.MEMORY || !ts.dependencies.has(input) || changedSince(ts, input)) {
      return { key, isFetched: false, text: `${name}, no longer in memory` };
    }
    const isFetched = index < FETCHED_MAX && input.size <= room && !input.isActor;
    if (isFetched) room -= input.size;
    return {
      key,
      isFetched,
      text: `${name}: ${typenames.get(input.type) ?? "value"} of ${bytesText(input.size)}`,
    };
  });
  const layout = layoutOf(m.extensions.functionBody(hash) as Uint8Array);
  return { worker: ws.address, layout, args, positions, inputs };
}
