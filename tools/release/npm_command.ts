/**
 * The `dask` command of the npm package (`dist/bin/dask.js`). Node runs it, and it runs `dask.js` with the
 * package's Deno. Like any program of Node, it has all permissions.
 */

import { spawn } from "node:child_process";
import { constants } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../internal/errors.ts";
import { npmDeno } from "../../launcher/npm_deno.ts";

function main(): void {
  const deno = npmDeno("The dask command");
  const entry = fileURLToPath(new URL("../dask.js", import.meta.url));
  const given = process.argv.slice(2);
  const name = process.env["npm_lifecycle_event"] === "npx" ? "npx dask" : "dask";
  const args = ["run", "-A", entry, ...given[0]?.startsWith("--as=") ? [] : [`--as=${name}`], ...given];
  // Replace this process where Node can, so that each signal reaches Deno exactly once.
  if (process.platform !== "win32") process.execve?.(deno, [deno, ...args], process.env);
  const child = spawn(deno, args, { stdio: "inherit" });
  process.on("SIGINT", () => {}); // the terminal sends Ctrl-C to Deno too
  for (const signal of ["SIGTERM", "SIGHUP"] as const) process.on(signal, () => child.kill(signal));
  child.on("error", fail);
  child.on("exit", (code, signal) => process.exit(signal === null ? code : 128 + constants.signals[signal]));
}

function fail(error: unknown): void {
  process.stderr.write(`dask: ${messageOf(error)}\n`);
  process.exitCode = 1;
}

try {
  main();
} catch (error) {
  fail(error);
}
