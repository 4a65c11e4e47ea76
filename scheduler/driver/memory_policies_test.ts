import { assertEquals, assertThrows } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { memoryPolicies } from "./memory_policies.ts";

const MODULE = "distributed.active_memory_manager";

function read(policies: unknown) {
  return memoryPolicies(
    new Config().with({ "distributed.scheduler.active-memory-manager.policies": policies }),
  );
}

Deno.test("memoryPolicies accepts Dask's built-in policies by their class names", () => {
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

Deno.test("memoryPolicies refuses unknown policies and wrong arguments", () => {
  for (
    const [policies, message] of [
      [[{ class: "mine.Policy" }], 'has "mine.Policy", but this scheduler cannot run custom Python policies'],
      [[{ class: "ReduceReplicas" }], 'has "ReduceReplicas"'],
      [[{ class: `${MODULE}.ReduceReplicas`, n: 2 }], "must not give ReduceReplicas any arguments"],
      [[{ class: `${MODULE}.RetireWorker` }], "must give RetireWorker the address of a worker"],
      [[{ class: `${MODULE}.RetireWorker`, address: "a", n: 1 }], "and nothing else"],
      [["ReduceReplicas"], "must be a list of records"],
      ["ReduceReplicas", "must be a list of policies"],
    ] as const
  ) assertThrows(() => read(policies), ConfigError, message);
});
