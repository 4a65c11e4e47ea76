/** The commands `dask job inputs` and `replay`, for the failed tasks that a detached job has kept. */

import { inspect } from "node:util";
import { messageOf } from "../../../internal/errors.ts";
import { printable, printableLines } from "../../../internal/escape_for_display.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { layoutOf } from "../../../protocol/messages/functions/call_layout.ts";
import { nestedValues } from "../../../protocol/messages/functions/input_preview.ts";
import type { KeptTask } from "../../../protocol/messages/requests/kept_calls.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { PERMISSIONS, permissionsFrom } from "../../../protocol/messages/types/permissions.ts";
import { type Flags, UsageError } from "../../flags/flags.ts";
import { printText } from "../../program/run_as_process.ts";
import { taskText } from "../job_text.ts";
import { askOn, askScheduler, reachOwnScheduler } from "../scheduler_requests.ts";
import { parseCommand, type Subcommand } from "../subcommand.ts";
import { note } from "./logs.ts";
import { ABOUT_JOB } from "./records.ts";

const { get_job: getJob, get_kept_call: getKeptCall } = SCHEDULER_OPERATIONS;

const WHOLE = { depth: null, maxArrayLength: null, maxStringLength: null, breakLength: 100 };

const INPUTS_FLAGS: Flags = {
  key: { type: "string", value: "KEY", help: "Only this task, and its arguments in full" },
};

const REPLAY_FLAGS: Flags = {
  key: { type: "string", value: "KEY", help: "The task [the first that failed]" },
  "task-permissions": {
    type: "string",
    value: "LIST",
    help: "What the task may do besides reading files, as Deno's permissions: such as net=example.com,env",
  },
  "inspect-wait": { type: "boolean", help: "Wait for a debugger to attach to 127.0.0.1:9229" },
};

/** The `job inputs` command. */
export const INPUTS: Subcommand = {
  about: "The arguments of a detached job's failed tasks",
  run: async (args) => {
    const about = `${INPUTS.about}.\n${ABOUT_JOB}`;
    const target = await parseCommand("job inputs", about, args, { flags: INPUTS_FLAGS, operand: "JOB" });
    if (target === undefined) return;
    const { operand, timeoutMs, flags: { text: { key = null } } } = target;
    await using comm = await reachOwnScheduler(target);
    const { id: job, tasks: { failed } } = await askOn(comm, getJob, { job: operand }, timeoutMs);
    const next = (after: number) => askOn(comm, getKeptCall, { job, key, after, to_run: false }, timeoutMs);
    let count = 0;
    for (let task = await next(0); task !== null; task = await next(task.number)) {
      const shown = printableLines(await argumentsText(task, key !== null)).replaceAll(/^/gm, "  ");
      printText(`${count++ === 0 ? "" : "\n"}${printable(`Task ${titleOf(task)}`)}\n${shown}\n`);
    }
    if (key === null && count < failed) note(`the job has kept ${count} of its ${failed} failed tasks`);
  },
};

/** The `job replay` command. */
export const REPLAY: Subcommand = {
  about: "Runs a failed task of a detached job on this machine, in a sandbox",
  run: async (args) => {
    const about = `${REPLAY.about}.\n${ABOUT_JOB}`;
    const target = await parseCommand("job replay", about, args, { flags: REPLAY_FLAGS, operand: "JOB" });
    if (target === undefined) return;
    const { operand: job, flags: { on, text: { key = null, "task-permissions": given = "read" } } } = target;
    const permissions = permissionsFrom(given);
    if (permissions === undefined) {
      throw new UsageError(`--task-permissions must be ${PERMISSIONS.wanted}, got "${given}"`);
    }
    const task = await askScheduler(target, getKeptCall, { job, key, after: 0, to_run: true }) as KeptTask;
    note(printable(`replaying ${titleOf(task)}`));
    const { replayInSandbox } = await import("./replay_process.ts");
    runtime.exit(await replayInSandbox(task, permissions, on["inspect-wait"] === true));
  },
};

function titleOf({ key, function: name, index, error }: KeptTask): string {
  return `${taskText(key, name, index ?? undefined)}, which failed with ${error}`;
}

/** Decodes and formats a task's arguments. That runs no code of the job. */
async function argumentsText(task: KeptTask, isWhole: boolean): Promise<string> {
  const { argumentsOf, previewOf } = await import(
    "../../../worker/executor/guest/functions/preview_function.ts"
  );
  try {
    const request = { layout: layoutOf(task.body), positions: task.positions, ...nestedValues(task) };
    return isWhole ? inspect(argumentsOf(request), WHOLE) : previewOf(request);
  } catch (error) {
    return `The arguments can't be decoded: ${messageOf(error)}`;
  }
}
