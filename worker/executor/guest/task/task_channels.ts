/** The channels through which the running tasks of a thread talk to the scheduler. */

import type { PermitsGranted } from "../../../../protocol/messages/streams/running_tasks.ts";
import type { TaskChannel } from "../../../../runtime/task_client_interface.ts";

/** Routes the scheduler's answers to the runs that wait for them. */
export class TaskChannels {
  readonly #listeners = new Map<string, (granted: number) => void>();

  /** Returns a channel whose reports go to `send`. */
  open(send: TaskChannel["send"]): TaskChannel {
    return {
      send,
      onPermits: (run, listener) => {
        this.#listeners.set(run, listener);
        return { [Symbol.dispose]: () => void this.#listeners.delete(run) };
      },
    };
  }

  /** Passes permits on to their run, unless that has ended. */
  grant({ run, granted }: Omit<PermitsGranted, "key">): void {
    this.#listeners.get(run)?.(granted);
  }
}
