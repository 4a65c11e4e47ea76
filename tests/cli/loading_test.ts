/**
 * Which modules each entry point loads at start-up, where each adds a third of a millisecond, and which ones
 * `deno cache` fetches for it.
 */

import { assert, assertEquals } from "@std/assert";
import { publishedFiles, readManifest } from "../../tools/common/package.ts";
import { runToEnd } from "../support/processes.ts";

const ROOT = new URL("../../", import.meta.url).href;

/** A module, as `deno info --json` has it. */
interface Module {
  readonly specifier: string;
  readonly dependencies?: readonly { readonly code?: { readonly specifier: string }; isDynamic?: boolean }[];
}

/** Returns the modules that Deno fetches for `entry`. */
async function graphOf(entry: string): Promise<readonly Module[]> {
  const { stdout } = await runToEnd({ command: [Deno.execPath(), "info", "--json", ROOT + entry] });
  return (JSON.parse(stdout) as { modules: readonly Module[] }).modules;
}

/** Returns the modules that `entry` and those that it has `imported` load; this package's by their paths. */
async function loadedBy(entry: string, ...imported: string[]): Promise<string[]> {
  const modules = await graphOf(entry);
  const imports = new Map(modules.map(({ specifier, dependencies = [] }) => [specifier, dependencies]));
  const found = new Set([entry, ...imported].map((path) => ROOT + path));
  for (const module of found) {
    assert(!module.startsWith(ROOT) || imports.has(module), `${entry} does not lead to ${module}`);
    for (const { code, isDynamic } of imports.get(module) ?? []) {
      if (code !== undefined && isDynamic !== true) found.add(code.specifier);
    }
  }
  return Array.from(found, (module) => module.replace(ROOT, ""));
}

/** By entry: a module that it needs, and beginnings of those that it does without. */
const ENTRIES: Readonly<Record<string, readonly [needed: string, ...unneeded: string[]]>> = {
  "scheduler.ts": [
    "scheduler/scheduler_server.ts",
    "node:fs",
    "node:sqlite",
    "scheduler/journal/sqlite_store.ts",
    "comm/http/listener.ts",
    "worker/",
    "client/",
  ],
  "worker.ts": [
    "worker/nanny/launch.ts",
    "node:fs",
    "worker/nanny/nanny_shell.ts",
    "worker/worker_shell.ts",
    "worker/executor/",
    "comm/rpc/",
    "protocol/messages/requests/scheduler_operations.ts",
    "protocol/values/serialize.ts",
  ],
  "worker/nanny/worker_process.ts": [
    "worker/worker_shell.ts",
    "node:fs",
    "comm/http/listener.ts",
    "worker/executor/processes/process_executor.ts",
    "worker/nanny/nanny_shell.ts",
  ],
  "mod.ts": [
    "client/session/session.ts",
    "scheduler/state/",
    "worker/state/",
    "worker/executor/guest/functions/",
    "worker/nanny/nanny_shell.ts",
    "collections/",
    "storage/",
    "cli/",
  ],
  "worker/executor/guest/entry.ts": [
    "worker/executor/guest/task_loop.ts",
    "npm:",
    "node:tls",
    "comm/",
    "security/",
    "client/",
    "collections/",
    "analysis/",
    "runtime/cache/",
    "runtime/config/load.ts",
  ],
};

for (const [entry, [needed, ...unneeded]] of Object.entries(ENTRIES)) {
  Deno.test(`${entry} loads no modules that its start-up does not need`, async () => {
    const loaded = await loadedBy(entry);
    assert(loaded.includes(needed), loaded.join());
    assertEquals(loaded.filter((module) => unneeded.some((start) => module.startsWith(start))), []);
  });
}

/** What a client without an address imports to start its cluster. */
const LOCAL_CLUSTER = [
  "launcher/local.ts",
  "scheduler/scheduler_server.ts",
  "worker/reconnecting_worker.ts",
  "worker/executor/threads/thread_executor.ts",
];

Deno.test("a local cluster loads no web pages, journal file, processes, jobs or joining of workers", async () => {
  const unneeded = [
    "scheduler/http/page/",
    "comm/http/listener.ts",
    "node:sqlite",
    "worker/executor/guest/",
    "worker/executor/processes/process_executor.ts",
    "worker/nanny/nanny_shell.ts",
    "worker/jobs/job_process.ts",
    "worker/join/membership.ts",
  ];
  const loaded = await loadedBy("mod.ts", ...LOCAL_CLUSTER);
  assertEquals(loaded.filter((module) => unneeded.some((start) => module.startsWith(start))), []);
});

/** The most modules that each start may load. Before you raise a limit, try to import something on demand. */
const BUDGETS: readonly (readonly [what: string, most: number, entry: string, ...imported: string[]])[] = [
  ["a client", 650, "mod.ts"],
  ["a program with a local cluster", 1075, "mod.ts", ...LOCAL_CLUSTER],
  ["a thread for tasks or an actor", 250, "worker/executor/guest/entry.ts"],
];

for (const [what, most, entry, ...imported] of BUDGETS) {
  Deno.test(`${what} loads at most ${most} modules`, async () => {
    const { length } = await loadedBy(entry, ...imported);
    assert(length <= most, `It loads ${length}`);
  });
}

Deno.test("Client.connect starts no thread for a worker that gets no task", async () => {
  // Threads are numbered in the order of their starts. The client may start one for its heartbeats.
  const program = `
    import { Worker } from "node:worker_threads";
    import { Client } from "${ROOT}mod.ts";
    const client = await Client.connect(undefined, { nWorkers: 6 });
    const result = await client.submit((x) => x + 1, 41).result();
    await client.close();
    const next = new Worker("", { eval: true });
    console.log(JSON.stringify({ result, threads: next.threadId - 1 }));
    await next.terminate();`;
  const { stdout, stderr } = await runToEnd({ command: [Deno.execPath(), "eval", "--no-lock", program] });
  assert(stdout !== "", stderr);
  const { result, threads } = JSON.parse(stdout);
  assertEquals(result, 42);
  assert(threads <= 3, `It started ${threads} threads`);
});

/** By entry: the published modules that `deno cache` need not fetch, because only a command loads them. */
const NOT_FETCHED: Readonly<Record<string, RegExp | undefined>> = {
  "dask.ts": undefined,
  "worker.ts": /^(?:dask\.ts|cli\/|scheduler\/journal_summary|collections\/table\/text_rows)/,
  "mod.ts": /^(?:dask\.ts|worker\.ts|cli\/|scheduler\/journal_summary|collections\/table\/text_rows)/,
};

for (const [entry, ofCommands] of Object.entries(NOT_FETCHED)) {
  Deno.test(`${entry} makes Deno fetch all that tasks may load`, async () => {
    const fetched = new Set((await graphOf(entry)).map(({ specifier }) => specifier.replace(ROOT, "")));
    const needed = (await publishedFiles(await readManifest())).filter((path) => !ofCommands?.test(path));
    assertEquals(needed.filter((path) => path.endsWith(".ts") && !fetched.has(path)), []);
  });
}
