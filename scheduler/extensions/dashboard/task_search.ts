/** The dashboard's task search. */

import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskFilter, TaskList } from "../../../protocol/messages/types/dashboard_data.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import { resolveKey } from "./task_page.ts";

/** Maximum number of search results. */
const FOUND_MAX = 100;
/** Maximum number of keys that a search scans, so that it does not block the scheduler. */
const SCANNED_MAX = 100_000;

/** Returns the first tasks that match a filter. */
export function taskList(m: SchedulerMachine, { text, state, worker }: TaskFilter): TaskList {
  const matches = (ts: TaskState) => state === "" || ts.stateName === state;
  const named = worker === "" ? m.tasks.get(resolveKey(m, text as Key)) : undefined;
  const found = new Set(named !== undefined && matches(named) ? [named] : []);
  let scanned = 0;
  for (const tasks of candidates(m, worker)) {
    for (const ts of tasks) {
      // Tasks in other states don't count towards `SCANNED_MAX`, so that a search for a rare state, such as
      // `erred`, reaches the end of the list.
      if (!matches(ts)) continue;
      if (found.size === FOUND_MAX || scanned++ === SCANNED_MAX) {
        return { tasks: Array.from(found, row), isPart: true };
      }
      if (keyText(ts.key).includes(text)) found.add(ts);
    }
  }
  return { tasks: Array.from(found, row), isPart: false };
}

function candidates(m: SchedulerMachine, worker: string): Iterable<TaskState>[] {
  if (worker === "") return [m.tasks.values()];
  const ws = m.workers.get(worker as Address);
  return ws === undefined ? [] : [ws.processing, ws.hasWhat];
}

function row(ts: TaskState): TaskList["tasks"][number] {
  const [holder] = ts.whoHas;
  return {
    key: ts.key,
    text: keyText(ts.key),
    state: ts.stateName,
    worker: (ts.processingOn ?? holder)?.name ?? "",
    nbytes: ts.nbytes,
  };
}
