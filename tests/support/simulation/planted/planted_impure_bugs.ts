/** Planted bugs in the handling of tasks that are not pure; see `planted_bugs.ts`. */

import { UnawaitedTasks } from "../../../../client/futures/unawaited_tasks.ts";
import type { ClientStreamMessage } from "../../../../protocol/messages/streams/client_to_scheduler.ts";
import type { WorkerStreamMessage } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import { ClientState } from "../../../../scheduler/state/model/records/client_state.ts";
import type { PlantedBug } from "./planted_bugs.ts";
import { Parts, replacing } from "../setting.ts";

/** All results have one checksum. */
class FixedChecksum extends Parts {
  override fromWorker(message: WorkerStreamMessage): readonly WorkerStreamMessage[] {
    return [message.op === "task-finished" ? { ...message, checksum: 0 } : message];
  }
}

/** Clients say that they have read nothing. */
class DeniedReads extends Parts {
  override fromClient(message: ClientStreamMessage): readonly ClientStreamMessage[] {
    return [message.op === "reads-checked" ? { ...message, read: false } : message];
  }
}

/** The scheduler recomputes lost results at once, as it must for Python's clients. */
class EagerRecomputation extends Parts {
  override plant(): Disposable {
    const original = Object.getOwnPropertyDescriptors(ClientState.prototype);
    Object.defineProperty(ClientState.prototype, "reportsReads", { get: () => false });
    return { [Symbol.dispose]: () => void Object.defineProperties(ClientState.prototype, original) };
  }
}

const profile = { impure: 1, churn: 0.7, pythonShare: 0, connectionFaults: 0, sharing: 0, unreachable: 0 };

/** The bugs. */
export const PLANTED_IMPURE_BUGS: readonly PlantedBug[] = [
  {
    name: "a changed result is taken for the lost one",
    seeds: 100,
    sign: /has two values/,
    make: () => new FixedChecksum(),
    profile,
  },
  {
    name: "a client denies that it has read a result",
    seeds: 100,
    sign: /has two values/,
    make: () => new DeniedReads(),
    profile,
  },
  {
    name: "a lost result that nobody needs is recomputed",
    seeds: 30,
    sign: /ran again/,
    make: () => new EagerRecomputation(),
    profile,
  },
  {
    name: "garbage collection cancels a task",
    seeds: 30,
    sign: /never ran/,
    make: replacing(
      UnawaitedTasks.prototype,
      "onCollected",
      (onCollected) =>
        function (this: UnawaitedTasks, state) {
          this.markAwaited([state]);
          onCollected.call(this, state);
        },
    ),
    profile,
  },
];
