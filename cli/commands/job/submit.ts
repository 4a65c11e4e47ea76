/** The `dask job submit` command: uploads a program, which then runs on a worker. */

import { basename, resolve } from "node:path";
import { RpcError } from "../../../comm/rpc/errors.ts";
import { systemIds } from "../../../internal/ids.ts";
import { messageOf } from "../../../internal/errors.ts";
import { printableLines } from "../../../internal/escape_for_display.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import type { JobId } from "../../../protocol/messages/monitoring/jobs.ts";
import { isVariableName, type SubmitJob } from "../../../protocol/messages/requests/detached_jobs.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { localTimeZone } from "../../../internal/time_zone.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { durationMs, type Flags, type ParsedFlags, UsageError } from "../../flags/flags.ts";
import { printText } from "../../program/run_as_process.ts";
import { type CommandTarget, parseCommand, type Subcommand } from "../subcommand.ts";
import { stateText } from "../job_text.ts";
import { followJob, note } from "./logs.ts";
import { askOn, reachOwnScheduler } from "../scheduler_requests.ts";

/** Milliseconds that the upload and the start may take beyond `--timeout`. A first start downloads code. */
const START_MS = 60_000;

const KEEP_FOR = "24h";
const KEEP_DAYS_MAX = 365;

const FLAGS: Flags = {
  name: { type: "string", value: "NAME", help: "Name of the job [that of the program's file]" },
  cwd: { type: "string", value: "DIR", help: "Working directory on the worker [the present one]" },
  env: {
    type: "string",
    value: "NAME[=VALUE]",
    isList: true,
    help: "Set a variable for the program; without VALUE, to its value here. Repeatable",
  },
  keep: {
    type: "boolean",
    help: "Keep failed tasks with their inputs, for `job inputs` and `job replay` [on]",
  },
  "keep-for": {
    type: "string",
    value: "TIME",
    help: `How long after the job's end to keep them [${KEEP_FOR}]`,
  },
  wait: { type: "boolean", help: "Print the job's output, and exit with the program's exit code" },
};

/** The `job submit` command. */
export const SUBMIT: Subcommand = {
  about: "Run a program on a worker, where it goes on without this machine; prints the job's id",
  run: async (args) => {
    const dashes = args.includes("--") ? args.indexOf("--") : args.length;
    const about = `${SUBMIT.about}.\nPROGRAM is its main module. Arguments after -- are the program's.`;
    const own = { flags: FLAGS, operand: "PROGRAM" };
    const target = await parseCommand("job submit", about, args.slice(0, dashes), own);
    if (target === undefined) return;
    const { operand: path, flags: { text: { name = basename(path), cwd = "." }, lists, on } } = target;
    const env = Object.fromEntries((lists["env"] ?? []).map(variableOf));
    const keep = keepSeconds(target.flags);
    const uploaded = await (await import("./upload.ts")).readProgram(path);
    const launch = { program: encodeMsgpack(uploaded), args: args.slice(dashes + 1), env, cwd: resolve(cwd) };
    const id = await submit(target, {
      ...launch,
      time_zone: localTimeZone(),
      name,
      keep,
      main: uploaded.main,
    });
    if (on["wait"] !== true) return printText(`${id}\n`);
    note(`job ${id} has started; it goes on if this command is interrupted`);
    const job = await followJob(target, id);
    if (job.state !== "finished") note(`job ${id} has ended: ${stateText(job)}`);
    runtime.exit(job.exitCode ?? 1);
  },
};

/** Returns the seconds for which the job's failed tasks are kept; 0 with `--no-keep`. */
function keepSeconds({ on, text: { "keep-for": time } }: ParsedFlags): number {
  if (on["keep"] === false) {
    if (time === undefined) return 0;
    throw new UsageError("--no-keep and --keep-for contradict each other");
  }
  const seconds = durationMs("keep-for", time ?? KEEP_FOR) / 1000;
  if (seconds <= KEEP_DAYS_MAX * 86_400) return seconds;
  throw new UsageError(`--keep-for must be at most ${KEEP_DAYS_MAX}d, got "${time}"`);
}

/** Parses a value of `--env`. Errors never quote it, because it may be a secret. */
function variableOf(text: string): [name: string, value: string] {
  const [, name, given] = /^([^=]*)(?:=(.*))?$/s.exec(text) ?? [];
  if (!isVariableName(name)) {
    throw new UsageError("--env takes NAME or NAME=VALUE, with a name of letters, digits and underscores");
  }
  if (given !== undefined) return [name, given];
  if (!runtime.may({ name: "env", variable: name })) {
    throw new UsageError(`--env ${name} needs --allow-env=${name}`);
  }
  const value = runtime.variable(name);
  if (value === undefined) throw new UsageError(`--env ${name}: that variable is not set here`);
  return [name, value];
}

/**
 * Sends the request once: a scheduler that was restarted without a journal would not recognize a repetition.
 */
async function submit(target: CommandTarget, job: Omit<SubmitJob, "op" | "submission">): Promise<JobId> {
  await using comm = await reachOwnScheduler(target);
  const request = { ...job, submission: systemIds.uuid() };
  try {
    return await askOn(comm, SCHEDULER_OPERATIONS.submit_job, request, target.timeoutMs + START_MS);
  } catch (cause) {
    if (cause instanceof RpcError) throw new Error(printableLines(cause.remote.message), { cause });
    if (!comm.closed) throw cause;
    const text = `${
      messageOf(cause)
    }. The job may have started: see "dask job list" before you submit it again`;
    throw new Error(text, { cause });
  }
}
