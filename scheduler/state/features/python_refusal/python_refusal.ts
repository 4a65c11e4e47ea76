/** Fails the tasks that wait for Python workers, while the scheduler admits none. */

import { PythonWorkersRefused } from "../../model/errors.ts";
import type { Feature } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { PythonRefused } from "../../model/stimulus.ts";
import { failUnstarted, settle } from "../../transitions/transitions.ts";

/** The refusal that is in force. The shell decides it, and removes the workers. */
export class PythonRefusal implements Feature {
  /** Null while Python workers are admitted. Its end is a certificate's, so no clock jump moves it. */
  current: PythonRefused["refusal"] = null;
  readonly #m: SchedulerMachine;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  tick(now: number): void { // hot: per batch
    if (this.current === null || now > (this.current.until ?? Infinity)) return;
    const m = this.#m;
    const pool = m.pools.find(({ runtime }) => runtime === "python");
    if (pool === undefined || pool.unrunnable.size + pool.queued.size === 0) return;
    m.begin(`python-refused-${now}`, now);
    for (const ts of [...pool.unrunnable, ...pool.queued.values()]) {
      failUnstarted(m, ts, new PythonWorkersRefused(ts.key, this.current.reason));
    }
    settle(m);
  }
}
