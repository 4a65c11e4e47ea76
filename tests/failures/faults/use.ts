import type { Faults } from "./fault.ts";

/** Known usability faults: features and messages that users missed. */
export const USE: Faults = {
  U1: {
    what: "How to run programs from a clone was not documented, and the narrow permissions failed there.",
    tests: [[
      "tests/jsr_test.ts",
      "README.md's link to a clone warns of nothing, keeps the project's own imports, and reads only both folders",
    ]],
  },
  U2: {
    what:
      "A client said nothing for 30 s while it looked for a scheduler, nor why a program that was done did not end.",
    tests: [
      [
        "tests/cluster/failure_log_test.ts",
        "A program that has finished but does not exit is warned that its client is still open",
      ],
      ["comm/core/scheduler_search_test.ts", "SchedulerSearch logs after 3 s, then rarely"],
      [
        "tests/api/large_arguments_test.ts",
        "Arguments that are large only in total cause one warning, however they are submitted",
      ],
    ],
  },
  U3: {
    what: "Errors had several bases, types were lost without annotations, internals were exported.",
    tests: [
      ["tests/cluster/first_look_test.ts", "Every error of this package is a DistributedError with a code"],
      ["tests/api/types/api_test.ts", "_infers"],
    ],
  },
  U4: {
    what: "The demo ended with a long table, and its results scrolled away.",
    tests: [["tests/demo_test.ts", "draw a band of the picture"]],
  },
};
