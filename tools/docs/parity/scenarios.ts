/**
 * Lists the recorded scenarios of `tests/vectors/scheduler-state.json` and `worker-state.json` in which this
 * package behaves differently from Dask. Tests replay the other scenarios exactly; `docs/reference/parity.md`
 * shows these differences.
 */

/** The fields of a recording that are compared after each step. */
export type Compared = "messages" | "transitions" | "after";

/** A difference from Dask in one scenario. */
export interface Difference {
  /** File, line and function in Dask's source, in the version that `docs/reference/parity.md` names. */
  readonly source: string;
  /** What Dask does. */
  readonly dask: string;
  /** What this package does, and why. */
  readonly here: string;
}

/** Number of recorded scenarios of schedulers. */
export const SCENARIOS = 50;

/** The scheduler scenarios that replay differently, by id. Their `fields` are not compared. */
export const DIFFERENCES: Readonly<Record<string, Difference & { readonly fields: readonly Compared[] }>> = {
  "cancel": {
    fields: ["messages"],
    source: "`scheduler.py:5794`, `stimulus_cancel`",
    dask: "reports cancelled keys to all clients",
    here: "reports them to the clients that wanted them",
  },
  "desires-unknown": {
    fields: ["messages"],
    source: "`scheduler.py:5883`, `report`",
    dask: "reports a finished result to all its clients when another one asks for it",
    here: "reports it to the new client only",
  },
  "resubmit-in-memory": {
    fields: ["messages"],
    source: "`scheduler.py:4992`, `_create_taskstate_from_graph`",
    dask: "reports a finished result twice to all clients when its task is resubmitted",
    here: "reports it once, to the submitting client",
  },
  "scatter-lost": {
    fields: ["messages"],
    source: "`scheduler.py:8961`, `_task_to_report_msg`",
    dask: 'gives "already forgotten" as the reason why a scattered value is cancelled',
    here: "names the lost value and its worker",
  },
  "memory-error": {
    fields: ["messages", "transitions"],
    source: "`scheduler.py:3403`, `_add_to_processing`",
    dask: "fails a task with oversized inputs in a nested transition, and reports it twice",
    here: "makes two transitions, and reports it once",
  },
};

/** Number of recorded scenarios of workers. */
export const WORKER_SCENARIOS = 45;

const CHOICE: Difference = {
  source: "`worker_state_machine.py:1588`, `_select_workers_for_gather`",
  dask: "picks randomly among equal peers",
  here: "also spreads requests, but makes different picks",
};

/** The worker scenarios that are not replayed, by id. */
export const WORKER_DIFFERENCES: Readonly<Record<string, Difference>> = {
  "actor": {
    source: "`worker_state_machine.py:2404`, `_put_key_in_memory`",
    dask: "the state machine keeps the actor itself",
    here: "the executor keeps it",
  },
  "gather-failure": {
    source: "`worker_state_machine.py:3014`, `_handle_gather_dep_failure`",
    dask: "fails a result that can't be read, and leaves the tasks that need it waiting",
    here: "asks the next holder, and tells the scheduler if there is none",
  },
  "gather-message-limit": {
    source: "`worker_state_machine.py:1652`, `_select_keys_for_gather`",
    dask: "fetches inputs of equal priority in Python's sort order",
    here: "fetches them in the order given",
  },
  "gather-bytes-limit": CHOICE,
  "gather-busy-other-replica": CHOICE,
};
