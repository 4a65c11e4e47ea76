/**
 * Refuses a call under a user-chosen key that belongs to a different task. Dask keeps the first task, and
 * gives its result to both callers; Python clients keep that rule.
 *
 * A client itself compares the calls under the keys that it holds (`client/submit/shared_tasks.ts`).
 */

import type { TaskRow, UpdateGraph } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import { keyInUse } from "../../../protocol/messages/types/keys.ts";
import type { ClientState } from "../model/client_state.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";

/** Returns a graph without the refused calls and their dependents, and reports those as cancelled. */
// hot: per batch
export function withoutConflicts(m: SchedulerMachine, cs: ClientState, message: UpdateGraph): UpdateGraph {
  const { annotations, variants = [] } = message;
  if (cs.refusedKeys.size === 0 && !annotations.named && !variants.some(({ named }) => named)) return message;
  const groups = message.groups.map((group) => {
    const isNamed = (variants[group.variant ?? -1] ?? annotations).named === true;
    const tasks = group.tasks.filter((row) => {
      const reason = refusalOfInput(cs, row) ??
        (isNamed ? conflictOf(m, cs, group.function, row) : undefined);
      if (reason === undefined) cs.refusedKeys.delete(row[0]);
      else {
        cs.refusedKeys.set(row[0], reason);
        m.outbox.cancelKey(cs, row[0], reason);
      }
      return reason === undefined;
    });
    return { ...group, tasks };
  });
  return { ...message, groups };
}

function refusalOfInput({ refusedKeys }: ClientState, [, , references]: TaskRow): string | undefined {
  const refused = references.find(([key]) => refusedKeys.has(key));
  return refused && refusedKeys.get(refused[0]);
}

function conflictOf(
  m: SchedulerMachine,
  cs: ClientState,
  hash: FunctionHash,
  row: TaskRow,
): string | undefined {
  const ts = m.tasks.get(row[0]);
  return ts === undefined || cs.wantsWhat.has(ts) || ts.isDefinedAs(hash, row) ? undefined : keyInUse(ts.key);
}
