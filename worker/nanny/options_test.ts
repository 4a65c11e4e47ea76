import { assertEquals, assertRejects } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { environmentOf, restartsAfterLifetime, supervisorOptions, workerOptionsOf } from "./options.ts";
import { fromWorker } from "./ipc_messages.ts";

const NONE = new Config();

Deno.test("supervisorOptions come from the options, then from the settings", () => {
  assertEquals(supervisorOptions({}, NONE), { terminate: 0.95, hangSeconds: 60 });
  const config = NONE.with({
    "distributed.worker.memory.terminate": false,
    "distributed.nanny.hang-timeout": null,
  });
  assertEquals(supervisorOptions({}, config), { terminate: Infinity, hangSeconds: Infinity });
  assertEquals(supervisorOptions({ hangTimeout: "5s" }, config).hangSeconds, 5);
  assertEquals(restartsAfterLifetime({}, NONE), false);
  const restarting = NONE.with({ "distributed.worker.lifetime.restart": true });
  assertEquals(restartsAfterLifetime({}, restarting), true);
  assertEquals(restartsAfterLifetime({ lifetimeRestart: false }, restarting), false);
});

Deno.test("environmentOf: options override this process's environment, which overrides settings", async () => {
  const config = NONE.with({
    "distributed.nanny.environ": { NANNY_A: 1, NANNY_B: "b", NANNY_C: null, NANNY_D: true },
  });
  Deno.env.set("NANNY_B", "own");
  try {
    const { NANNY_A, NANNY_B, NANNY_C, NANNY_D, NANNY_E } = await environmentOf(
      { env: { NANNY_A: "given", NANNY_E: "e" } },
      config,
    );
    assertEquals([NANNY_A, NANNY_B, NANNY_C, NANNY_D, NANNY_E], ["given", undefined, undefined, "true", "e"]);
  } finally {
    Deno.env.delete("NANNY_B");
  }
  const wrong = NONE.with({ "distributed.nanny.environ": { A: [1] } });
  await assertRejects(() => environmentOf({}, wrong), ConfigError, `"distributed.nanny.environ.A"`);
});

Deno.test({
  name: "environmentOf: sets the malloc trim variables even without permission to read the environment",
  permissions: { env: false },
  fn: async () => {
    assertEquals(await environmentOf({}, NONE), {
      MALLOC_TRIM_THRESHOLD_: "65536",
      MALLOC_TOP_PAD_: "2097152",
    });
    assertEquals(await environmentOf({ env: { MALLOC_TRIM_THRESHOLD_: "1" } }, NONE), {
      MALLOC_TRIM_THRESHOLD_: "1",
      MALLOC_TOP_PAD_: "2097152",
    });
  },
});

Deno.test("workerOptionsOf omits the nanny's own options, and those that are sent in another form", () => {
  const { signal } = new AbortController();
  const options = {
    name: "w",
    nthreads: 1,
    nannyPort: 5,
    env: {},
    plugins: [],
    security: {},
    config: NONE,
    signal,
  };
  assertEquals(workerOptionsOf(options), { name: "w", nthreads: 1 });
});

Deno.test("fromWorker parses messages of a worker's process, and drops invalid ones", () => {
  const up = { op: "up", name: "w", memoryLimit: 0, scheduler: "tcp://s:1" };
  const messages = [
    { op: "registered", address: "tcp://h:1" },
    up,
    { op: "restart" },
    { op: "alive", memory: 5 },
    { op: "leaving" },
    { op: "failed", message: "no" },
  ];
  assertEquals(messages.map(fromWorker), messages as unknown as ReturnType<typeof fromWorker>[]);
  for (
    const odd of [
      null,
      "up",
      {},
      { ...up, name: 1 },
      { op: "registered", address: 1 },
      { op: "alive" },
      { op: "failed" },
      { op: "x" },
    ]
  ) {
    assertEquals(fromWorker(odd), undefined);
  }
});
