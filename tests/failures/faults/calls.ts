import type { Faults } from "./fault.ts";

/** Known faults in calls with wrong arguments, which must fail without affecting other calls. */
export const CALLS: Faults = {
  C1: {
    what:
      "A text that a peer refuses, such as a key that is too long, ended the session and all its Futures.",
    tests: [
      [
        "tests/api/refused_test.ts",
        "a call with invalid arguments fails with the reason, and does not affect other calls",
      ],
      ["tests/api/refused_test.ts", "overlong display names of tasks are truncated, not rejected"],
    ],
  },
  C2: {
    what: "A map or a question with more than fits into one message ended the session and all its Futures.",
    tests: [
      [
        "tests/api/large_test.ts",
        "a map and a gather with more buffers than a message can have are sent in parts",
      ],
      [
        "tests/api/large_test.ts",
        "graphs, cancellations and queries with more values than a message can hold are sent in parts",
      ],
      [
        "tests/api/large_test.ts",
        "a task that is too large for any message fails alone, and the error gives its size, the limit and the fix",
      ],
      [
        "scheduler/scheduler_server_test.ts",
        "A graph that can't be handled has its tasks cancelled, and the client's stream goes on",
      ],
    ],
  },
  C3: {
    what: "Most functions ignored options that they did not know, and values that they could not use.",
    tests: [
      [
        "tests/api/options_test.ts",
        "every public function rejects unknown options and invalid values, and names the option",
      ],
    ],
  },
  C4: {
    what: "Values changed on their way in silence, and map took what can't be iterated for an empty list.",
    tests: [
      ["protocol/values/exact_values_test.ts", "arrays keep holes and named properties"],
      [
        "protocol/values/exact_values_test.ts",
        "an object that occurs twice, or in itself, is one object at the other end",
      ],
      ["protocol/values/exact_values_test.ts", "nesting has no limit"],
      ["client/shared/plain_data_test.ts", "refuses values that would not round-trip, and gives their path"],
      [
        "tests/api/map_test.ts",
        "Client.map rejects arguments that are not iterable, and says what it expects",
      ],
      [
        "tests/api/map_test.ts",
        "Client.map of an asynchronous iterable submits tasks as their arguments arrive",
      ],
    ],
  },
  C5: {
    what: "Calls with arguments of a wrong kind failed with the words of internals.",
    tests: [["tests/api/refused_test.ts", "a number in place of a Future"]],
  },
  C6: {
    what: "LocalCluster.scale counted workers that a client had retired, and ended with too few.",
    tests: [
      [
        "deploy/local_cluster_test.ts",
        "LocalCluster.scale does not count workers that a client has retired, or is retiring",
      ],
    ],
  },
};
