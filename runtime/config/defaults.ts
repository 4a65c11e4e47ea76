/**
 * Dask's settings (`distributed/distributed.yaml`): the supported ones with their defaults, and the names of
 * the unsupported ones, so that setting those gives a warning.
 */

import type { ConfigValue } from "./python_literal.ts";
import type { ConfigSection } from "./settings_tree.ts";

/** Settings that have an effect, with their default values. */
export const DEFAULTS: ConfigSection = {
  distributed: {
    scheduler: {
      "active-memory-manager": {
        start: true,
        interval: "2s",
        measure: "optimistic",
        policies: [{ class: "distributed.active_memory_manager.ReduceReplicas" }],
      },
      "allowed-failures": 3,
      bandwidth: 100_000_000,
      "blocked-handlers": [],
      "client-ttl": "30s", // not a Dask setting
      "default-data-size": "1kiB",
      dashboard: {
        status: { "task-stream-length": 1000 },
        tasks: { "task-stream-length": 100_000 },
        "bokeh-application": { allow_websocket_origin: ["*"] },
      },
      "contact-address": null,
      "default-task-durations": {
        "rechunk-split": "1us",
        "split-shuffle": "1us",
        "split-taskshuffle": "1us",
        "split-stage": "1us",
      },
      "events-cleanup-delay": "1h",
      "idle-timeout": null,
      "joined-certificate-lifetime": "7d", // not a Dask setting
      "no-workers-timeout": null,
      locks: { "lease-timeout": "30s" },
      "many-inputs": 4, // not a Dask setting
      preload: [],
      "preload-argv": [],
      "rootish-taskgroup": 5,
      "rootish-taskgroup-dependencies": 5,
      "task-memory": null, // not a Dask setting
      "transition-counter-max": null, // in Dask, an argument of `Scheduler`
      "unknown-task-duration": "500ms",
      validate: false,
      "verify-contact-address": true, // not a Dask setting
      "work-stealing": true,
      "work-stealing-interval": "100ms",
      "worker-saturation": 1.1,
      "worker-ttl": "5 minutes",
    },
    worker: {
      "actor-threads": null, // not a Dask setting
      "blocked-handlers": [],
      "cancel-grace": "1s", // not a Dask setting
      "loop-checks": true, // not a Dask setting
      "tasks-per-thread": 1, // not a Dask setting
      executor: "threads", // not a Dask setting
      "task-permissions": null, // not a Dask setting
      "tasks-per-process": null, // not a Dask setting
      "thread-heap": null, // not a Dask setting
      connections: { outgoing: 50, incoming: 10 },
      lifetime: { duration: null, stagger: "0 seconds", restart: false },
      "log-arguments": false, // not a Dask setting; Dask always logs task arguments
      memory: {
        target: 0.6,
        spill: 0.7,
        pause: 0.8,
        terminate: 0.95,
        transfer: 0.1,
        "max-spill": false,
        "monitor-interval": "100ms",
        "spill-compression": "auto",
        "recent-to-old-time": "30s",
        rebalance: {
          measure: "optimistic",
          "sender-min": 0.3,
          "recipient-max": 0.6,
          "sender-recipient-gap": 0.1,
        },
      },
      preload: [],
      "preload-argv": [],
      profile: { enabled: true, interval: "10ms", cycle: "1000ms", "low-level": false },
      resources: {},
      transfer: { "message-bytes-limit": "50MB" },
      validate: false,
    },
    nanny: {
      environ: {},
      preload: [],
      "preload-argv": [],
      "hang-timeout": "1 minute", // not a Dask setting
      "pre-spawn-environ": {
        // Dask does not set this variable. It gives large results 2 MiB pages, which are much cheaper to
        // allocate. Without the `hwcaps` part, glibc can ignore the `hugetlb` part.
        GLIBC_TUNABLES: "glibc.malloc.hugetlb=1:glibc.cpu.hwcaps=-AVX512VL",
        MALLOC_TRIM_THRESHOLD_: 65_536,
        // Dask does not set this variable. It makes `malloc` keep 2 MiB in reserve. Without it, TLS would
        // request memory from the OS again for each slice of a large message.
        MALLOC_TOP_PAD_: 2 * 2 ** 20,
        OMP_NUM_THREADS: 1,
        MKL_NUM_THREADS: 1,
        OPENBLAS_NUM_THREADS: 1,
      },
    },
    client: {
      "collect-garbage": true, // not a Dask setting
      "direct-to-workers": null,
      heartbeat: "5s",
      preload: [],
      "preload-argv": [],
      reconnect: "30s", // not a Dask setting
    },
    comm: {
      compression: false,
      "default-scheme": "tcp",
      "require-encryption": null,
      retry: { count: 0, delay: { min: "1s", max: "20s" } },
      shard: "64MiB",
      timeouts: { connect: "30s", tcp: "30s" },
      // These limits are not Dask settings. comm/core/limits/limits.ts explains each of them.
      limits: {
        "handshake-timeout": "10s",
        "handshake-bytes": "4KiB",
        "handshake-frames": 8,
        handshakes: 1024,
        "handshakes-per-host": 256,
        "accepts-per-second": 500,
        links: 8192,
        "links-per-host": 4096,
        channels: 131_072,
        "message-bytes": "1TiB",
        "message-frames": 500_000,
        "message-depth": 511,
        "message-values": 10_000_000,
        "queued-bytes": "256MiB",
        "queued-bytes-per-host": "1GiB",
        "answers-per-peer": 8,
        "stall-timeout": "5 minutes",
      },
      tls: {
        ciphers: null,
        "min-version": 1.2,
        "max-version": null,
        "ca-file": null,
        scheduler: { cert: null, key: null },
        worker: { cert: null, key: null },
        client: { cert: null, key: null },
        // The remaining TLS settings are not Dask settings.
        "worker-issuer": { cert: null, key: null },
        "token-issuer": { cert: null, key: null },
        "crl-file": null,
        revoked: null,
        "unsafe-python-workers": null,
        authorization: null,
      },
    },
    adaptive: { interval: "1s", "target-duration": "5s", minimum: 0, maximum: Infinity, "wait-count": 3 },
    deploy: { "lost-worker-timeout": "15s" },
    dashboard: {
      link: "{scheme}://{host}:{port}/status",
      "graph-max-items": 5000,
      prometheus: { namespace: "dask" },
    },
    diagnostics: { "erred-tasks": { "max-history": 100 } },
    admin: {
      "large-graph-warning-threshold": "10MB",
      "log-format": "text",
      "log-length": 10_000,
      "max-error-length": 10_000,
      "system-monitor": { interval: "500ms", "log-length": 7200, disk: true, "host-cpu": false },
      "low-level-log-length": 1000,
    },
  },
  "optimization": { fuse: { delayed: false } },
  "scheduler-address": null,
  "temporary-directory": null,
};

/** Sections whose keys are chosen by the user. */
export const FREE_SECTIONS: readonly string[] = [
  "distributed.nanny.environ",
  "distributed.nanny.pre-spawn-environ",
  "distributed.scheduler.default-task-durations",
  "distributed.worker.resources",
  "distributed.logging",
];

/** Dask's settings and sections that have no effect in this package, by parent section. */
const WITHOUT_EFFECT: Readonly<Record<string, string>> = {
  "distributed":
    "version dashboard.export-tool deploy.cluster-repr-interval diagnostics.computations diagnostics.cudf diagnostics.nvml p2p rmm ucx logging-file-config",
  "distributed.scheduler": "allowed-imports dashboard.bokeh-application.keep_alive_milliseconds " +
    "dashboard.bokeh-application.check_unused_sessions_milliseconds dashboard.tls " +
    "http locks.lease-validation-interval reuse-broadcast-comm",
  "distributed.worker": "daemon http " +
    "multiprocessing-method " +
    "use-file-locking",
  "distributed.client": "scheduler-info-interval security-loader",
  "distributed.comm": "offload socket-backlog ucx websockets zstd",
  "distributed.admin": "event-loop pdb-on-err " +
    "system-monitor.gil tick",
};

/** Paths of {@linkcode WITHOUT_EFFECT}. */
export const UNUSED: readonly string[] = Object.entries(WITHOUT_EFFECT).flatMap(([section, names]) =>
  names.split(" ").map((name) => `${section}.${name}`)
);

/** Sections of Dask outside `distributed` that are read here. */
export const OUTER_SECTIONS: readonly string[] = [
  "distributed",
  "logging",
  "scheduler-address",
  "temporary-directory",
];

/** Returns a setting's built-in default, by dotted path. */
export function builtIn(path: string): ConfigValue | undefined {
  let value: ConfigValue | undefined = DEFAULTS;
  for (const name of path.split(".")) {
    if (typeof value !== "object" || value === null) return undefined;
    value = (value as ConfigSection)[name];
  }
  return value;
}
