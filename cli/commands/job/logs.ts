/** The `dask job logs` command: prints a job's console output, and follows it until the job ends. */

import type { Comm } from "../../../comm/core/comm.ts";
import { isOutage } from "../../../comm/rpc/errors.ts";
import { systemClock } from "../../../internal/async/clock.ts";
import { messageOf } from "../../../internal/errors.ts";
import { printable, printableLines } from "../../../internal/escape_for_display.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import type { JobLine, JobOutput, JobRecord } from "../../../protocol/messages/monitoring/jobs.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { JOURNAL_WAIT_MS } from "../../../protocol/messages/types/journal.ts";
import { type Flags, wholeNumber } from "../../flags/flags.ts";
import { type CommandTarget, parseCommand, type Subcommand } from "../subcommand.ts";
import { stateText, timeText } from "../job_text.ts";
import { ABOUT_JOB } from "./records.ts";
import { askOn, reachOwnScheduler } from "../scheduler_requests.ts";

const { get_job: getJob, get_job_output: getOutput } = SCHEDULER_OPERATIONS;

/** Seconds for which a request waits for new lines. A reply without any shows that the scheduler is alive. */
const WAIT_SECONDS = 10;
/** Milliseconds between two requests of a follower, each of which makes a scheduler commit its journal. */
const PAUSE_MS = 100;

/** The sequences that set colours, which many programs write even into a pipe. */
// deno-lint-ignore no-control-regex
const COLOURS = /\x1b\[[\d;]*m/g;

const FLAGS: Flags = {
  follow: { type: "boolean", help: "Also print new lines, until the job ends" },
  key: { type: "string", value: "KEY", help: "Only the lines of the task or actor with this key" },
  lines: { type: "string", value: "N", help: "Start with the last N lines" },
  timestamps: { type: "boolean", help: "Begin each line with its time" },
};

/** Which lines to print, and how. */
interface Selection {
  readonly follows: boolean;
  readonly key: string | null;
  readonly last: number | null;
  readonly hasTimes: boolean;
}

/** The `job logs` command. */
export const LOGS: Subcommand = {
  about: "The last lines that a job's tasks, and the program of a detached job, have printed",
  run: async (args) => {
    const about = `${LOGS.about}.\n${ABOUT_JOB}`;
    const target = await parseCommand("job logs", about, args, { flags: FLAGS, operand: "JOB" });
    if (target === undefined) return;
    const { on, text: { key = null, lines } } = target.flags;
    const last = lines === undefined ? null : wholeNumber("lines", lines, 0, 1_000_000);
    const follows = on["follow"] === true;
    const job = await printOutput(target, target.operand, {
      follows,
      key,
      last,
      hasTimes: on["timestamps"] === true,
    });
    if (follows) note(`job ${job.id} has ended: ${stateText(job)}`);
  },
};

/** Prints a job's output until it ends, also across restarts of the scheduler. Returns its final record. */
export function followJob(target: CommandTarget, job: string): Promise<JobRecord> {
  return printOutput(target, job, { follows: true, key: null, last: null, hasTimes: false });
}

async function printOutput(target: CommandTarget, typed: string, selection: Selection): Promise<JobRecord> {
  const { follows, key } = selection;
  const timeout = follows ? WAIT_SECONDS : 0;
  await using stack = new AsyncDisposableStack();
  let comm = await reachOwnScheduler(target);
  stack.defer(() => comm.close());
  const ask = async <Reply>(request: (comm: Comm) => Promise<Reply>): Promise<Reply> => {
    for (;;) {
      try {
        return await request(comm);
      } catch (error) {
        if (!follows || !isOutage(error)) throw error;
        note(`${messageOf(error)}; trying again for ${JOURNAL_WAIT_MS / 1000} s`);
        comm.abort();
        await systemClock.sleep(10 * PAUSE_MS);
        comm = await reachOwnScheduler({ ...target, timeoutMs: JOURNAL_WAIT_MS });
      }
    }
  };
  // Ask by id from here on, because a newer job may take the name.
  const first = await askOn(comm, getJob, { job: typed }, target.timeoutMs);
  let request = { job: first.id, from: 0, key, last: selection.last, timeout };
  for (;;) {
    const output = await ask((comm) => askOn(comm, getOutput, request, target.timeoutMs + timeout * 1000));
    print(output, selection);
    if (output.isLast || !(follows || output.hasMore)) break;
    request = { ...request, from: output.next, last: null };
    if (!output.hasMore) await systemClock.sleep(PAUSE_MS);
  }
  return follows ? await ask((comm) => askOn(comm, getJob, { job: first.id }, target.timeoutMs)) : first;
}

function print({ lines, dropped }: JobOutput, { key, hasTimes }: Selection): void {
  noteDropped(dropped, key === null ? "" : ", of this task or others");
  for (const line of lines) {
    noteDropped(line.dropped, "");
    write(line.stream, lineText(line, hasTimes));
  }
}

/**
 * Returns a line for the terminal. Each part of a task's line has the key, so none can pass for another's.
 */
function lineText({ time, key, text }: JobLine, hasTime: boolean): string {
  const prefix = (hasTime ? `${timeText(time)} ` : "") + (key === null ? "" : `${printable(key)}: `);
  return printableLines(text.replaceAll(COLOURS, "")).split("\n").map((part) => `${prefix}${part}\n`).join(
    "",
  );
}

function noteDropped(count: number, whose: string): void {
  if (count > 0) {
    note(`${count === 1 ? "1 line was" : `${count.toLocaleString("en")} lines were`} dropped${whose}`);
  }
}

/** Prints a remark of the command itself, apart from the job's output. */
export function note(text: string): void {
  write("stderr", `(${printable(text)})\n`);
}

function write(stream: JobLine["stream"], text: string): void {
  runtime.print(stream, new TextEncoder().encode(text));
}
