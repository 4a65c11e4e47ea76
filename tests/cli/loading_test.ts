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

/** Returns the modules that `entry` leads to without `import()`; those of this package by their paths. */
async function loadedBy(entry: string): Promise<string[]> {
  const modules = await graphOf(entry);
  const imports = new Map(modules.map(({ specifier, dependencies = [] }) => [specifier, dependencies]));
  const found = new Set([ROOT + entry]);
  for (const module of found) {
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
  ],
};

for (const [entry, [needed, ...unneeded]] of Object.entries(ENTRIES)) {
  Deno.test(`${entry} loads no modules that its start-up does not need`, async () => {
    const loaded = await loadedBy(entry);
    assert(loaded.includes(needed), loaded.join());
    assertEquals(loaded.filter((module) => unneeded.some((start) => module.startsWith(start))), []);
  });
}

for (const entry of ["dask.ts", "worker.ts", "mod.ts"]) {
  Deno.test(`${entry} makes Deno fetch the whole package, since tasks may load any part of it`, async () => {
    const fetched = new Set((await graphOf(entry)).map(({ specifier }) => specifier.replace(ROOT, "")));
    const published = await publishedFiles(await readManifest());
    assertEquals(published.filter((path) => path.endsWith(".ts") && !fetched.has(path)), []);
  });
}
