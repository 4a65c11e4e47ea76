import type { Faults } from "./fault.ts";

/** Known faults with Python's Dask as the peer. */
export const PYTHON: Faults = {
  M1: {
    what:
      "Operations that a role lacks were answered nil, which Python takes for success: locks did not lock.",
    tests: [
      ["comm/rpc/server_test.ts", "Server replies to an unimplemented Dask operation with an error"],
      ["tests/interop/peers.ts", "a Python program runs on our scheduler and a Python worker with its nanny"],
    ],
  },
  M2: {
    what:
      "A graph, or any unknown message, of a Python client ended its link, and with it all of its futures.",
    tests: [
      [
        "protocol/messages/messages_test.ts",
        "Streams ignore unknown operations",
      ],
      ["tests/interop/peers.ts", "a Python program runs on our scheduler and a Python worker with its nanny"],
    ],
  },
  M3: {
    what: "A client on Python's scheduler ended without a reason at the first task, or waited for ever.",
    tests: [[
      "tests/interop/dask_cluster.ts",
      "Client works on Dask's own scheduler as on ours, with functions of both languages",
    ]],
  },
};
