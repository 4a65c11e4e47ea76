/** Configuration as Python's `dask.config` gathers it and as we do. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { parse } from "@std/yaml/parse";
import { fileURLToPath } from "node:url";
import { DEFAULTS, UNUSED } from "../../runtime/config/defaults.ts";
import { loadConfig } from "../../runtime/config/load.ts";
import type { ConfigValue } from "../../runtime/config/python_literal.ts";
import { type ConfigSection, leaves } from "../../runtime/config/settings_tree.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram } from "../support/python/python.ts";

/** Settings of ours that Dask has not. */
const OURS = [
  ...["crl-file", "revoked", "unsafe-python-workers", "authorization"].map((name) =>
    `distributed.comm.tls.${name}`
  ),
  ...["worker-issuer.cert", "worker-issuer.key", "token-issuer.cert", "token-issuer.key"].map((name) =>
    `distributed.comm.tls.${name}`
  ),
  ...["cancel-grace", "log-arguments", "loop-checks", "tasks-per-thread", "thread-heap"].map((name) =>
    `distributed.worker.${name}`
  ),
  ...["executor", "task-permissions", "tasks-per-process"].map((name) => `distributed.worker.${name}`),
  "distributed.worker.actor-threads",
  "distributed.client.collect-garbage",
  "distributed.client.reconnect",
  "distributed.nanny.hang-timeout",
  ...["GLIBC_TUNABLES", "MALLOC_TOP_PAD_"].map((name) => `distributed.nanny.pre-spawn-environ.${name}`),
  "distributed.scheduler.client-ttl",
  "distributed.scheduler.joined-certificate-lifetime",
  "distributed.scheduler.many-inputs",
  "distributed.scheduler.task-memory",
  "distributed.scheduler.transition-counter-max",
  "distributed.scheduler.verify-contact-address",
];

/** Where our default is not Dask's. */
const OTHER_DEFAULTS: readonly (readonly [path: string, value: ConfigValue])[] = [
  // Here it is a choice: lines in the form of Dask's default, or JSON.
  ["distributed.admin.log-format", "text"],
  // Here it is a patience, not the time between looks.
  ["distributed.scheduler.work-stealing-interval", "100ms"],
];

function isOurs(path: string): boolean {
  return OURS.includes(path) || path.startsWith("distributed.comm.limits.");
}

const FILES: Readonly<Record<string, string>> = {
  "root/a.yaml":
    "distributed: {scheduler: {allowed_failures: 4, worker-ttl: 1 minute}, comm: {compression: lz4}}",
  "root/b.json": '{"distributed": {"scheduler": {"allowed-failures": 5}}}',
  "home/.config/dask/x.yml":
    "distributed:\n  comm:\n    tls:\n      ca_file: home.pem\n      worker: {cert: w.pem}\n  client:\n",
  "more/z.yaml":
    "distributed: {comm: {tls: {ca-file: more.pem}}, scheduler: {default-task-durations: {my_f: 1s}}}",
};

const VARIABLES: Readonly<Record<string, string>> = {
  DASK_DISTRIBUTED__COMM__TLS__MIN_VERSION: "1.3",
  DASK_DISTRIBUTED__COMM__REQUIRE_ENCRYPTION: "true",
  DASK_DISTRIBUTED__SCHEDULER__BLOCKED_HANDLERS: "['terminate', \"x\"]",
  DASK_DISTRIBUTED__SCHEDULER__IDLE_TIMEOUT: "1h",
  DASK_DISTRIBUTED__WORKER__CONNECTIONS__INCOMING: "0x10",
  DASK_SCHEDULER_ADDRESS: "tls://h:8786",
};

async function askPython(env: Readonly<Record<string, string>>, ...keys: string[]): Promise<unknown> {
  const script = fileURLToPath(new URL("config.py", import.meta.url));
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), script, ...keys], env });
  assertEquals(code, 0, stderr);
  return JSON.parse(stdout.replaceAll(/\bInfinity\b/g, "1e999")); // Python writes what JSON has not
}

Deno.test("loadConfig gives the same result as Python's dask.config for the same files and variables", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-interop-" });
  try {
    for (const [name, text] of Object.entries(FILES)) {
      const path = `${folder}/${name}`;
      await Deno.mkdir(path.slice(0, path.lastIndexOf("/")), { recursive: true });
      await Deno.writeTextFile(path, text);
    }
    const env = {
      ...VARIABLES,
      HOME: `${folder}/home`,
      DASK_ROOT_CONFIG: `${folder}/root`,
      DASK_CONFIG: `${folder}/more`,
    };
    const config = loadConfig({ env });
    const others = new Map(OTHER_DEFAULTS);
    const keys = [
      ...leaves(DEFAULTS).map(([path]) => path).filter((path) => !isOurs(path) && !others.has(path)),
      "distributed.scheduler.default-task-durations.my_f",
      "distributed.comm.tls.ca_file",
    ];
    const ours = keys.map((key) => [key, config.get(key) ?? null]);
    const theirs = await askPython(env, ...keys) as unknown[];
    assertEquals(ours, keys.map((key, at) => [key, theirs[at]]));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("DEFAULTS and UNUSED together match distributed.yaml", async () => {
  const theirs = new Map(leaves(parse(String(await askPython({}))) as ConfigSection));
  for (const [path, value] of OTHER_DEFAULTS) theirs.set(path, value);
  const ours = new Map(
    leaves(DEFAULTS).filter(([path]) => path.startsWith("distributed.") && !isOurs(path)),
  );
  assertEquals(ours, new Map(Array.from(ours, ([path]) => [path, theirs.get(path)])));
  const isUnused = (path: string): boolean => UNUSED.some((unused) => `${path}.`.startsWith(`${unused}.`));
  assertEquals([...theirs.keys()].filter((path) => !ours.has(path) && !isUnused(path)), []);
});
