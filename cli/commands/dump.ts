/**
 * The `client.ts dump FILE ADDRESS` command: writes the scheduler's state to a file, which `status`,
 * `explain` and `story` can read later with `--from`.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { files } from "../../internal/files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { isRecord, type Key } from "../../protocol/messages/types/field_validators.ts";
import type { StoryRow } from "../../protocol/messages/requests/coordination.ts";
import type { TaskExplanation } from "../../protocol/messages/monitoring/cluster_info.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { canonicalKey, keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { similarKeys } from "../../protocol/messages/monitoring/similar_keys.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { isTooLarge } from "../../comm/rpc/split_requests.ts";
import { shortCommand } from "../program/command_name.ts";
import { type ClusterStatus, requestStatus } from "./cluster_status.ts";
import { asciiJson } from "../program/json.ts";
import { onlyMatch } from "./resolve_key_prefix.ts";
import { printText } from "../program/run_as_process.ts";
import { type CommandTarget, parseCommand, searchOf, type Subcommand } from "./subcommand.ts";

const logger = getLogger("distributed.client");

/** Format identifier at the start of a dump file. */
const FORMAT = "dask-distributed-dump-1";
/** Maximum number of tasks explained in a dump; explanations are expensive for the scheduler. */
const EXPLAINED_MAX = 1000;
/** Number of tasks per `explain` request. */
const AT_ONCE = 10;
/** States of unfinished or failed tasks, in the order in which such tasks are chosen for explanations. */
const OPEN_STATES = ["no-worker", "erred", "processing", "queued", "waiting"];

/** Contents of a dump file. */
export interface ClusterDump {
  /** Identifies the file format. */
  readonly format: typeof FORMAT;
  /** The cluster's status, as `status --json` prints it. */
  readonly status: ClusterStatus;
  /** Dask's dump: `scheduler`, `workers`, `versions`. */
  readonly state: Readonly<Record<string, unknown>>;
  /** Why tasks do not run, by key, for the first 1,000 unfinished or failed tasks. */
  readonly explanations: Readonly<Record<string, TaskExplanation>>;
}

/** The `dump` command. */
export const DUMP: Subcommand = {
  about: 'Writes the state of the scheduler to a file (--allow-write=FILE), or with "-" to stdout',
  run: async (args) => {
    const question = await parseCommand("dump", `${DUMP.about}.`, args, { operand: "FILE" });
    if (question === undefined) return;
    const { operand: path } = question;
    if (path !== "-" && !runtime.may({ name: "write", path })) {
      throw runtime.notAllowed(`Cannot write "${path}": add --allow-write=${path}, or use - for stdout`);
    }
    const text = asciiJson(await fetchDump(question));
    if (path === "-") printText(text);
    else await files.writeText(path, text);
  },
};

/** Requests everything that goes into a dump from the scheduler. */
export async function fetchDump(question: CommandTarget): Promise<ClusterDump> {
  using search = searchOf(question);
  await using comm = await search.reach();
  const status = await requestStatus(comm, question.address, search.signal);
  const state = await requestState(comm, search.signal) as ClusterDump["state"];
  const keys = isPython(comm.peerInfo) ? [] : openTasks(state).slice(0, EXPLAINED_MAX);
  const explanations = await explainAll(comm, keys, search.signal);
  return { format: FORMAT, status, state, explanations };
}

/** Requests the scheduler's state. Omits the tasks if they don't fit in one message (about 150,000 fit). */
async function requestState(comm: Comm, signal: AbortSignal | undefined): Promise<unknown> {
  const ask = (exclude: string[]) => call(comm, SCHEDULER_OPERATIONS.get_cluster_state, { exclude }, signal);
  try {
    return await ask([]);
  } catch (error) {
    if (!isTooLarge(error)) throw error;
    logger.warning(`The dump omits the tasks, because there are too many. ${messageOf(error)}`);
    return await ask(["tasks"]);
  }
}

async function explainAll(
  comm: Comm,
  keys: readonly Key[],
  signal: AbortSignal | undefined,
): Promise<ClusterDump["explanations"]> {
  const all: [string, TaskExplanation][] = [];
  for (let i = 0; i < keys.length; i += AT_ONCE) {
    const some = keys.slice(i, i + AT_ONCE);
    const answers = await call(comm, SCHEDULER_OPERATIONS.explain, { keys: some }, signal);
    for (const answer of answers) all.push([keyText(answer.key), answer]);
  }
  return Object.fromEntries(all);
}

/** Returns the keys of unfinished and failed tasks. */
function openTasks(state: ClusterDump["state"]): Key[] {
  const byState = Map.groupBy(Object.values(tasksIn(state)), (task) => task["state"]);
  return OPEN_STATES.flatMap((name) =>
    byState.get(name)?.map((task) => canonicalKey(task["key"]) as Key) ?? []
  );
}

function tasksIn(
  { scheduler }: ClusterDump["state"],
): Readonly<Record<string, Readonly<Record<string, unknown>>>> {
  const tasks = isRecord(scheduler) ? scheduler["tasks"] : undefined;
  return isRecord(tasks) ? tasks as ReturnType<typeof tasksIn> : {};
}

/**
 * Reads a file that `dump` wrote.
 *
 * @throws {TypeError} If the file is not a dump.
 */
export async function readDump(path: string): Promise<ClusterDump> {
  const text = await files.readText(path);
  const isDump = text.slice(0, 100).includes(`"${FORMAT}"`);
  if (isDump) return JSON.parse(text);
  throw new TypeError(`"${path}" is not a cluster dump: make one by "${shortCommand("dump")} FILE ADDRESS"`);
}

/** Returns the dump's transitions for a task key or stimulus id, in the format of `get_story`. */
export function storyIn({ state }: ClusterDump, name: string): StoryRow[] {
  const { scheduler } = state;
  const log = isRecord(scheduler) ? scheduler["transition_log"] : undefined;
  if (!Array.isArray(log)) return [];
  return log.filter((row) => Array.isArray(row) && (row[0] === keyText(name as Key) || row[4] === name));
}

/**
 * Returns the only key in the dump that starts with the prefix `typed`.
 *
 * @throws {Error} If there is none, or more than one.
 */
export function keyIn({ state }: ClusterDump, typed: string): Key {
  return onlyMatch(similarKeys(Object.keys(tasksIn(state)) as Key[], typed), typed);
}

/** Returns the error of a failed task in the dump, and the key of the task that raised it. */
export function failureIn({ state }: ClusterDump, key: Key): { key: string; error: string } | undefined {
  const task = tasksIn(state)[keyText(key)];
  const error = task?.["traceback_text"] || task?.["exception_text"];
  return typeof error === "string" ? { key: String(task?.["exception_blame"]), error } : undefined;
}

/**
 * Returns a task's state in the dump, and the workers that hold its result.
 *
 * @throws {Error} If the dump left its tasks out.
 */
export function placeIn({ state }: ClusterDump, key: string): { state: string | null; holders: string[] } {
  if (isRecord(state["scheduler"]) && !("tasks" in state["scheduler"])) {
    throw new Error(
      "This dump omits the tasks, because there were too many: drop --from to query the running scheduler",
    );
  }
  const task = tasksIn(state)[keyText(key as Key)];
  const holders = Array.isArray(task?.["who_has"]) ? task["who_has"] : [];
  return {
    state: typeof task?.["state"] === "string" ? task["state"] : null,
    holders: holders.map((worker) => /^<WorkerState '([^']*)'/.exec(String(worker))?.[1] ?? String(worker)),
  };
}
