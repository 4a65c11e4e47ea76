import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { ThreadExecutor } from "../executor/threads/thread_executor.ts";
import { chooseExecutor, type ExecutorChoice, executorFlags } from "./executor_selection.ts";

/** Returns a configuration with the given worker settings. */
function settings(worker: Readonly<Record<string, unknown>>): Config {
  return new Config().with({ "distributed.worker": worker });
}

Deno.test("chooseExecutor defaults to threads", async () => {
  const none = new Config();
  assertEquals(await chooseExecutor({}, none), ThreadExecutor.start);
  assertEquals(
    await chooseExecutor({ executor: "threads" }, settings({ executor: "processes" })),
    ThreadExecutor.start,
  );
  assertEquals(await executorFlags({}, none), []);
  const [flag, ...more] = await executorFlags({}, settings({ executor: "processes" }));
  assertEquals([flag, more], [`--allow-run=${Deno.execPath()}`, []]);
});

Deno.test("chooseExecutor samples no stacks if profiling is off", async () => {
  const profile = { "low-level": true, enabled: false };
  assertEquals(await chooseExecutor({}, settings({ profile })), ThreadExecutor.start);
});

Deno.test("chooseExecutor rejects process-only options with threads", async () => {
  const cases: readonly (readonly [ExecutorChoice, Config])[] = [
    [{ taskPermissions: "none" }, new Config()],
    [{ tasksPerProcess: 1 }, new Config()],
    [{}, settings({ "task-permissions": { read: ["/data"] } })],
    [{}, settings({ "tasks-per-process": 5 })],
  ];
  for (const [choice, config] of cases) {
    const error = await assertRejects(() => chooseExecutor(choice, config), TypeError);
    assertMatch(error.message, /add --executor processes, or the option executor: "processes"$/);
  }
});

Deno.test("chooseExecutor names invalid settings", async () => {
  for (const [name, value] of [["task-permissions", "all"], ["executor", "fork"], ["tasks-per-process", 0]]) {
    const config = settings({ executor: "processes", [String(name)]: value });
    const error = await assertRejects(() => chooseExecutor({}, config), ConfigError);
    assertMatch(error.message, new RegExp(`"distributed\\.worker\\.${name}" must be `));
  }
});
