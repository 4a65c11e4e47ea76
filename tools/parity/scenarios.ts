/**
 * Lists the recorded scenarios of `tests/vectors/scheduler-state.json` and `worker-state.json` in which this
 * package behaves differently from Dask. Tests replay the other scenarios exactly; `docs/parity.md` shows
 * these differences.
 *
 * @module
 */

/** The fields of a recording that are compared after each step. */
export type Compared = "messages" | "transitions" | "after";

/** A difference from Dask in one scenario. */
export interface Difference {
  /** File, line and function in Dask's source, in the version that `docs/parity.md` names. */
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
    dask: "tells every client of the cluster which keys a client cancelled",
    here:
      "tells those who wanted them. Others don't know the keys, and with many clients each would hear of everything",
  },
  "desires-unknown": {
    fields: ["messages"],
    source: "`scheduler.py:5883`, `report`",
    dask: "tells all clients that want a result that it is there, when one more asks for it",
    here: "tells the client that asks. The others know it since the result was made",
  },
  "resubmit-in-memory": {
    fields: ["messages"],
    source: "`scheduler.py:4992`, `_create_taskstate_from_graph`",
    dask: "tells all clients twice that a result is there, when one more submits its task",
    here: "tells the client that submits, once",
  },
  "scatter-lost": {
    fields: ["messages"],
    source: "`scheduler.py:8961`, `_task_to_report_msg`",
    dask: 'gives "already forgotten" as the reason why a scattered value is cancelled',
    here: "gives the reason: which value was lost, with which worker",
  },
  "memory-error": {
    fields: ["messages", "transitions"],
    source: "`scheduler.py:3403`, `_add_to_processing`",
    dask:
      "fails a task with inputs larger than the worker's memory inside of another transition: its clients hear it " +
      "twice, and its story has a step from a state in which it never was",
    here: "makes two transitions, and tells it once",
  },
};

/** Number of recorded scenarios of workers. */
export const WORKER_SCENARIOS = 45;

const CHOICE: Difference = {
  source: "`worker_state_machine.py:1588`, `_select_workers_for_gather`",
  dask: "chooses among equal peers by its random numbers",
  here: "chooses by others, so that not all workers ask the same peer",
};

/** The worker scenarios that are not replayed, by id. */
export const WORKER_DIFFERENCES: Readonly<Record<string, Difference>> = {
  "actor": {
    source: "`worker_state_machine.py:2404`, `_put_key_in_memory`",
    dask: "the state machine keeps the actor itself",
    here: "the state machine has no values; what runs the tasks keeps actors",
  },
  "gather-failure": {
    source: "`worker_state_machine.py:3014`, `_handle_gather_dep_failure`",
    dask: "fails a result that can't be read, and leaves the tasks that need it waiting",
    here: "asks the next holder, and tells the scheduler if there is none",
  },
  "gather-message-limit": {
    source: "`worker_state_machine.py:1652`, `_select_keys_for_gather`",
    dask: "asks first for those of equal priority that Python happens to sort first",
    here: "asks in the order in which they were named",
  },
  "gather-bytes-limit": CHOICE,
  "gather-busy-other-replica": CHOICE,
};
