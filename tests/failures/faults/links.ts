import type { Faults } from "./fault.ts";

/** Known faults with connections, and with peers that vanish. */
export const LINKS: Faults = {
  L1: {
    what: "A peer that vanished without ending its links was never missed, whatever the time-out said.",
    tests: [
      [
        "tests/failures/lost_packets_test.ts",
        "Scheduler, worker and client detect a network partition (needs root and iproute2)",
      ],
      [
        "tests/failures/lost_packets_test.ts",
        "A client that is blocked in synchronous code and a frozen worker are not treated as disconnected",
      ],
      [
        "tests/failures/silent_connections_test.ts",
        "An idle client and its scheduler detect a silent connection",
      ],
      [
        "tests/failures/silent_connections_test.ts",
        "A client that waits for a result is notified that its scheduler is gone",
      ],
      ["tests/failures/silent_connections_test.ts", "A worker and its scheduler detect a silent connection"],
      [
        "tests/failures/silent_connections_test.ts",
        "A worker fetches a result from another holder when the connection to the first goes silent",
      ],
      ["comm/rpc/liveness_test.ts", "LivenessMonitor drops a silent peer within the timeout"],
    ],
  },
  L2: {
    what: "What was on a worker whose address leads nowhere was waited for, in silence and for ever.",
    tests: [
      [
        "tests/cluster/unreachable_test.ts",
        "Without the relay, an unreachable worker is refused, with the reason and advice",
      ],
      [
        "tests/cluster/unreachable_test.ts",
        "Results on an unreachable worker are computed elsewhere",
      ],
      [
        "tests/cluster/unreachable_test.ts",
        "Scattered values on a worker that becomes unreachable are not lost, and task errors name that worker",
      ],
      [
        "scheduler/state/features/reachability/unreachable_inputs_test.ts",
        "retire of a worker that others can't reach",
      ],
    ],
  },
  L3: {
    what: "Workers that refuse each other's certificates tried again for ever, with a log line each time.",
    tests: [["tests/cluster/unreachable_test.ts", "Workers that refuse each other's certificates"]],
  },
  L4: {
    what: "A stale scheduler file was read once, and the cause of a failed connection was lost.",
    tests: [
      [
        "tests/failures/exit_codes_test.ts",
        "worker.ts --scheduler-file finds a new scheduler through the same file, at start-up and after a disconnect",
      ],
      ["comm/core/scheduler_search_test.ts", "leaves a stale scheduler file's address"],
      ["comm/core/scheduler_search_test.ts", "says what is wrong with a scheduler file that ${what}"],
      ["comm/core/retry_test.ts", "reports an earlier cause if the last attempt had too little time"],
    ],
  },
  L5: {
    what: "A worker that lost its scheduler ended with 0, so that supervisors did not start it again.",
    tests: [
      [
        "tests/failures/exit_codes_test.ts",
        "worker.ts exits with code 3 if it can't reconnect to its scheduler, and logs the cause as an error",
      ],
      [
        "tests/failures/exit_codes_test.ts",
        "worker.ts registers again with a scheduler that restarts at the same address, and exits with code 0 on request",
      ],
      ["tests/failures/exit_codes_test.ts", "Worker.finished rejects with SCHEDULER_LOST"],
      [
        "tests/failures/dying_scheduler_test.ts",
        "whose scheduler dies during registration connects to the next scheduler",
      ],
    ],
  },
  L6: {
    what: "A task that needs lost scattered data did not say so, and the log promised to compute it again.",
    tests: [
      [
        "scheduler/state/handlers/scattered_data_test.ts",
        "updateData: a lost value is cancelled, with all tasks that wait for it",
      ],
      [
        "scheduler/state/handlers/worker_membership_test.ts",
        "Results on a removed worker are cancelled if a lost input prevents recomputing them",
      ],
    ],
  },
};
