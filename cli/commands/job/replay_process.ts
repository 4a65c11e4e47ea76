/**
 * Starts the process of `dask job replay`. The task's code comes from the worker that ran the job's program,
 * which could have forged it. So it must not run in the command's own process, which has the user's key.
 */

import { nestedValues } from "../../../protocol/messages/functions/input_preview.ts";
import type { KeptTask } from "../../../protocol/messages/requests/kept_calls.ts";
import type { Permissions } from "../../../protocol/messages/types/permissions.ts";
import { NPM_HOST } from "../../../protocol/messages/types/sandbox.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { packageModule } from "../../../runtime/modules/package_files.ts";
import { spawnCommand } from "../../../runtime/processes/deno_command.ts";
import { cacheEntry, denoArguments, denoCommand } from "../../../worker/executor/processes/launch.ts";
import type {} from "./replay_entry.ts"; // for `deno install`: see `runtime/modules/package_files.ts`

const ENTRY = packageModule("cli/commands/job/replay_entry.ts");

/** Limit of the JavaScript heap, in MiB. */
const HEAP_MIB = 4096;

/**
 * Calls a task's function in a process that may read files, and has no other permissions than `granted`.
 * Returns its exit code.
 *
 * @param waitsForDebugger Whether the process starts with `--inspect-wait`.
 */
export async function replayInSandbox(
  task: KeptTask,
  granted: Permissions,
  waitsForDebugger: boolean,
): Promise<number> {
  const command = await denoCommand();
  await cacheEntry(command, ENTRY);
  const permissions: Permissions = {
    import: [NPM_HOST, "jsr.io", new URL(ENTRY).host].filter(Boolean),
    ...granted,
    read: true,
    ...waitsForDebugger && { sys: true }, // Deno can crash at a breakpoint without it
  };
  const options = { entry: ENTRY, heapMib: HEAP_MIB, isolatesStorage: true };
  const [run = "", ...rest] = denoArguments(options, permissions, {});
  const mayDownload = granted.import !== undefined; // a download could carry data away
  const args = [
    run,
    ...mayDownload ? [] : ["--cached-only"],
    // "--quiet" would hide the debugger's URL.
    ...waitsForDebugger ? ["--inspect-wait", ...rest.filter((flag) => flag !== "--quiet")] : rest,
  ];
  const child = spawnCommand(command, {
    args,
    stdin: "piped",
    stdout: "inherit",
    stderr: "inherit",
  });
  const input = ReadableStream.from([encodeMsgpack({ ...task, ...nestedValues(task), mayDownload })]);
  await input.pipeTo(child.stdin).catch(() => {}); // a process that fails at its start has said why
  return (await child.status).code;
}
