import { assertEquals, assertThrows } from "@std/assert";
import { DEFAULT_CONNECTION_LIMITS } from "../../comm/core/limits/limits.ts";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { workerSettings } from "./options.ts";

Deno.test("workerSettings uses Dask's defaults, and the configuration", () => {
  assertEquals(workerSettings({}, new Config()), {
    pluginRefusal: undefined,
    tasksPerThread: 1,
    actorThreads: undefined,
    loopChecks: true,
    cancelGrace: 1,
    showsArguments: false,
    hasProfile: true,
    bandwidth: 100e6,
    transfersMax: 10,
    threadHeap: undefined,
    blockedHandlers: [],
    limits: DEFAULT_CONNECTION_LIMITS,
    memory: {
      limit: "auto",
      directory: undefined,
      temporaryDirectory: undefined,
      target: 0.6,
      spill: 0.7,
      pause: 0.8,
      terminate: 0.95,
      transfer: 0.1,
      maxSpill: Infinity,
      spillCompression: "auto",
      intervalMs: 100,
    },
    state: {
      validate: false,
      transferIncomingCountLimit: 50,
      transferMessageBytesLimit: 50e6,
      keysAreReused: true,
      cancelGrace: 1,
      tasksPerThread: 1,
      resources: Object.create(null),
      logLength: 1000,
      defaultDataSize: 1024,
    },
  });
  const config = new Config().with({
    "distributed.worker.connections": { incoming: 3, outgoing: 4 },
    "distributed.worker.transfer.message_bytes_limit": "1 MiB",
    "distributed.worker.validate": true,
    "distributed.worker.memory.spill-compression": null,
    "distributed.worker.profile.enabled": false,
    "distributed.worker.cancel-grace": "1m",
    "distributed.worker.loop-checks": false,
    "distributed.worker.tasks-per-thread": 8,
    "distributed.worker.actor-threads": 0,
    "distributed.worker.thread-heap": "64MiB",
    "distributed.worker.blocked-handlers": ["terminate"],
    "distributed.admin.low-level-log-length": 7,
    "distributed.scheduler.default-data-size": "2kiB",
    "distributed.scheduler.bandwidth": "5MB",
    "distributed.comm.limits.links": 5,
  });
  assertEquals(workerSettings({}, config), {
    pluginRefusal: undefined,
    tasksPerThread: 8,
    actorThreads: 0,
    loopChecks: false,
    cancelGrace: 60,
    showsArguments: false,
    hasProfile: false,
    bandwidth: 5e6,
    transfersMax: 3,
    threadHeap: 2 ** 26,
    blockedHandlers: ["terminate"],
    limits: { ...DEFAULT_CONNECTION_LIMITS, links: 5 },
    memory: {
      limit: "auto",
      directory: undefined,
      temporaryDirectory: undefined,
      target: 0.6,
      spill: 0.7,
      pause: 0.8,
      terminate: 0.95,
      transfer: 0.1,
      maxSpill: Infinity,
      spillCompression: null,
      intervalMs: 100,
    },
    state: {
      validate: true,
      transferIncomingCountLimit: 4,
      transferMessageBytesLimit: 2 ** 20,
      keysAreReused: true,
      cancelGrace: 60,
      tasksPerThread: 8,
      resources: Object.create(null),
      logLength: 7,
      defaultDataSize: 2048,
    },
  });
  assertEquals(workerSettings({ validate: false }, config).state.validate, false);
  assertEquals(workerSettings({ threadHeap: "1GiB" }, config).threadHeap, 2 ** 30);
});

Deno.test("workerSettings rejects a heap too small for a thread, as the flag does", () => {
  const config = new Config().with({ "distributed.worker.thread-heap": "1MiB" });
  assertThrows(() => workerSettings({}, config), ConfigError, "of at least 16.0 MiB");
});

Deno.test("workerSettings rejects a limit of zero outgoing transfers", () => {
  const config = new Config().with({ "distributed.worker.connections.incoming": 0 });
  assertThrows(() => workerSettings({}, config), ConfigError, "of at least 1");
});

Deno.test("workerSettings compresses all compressible results if max-spill is set", () => {
  const compressionWith = (memory: object) =>
    workerSettings({}, new Config().with({ distributed: { worker: { memory } } })).memory.spillCompression;
  assertEquals([{ "max-spill": "1GB" }, { "spill-compression": "lz4" }].map(compressionWith), ["lz4", "lz4"]);
  assertEquals(compressionWith({ "max-spill": "1GB", "spill-compression": null }), null);
});
