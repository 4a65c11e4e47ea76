/** The `client.ts profile [KEY] ADDRESS` command: samples running tasks, and writes a `.cpuprofile` file. */

import { isPython } from "../../comm/core/handshake.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { DistributedError } from "../../internal/errors.ts";
import { printable, printableLines } from "../../internal/escape_for_display.ts";
import { files } from "../../internal/files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { sum } from "../../internal/sum.ts";
import {
  cpuProfileOf,
  type SampledCall,
  type SampledTasks,
  SAMPLING_GRACE_SECONDS,
  SAMPLING_SECONDS_MAX,
  SAMPLING_START_SECONDS,
} from "../../protocol/messages/monitoring/sampled_calls.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { type Flags, UsageError } from "../flags/flags.ts";
import { printText } from "../program/run_as_process.ts";
import { table } from "../program/table.ts";
import { resolveKeyPrefix } from "./resolve_key_prefix.ts";
import { parseCommand, type ParsedCommand, searchOf, type Subcommand } from "./subcommand.ts";

/** Number of functions that the summary lists. */
const LISTED_MAX = 10;

const FLAGS: Flags = {
  seconds: { type: "string", value: "N", help: "Sample for this long, or until the task KEY ends [10]" },
  output: { type: "string", value: "FILE", help: "Write the profile to this file [dask.cpuprofile]" },
  worker: { type: "string", value: "NAMES", help: "Only these workers: names or addresses, with commas" },
};

/** The `profile` command. */
export const PROFILE: Subcommand = {
  about: "Samples the running tasks, or one of them, and writes a .cpuprofile (--allow-write=FILE)",
  run: async (args) => {
    const own = { flags: FLAGS, operand: "KEY", isOperandOptional: true };
    const command = await parseCommand("profile", `${PROFILE.about}.`, args, own);
    if (command === undefined) return;
    const { seconds: given = "10", output: path = "dask.cpuprofile" } = command.flags.text;
    const seconds = Number(given);
    if (!(seconds > 0 && seconds <= SAMPLING_SECONDS_MAX)) {
      throw new UsageError(`--seconds must be above 0 and at most ${SAMPLING_SECONDS_MAX}, not "${given}"`);
    }
    if (!runtime.may({ name: "write", path })) {
      throw runtime.notAllowed(`Cannot write "${path}": add --allow-write=${path}`);
    }
    const { calls, notes } = await requestSamples(command, seconds);
    printText(summaryOf(calls) + notes.map((note) => `${printable(note)}\n`).join(""));
    await files.writeText(path, JSON.stringify(cpuProfileOf(calls)));
    printText(`Wrote ${path}. Open it in Chrome's DevTools, VS Code or speedscope\n`);
  },
};

async function requestSamples(command: ParsedCommand, seconds: number): Promise<SampledTasks> {
  const { operand, flags, timeoutMs } = command;
  using connecting = searchOf(command);
  await using comm = await connecting.reach();
  if (isPython(comm.peerInfo)) {
    throw new DistributedError(
      "PYTHON_SCHEDULER",
      `The scheduler at "${comm.peerAddress}" is Dask's own, which can't sample tasks on demand: ` +
        "use client.profile()",
    );
  }
  let key: Key | null = null;
  if (operand !== "") {
    const [task] = await call(
      comm,
      SCHEDULER_OPERATIONS.explain,
      { keys: [operand as Key] },
      connecting.signal,
    );
    key = task?.state ? operand as Key : await resolveKeyPrefix(comm, operand, connecting.signal);
  }
  const request = { seconds, key, workers: flags.text["worker"]?.split(",") ?? null };
  const longest = SAMPLING_START_SECONDS + seconds + SAMPLING_GRACE_SECONDS;
  using sampling = searchOf({ ...command, timeoutMs: timeoutMs + 1000 * longest });
  return await call(comm, SCHEDULER_OPERATIONS.profile_tasks, request, sampling.signal).catch((cause) => {
    throw cause instanceof RpcError ? new Error(printableLines(cause.remote.message), { cause }) : cause;
  });
}

/** Returns a table of the functions with the most time of their own. */
function summaryOf(calls: readonly SampledCall[]): string {
  const timeOf = (some: readonly SampledCall[]) => sum(some, ({ self }) => self) / 1e6;
  const total = timeOf(calls);
  const byFunction = Map.groupBy(calls, ({ name, url, line }) => JSON.stringify([name, url, line]));
  const rows = Array.from(byFunction.values(), (same) => ({ ...same[0] as SampledCall, time: timeOf(same) }))
    .filter(({ time }) => time > 0 && time >= total / 200)
    .sort((a, b) => b.time - a.time)
    .slice(0, LISTED_MAX)
    .map(({ name, url, line, time }) => {
      return [
        name,
        `${time.toFixed(3)} s`,
        `${Math.round(100 * time / total)} %`,
        line === 0 ? url : `${url}:${line}`,
      ];
    });
  return `${table(["function", "own time", "share", "file"], rows)}\n\n`;
}
