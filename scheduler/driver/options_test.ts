import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { defaultTaskMemory } from "./memory_limits.ts";
import { memoryPolicies, schedulerSettings } from "./options.ts";

Deno.test("schedulerSettings: options override configuration, which overrides the defaults", () => {
  const built = schedulerSettings({}, new Config());
  assertEquals<unknown>(built.place, { address: "tcp://127.0.0.1:8786", isPlainByDefault: true });
  assertEquals(built.state, {
    validate: false,
    allowedFailures: 3,
    disconnectedPerHost: 4096,
    restoredClientTtl: 300,
    workerSaturation: 1.1,
    stealingInterval: 0.1,
    bandwidth: 100_000_000,
    defaultTaskDurations: {
      "rechunk-split": 1e-6,
      "split-shuffle": 1e-6,
      "split-taskshuffle": 1e-6,
      "split-stage": 1e-6,
    },
    workerTtl: 300,
    idleTimeout: Infinity,
    manyInputs: 4,
    taskMemory: defaultTaskMemory(),
    noWorkersTimeout: Infinity,
    rebalance: { senderMin: 0.3, recipientMax: 0.6, gap: 0.1, measure: "optimistic" },
    memoryMeasure: "optimistic",
    recentToOldTime: 30,
    memoryManager: { start: true, interval: 2, reducesReplicas: true, emptied: [] },
    transitionCounterMax: 0,
    unknownTaskDuration: 0.5,
    taskStreamLength: 100_000,
    groupRules: { rootishGroups: 5, rootishTasks: 5, dataSize: 1024 },
    graphItems: 5000,
    failuresKept: 100,
    eventsCleanupDelay: 3600,
  });
  const config = new Config().with({
    "distributed.scheduler.allowed-failures": 5,
    "distributed.scheduler.validate": true,
    "distributed.scheduler.worker-saturation": "inf",
    "distributed.scheduler.bandwidth": "1 GB",
    "distributed.scheduler.worker-ttl": null,
    "distributed.scheduler.idle-timeout": "1h",
    "distributed.scheduler.default-task-durations": { my_task: "1h" },
    "distributed.scheduler.rootish-taskgroup": 6,
    "distributed.scheduler.active-memory-manager.measure": "managed_total",
    "distributed.worker.memory.rebalance.measure": "managed",
    "distributed.worker.memory.recent-to-old-time": "1m",
    "distributed.scheduler.rootish-taskgroup-dependencies": 7,
    "distributed.scheduler.default-data-size": "1MiB",
    "distributed.dashboard.graph-max-items": 8,
    "distributed.diagnostics.erred-tasks.max-history": 9,
    "distributed.scheduler.events-cleanup-delay": "1 minute",
  });
  const configured = schedulerSettings({}, config);
  assertEquals([configured.state.idleTimeout, configured.state.workerTtl], [3600, Infinity]);
  const { state } = configured;
  assertEquals(
    [state.memoryMeasure, state.rebalance?.measure, state.recentToOldTime],
    ["managed_total", "managed", 60],
  );
  assertEquals([state.failuresKept, state.eventsCleanupDelay], [9, 60]);
  assertEquals(
    [state.groupRules, state.graphItems],
    [{ rootishGroups: 6, rootishTasks: 7, dataSize: 2 ** 20 }, 8],
  );
  assertEquals(
    [state.allowedFailures, state.validate, state.workerSaturation, state.bandwidth],
    [5, true, Infinity, 1e9],
  );
  assertEquals(state.defaultTaskDurations?.["my_task"], 3600);
  const stealing = (name: string, value: boolean | string) =>
    schedulerSettings({}, new Config().with({ [`distributed.scheduler.${name}`]: value })).state
      .stealingInterval;
  assertEquals([stealing("work-stealing", false), stealing("work-stealing-interval", "2s")], [Infinity, 2]);
  assertEquals(state.defaultTaskDurations?.["split-stage"], 1e-6);
  const options = {
    allowedFailures: 0,
    validate: false,
    idleTimeout: 5,
    workerTtl: "6ms",
    protocol: "tcp",
  } as const;
  const given = schedulerSettings(options, config);
  assertEquals([
    given.state.allowedFailures,
    given.state.validate,
    given.state.idleTimeout,
    given.state.workerTtl,
  ], [
    0,
    false,
    0.005,
    0.006,
  ]);
  assertEquals<unknown>(given.place, { address: "tcp://:8786", isPlainByDefault: false });
});

Deno.test("schedulerSettings selects tls if certificates are given by options or by configuration", () => {
  const config = new Config().with({ "distributed.comm.tls.ca-file": "ca.pem" });
  const tls = { address: "tls://:8786", isPlainByDefault: false };
  assertEquals<unknown>(schedulerSettings({}, config).place, tls);
  assertEquals<unknown>(
    schedulerSettings({ security: { tlsCaFile: "ca.pem" } }, new Config()).place,
    tls,
  );
});

for (
  const [key, value] of [
    ["worker-saturation", 0],
    ["default-task-durations.x", "soon"],
    ["allowed-failures", -1],
  ]
) {
  Deno.test(`schedulerSettings refuses ${key}: ${value}, naming the setting`, () => {
    const config = new Config().with({ [`distributed.scheduler.${key}`]: value });
    const error = assertThrows(() => schedulerSettings({}, config), ConfigError);
    assertMatch(error.message, new RegExp(`^"distributed\\.scheduler\\.${key}".*\\(the program\\)$`));
  });
}

Deno.test("schedulerSettings refuses a dashboard prefix without a dashboard", () => {
  const none = new Config();
  assertThrows(() => schedulerSettings({ dashboardPrefix: "dask" }, none), TypeError, "add --dashboard");
  schedulerSettings({ dashboardPrefix: "dask", dashboardAddress: ":0" }, none);
  schedulerSettings({ dashboardPrefix: "dask", dashboard: false }, none);
});

Deno.test("An idle timeout of 0 disables the timeout, as in Dask", () => {
  const config = new Config().with({ "distributed.scheduler.idle-timeout": 0 });
  assertEquals(schedulerSettings({}, config).state.idleTimeout, Infinity);
  assertEquals(schedulerSettings({ idleTimeout: "0s" }, new Config()).state.idleTimeout, Infinity);
});

Deno.test("schedulerSettings: the limits that follow from the heap can be given", () => {
  const config = new Config().with({
    "distributed.scheduler.task-memory": "20 GB",
    "distributed.comm.limits.message-values": 1e9,
  });
  const { state, limits } = schedulerSettings({}, config);
  assertEquals([state.taskMemory, limits.messageValues], [20e9, 1e9]);
});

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
