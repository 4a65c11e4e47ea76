/**
 * Collects the metadata that workers report for tasks, between a client's start and stop requests
 * (`distributed/scheduler.py`, `CollectTaskMetaDataPlugin`).
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { kept } from "../coordination/request_helpers.ts";

/**
 * Maximum number of metadata collections in progress. When there are more, the oldest is dropped, because its
 * client may have left without stopping it.
 */
const COLLECTIONS_MAX = 100;

interface Collection {
  /** Tasks with a smaller sequence number were submitted before the collection started. */
  readonly since: number;
  readonly metadata: Record<Key, unknown>;
  readonly state: Record<Key, string>;
}

/** The metadata collections that clients have started. */
export class MetadataCollector implements Extension {
  readonly #byName = new StringMap<string, Collection>();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    start_task_metadata: (m, { name }) => {
      this.#byName.set(name, {
        since: m.sequence,
        metadata: Object.create(null),
        state: Object.create(null),
      });
      for (const oldest of this.#byName.keys()) {
        if (this.#byName.size > COLLECTIONS_MAX) this.#byName.delete(oldest);
      }
      return null;
    },
    stop_task_metadata: (m, { name }) => {
      const collection = this.#byName.get(name);
      if (collection === undefined) {
        throw new RequestError("ValueError", `No task metadata collection is named "${name}"`);
      }
      this.#byName.delete(name);
      // Add the tasks that never ran because a dependency failed.
      for (const ts of m.tasks.values()) if (ts.state === State.ERRED) note(collection, ts, null);
      return { metadata: collection.metadata, state: collection.state };
    },
  };

  /** Adds a task's metadata to all open collections. */
  taskRan(_m: SchedulerMachine, ts: TaskState, _ws: WorkerState, message: TaskFinished | TaskErred): void {
    if (this.#byName.size === 0) return;
    const reported = message.op === "task-finished" ? message.metadata : null;
    const metadata = Object.keys(reported ?? {}).length === 0 ? null : kept(reported);
    for (const collection of this.#byName.values()) note(collection, ts, metadata);
  }
}

/**
 * Adds a task to a collection, if the task was submitted after the collection started and a client wants its
 * result. Intermediate tasks are skipped.
 */
function note({ since, metadata, state }: Collection, ts: TaskState, reported: unknown): void {
  if (ts.sequence < since || ts.whoWants.size === 0 || ts.key in state) return;
  metadata[ts.key] = reported;
  state[ts.key] = ts.state === State.ERRED ? "erred" : "memory";
}
