import { assertEquals, assertThrows } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { memoryPolicies } from "./policies.ts";

const MODULE = "distributed.active_memory_manager";

function read(policies: unknown) {
  return memoryPolicies(
    new Config().with({ "distributed.scheduler.active-memory-manager.policies": policies }),
  );
}

Deno.test("memoryPolicies knows the policies that Dask comes with, by their names there", () => {
  assertEquals(memoryPolicies(new Config()), { reducesReplicas: true, emptied: [] });
  assertEquals(read([]), { reducesReplicas: false, emptied: [] });
  assertEquals(
    read([{ class: `${MODULE}.RetireWorker`, address: "tls://h:1" }, { class: `${MODULE}.ReduceReplicas` }]),
    {
      reducesReplicas: true,
      emptied: ["tls://h:1"],
    },
  );
});

Deno.test("memoryPolicies refuses what is not one of them, and wrong arguments", () => {
  for (
    const [policies, message] of [
      [[{ class: "mine.Policy" }], 'has "mine.Policy", which is Python, and none runs in this scheduler'],
      [[{ class: "ReduceReplicas" }], 'has "ReduceReplicas"'],
      [[{ class: `${MODULE}.ReduceReplicas`, n: 2 }], "which takes none"],
      [[{ class: `${MODULE}.RetireWorker` }], "must give RetireWorker the address of a worker"],
      [[{ class: `${MODULE}.RetireWorker`, address: "a", n: 1 }], "and nothing else"],
      [["ReduceReplicas"], "must be a list of records"],
      ["ReduceReplicas", "must be a list of policies"],
    ] as const
  ) assertThrows(() => read(policies), ConfigError, message);
});
