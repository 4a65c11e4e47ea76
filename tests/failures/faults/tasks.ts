import type { Faults } from "./fault.ts";

/** Known faults with cancelled, failed or misordered tasks. */
export const TASKS: Faults = {
  T1: {
    what: "A cancelled task that does not end made its worker a black hole, with idle workers beside it.",
    tests: [
      ["tests/cluster/endless_tasks_test.ts", "forever is no longer wanted"],
      ["tests/cluster/endless_tasks_test.ts", "Scheduler moves tasks that are queued behind a task that"],
      ["worker/state/cancelled_runs_test.ts", "is abandoned after its grace"],
      ["scheduler/state/features/stealing/work_stealing_test.ts", "move to an idle worker"],
    ],
  },
  T2: {
    what: "After a cancellation, tasks that were submitted again were cancelled with the old ones.",
    tests: [
      [
        "tests/simulation/programs_test.ts",
        "A program's Futures are cancelled only by events that follow their submission",
      ],
      [
        "tests/simulation/programs_test.ts",
        "random programs have the expected outcomes on the state machines",
      ],
      ["tests/simulation/programs_test.ts", "random programs have the expected outcomes on a cluster"],
    ],
  },
  T3: {
    what:
      "Equal tasks did not begin in the order of submission, and urgent ones waited for what was fed ahead.",
    tests: [
      [
        "tests/cluster/order_test.ts",
        "Tasks start in submission order if each is submitted in a separate event-loop turn",
      ],
      [
        "tests/cluster/order_test.ts",
        "Tasks start in submission order if the thread prefetches tasks",
      ],
      [
        "tests/cluster/order_test.ts",
        "A chain of higher priority overtakes tasks already sent to a thread",
      ],
    ],
  },
  T4: {
    what: "A task that changed JavaScript's built-ins broke its thread, and the next task never settled.",
    tests: [
      ["worker/executor/threads/misbehaving_tasks_test.ts", "after one that modified built-ins"],
      ["worker/executor/threads/misbehaving_tasks_test.ts", "after one that tampered with its thread"],
      [
        "worker/executor/threads/misbehaving_tasks_test.ts",
        "a timer that a task left behind blocks its thread",
      ],
    ],
  },
  T5: {
    what:
      "Failed and retried tasks left no line in any log, and nobody heard of failures that were not looked at.",
    tests: [
      ["tests/cluster/failure_log_test.ts", "Worker logs each failed run of a task"],
      [
        "tests/cluster/failure_log_test.ts",
        "The failure of a garbage-collected Future is logged, unless user code has observed it",
      ],
    ],
  },
  T6: {
    what: "The error of a dependent task did not name the task that failed.",
    tests: [[
      "tests/cluster/task_errors_test.ts",
      "A task's error names the task that raised it, its worker",
    ]],
  },
  T7: {
    what: "Stacks had wrong lines, and frames of this package in place of the program's.",
    tests: [[
      "tests/cluster/task_errors_test.ts",
      "A task's stack trace has the source lines of user code, and no frames of this package",
    ]],
  },
  T8: {
    what: "Most classes of errors, their own fields, and thrown values that are no errors were lost.",
    tests: [
      [
        "tests/cluster/task_errors_test.ts",
        "A task's error is an instance of the remote error's class, if the client has that class",
      ],
      [
        "tests/cluster/task_errors_test.ts",
        "A task's error keeps its code, own fields, causes and errors, and any thrown value is readable",
      ],
    ],
  },
  T9: {
    what: "After a change of a module, one job ran old and new code; a mended mistake came and went.",
    tests: [
      [
        "tests/cluster/remote_module_test.ts",
        "after a change of an imported module, all workers run the new",
      ],
      [
        "tests/cluster/remote_module_test.ts",
        "remoteModule: a worker rejects a module version that it does not have, and does not cache a fixed error",
      ],
    ],
  },
  T10: {
    what:
      "The console of tasks went to the worker's stdout, and a full heap was told with a flag that is none.",
    tests: [
      ["worker/executor/threads/misbehaving_tasks_test.ts", "writes what tasks print to the log"],
      ["worker/executor/threads/misbehaving_tasks_test.ts", "names the task that ran out of memory"],
    ],
  },
  T11: {
    what:
      "Random functions ran once for many calls, and options of a known key had no effect, both in silence.",
    tests: [
      ["tests/api/every_call_test.ts", "Calls with side effects"],
      [
        "tests/api/warnings_test.ts",
        "Client.with warns once if options are ignored because the call shares a task",
      ],
    ],
  },
  T12: {
    what: "Names that a module imports were resolved by the import map of the worker, not of the program.",
    tests: [
      [
        "client/functions/modules/module_graph_test.ts",
        "readModuleGraph resolves names by the program's import map",
      ],
      [
        "client/functions/modules/module_graph_test.ts",
        "readModuleGraph warns about specifiers that the import map lacks",
      ],
    ],
  },
};
