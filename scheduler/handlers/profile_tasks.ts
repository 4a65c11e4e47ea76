/** Samples the running tasks of workers, for `dask profile` and the dashboard. */

import { messageOf } from "../../internal/errors.ts";
import { type Position, sentFunctionOf } from "../../protocol/messages/functions/task_frames.ts";
import {
  mergeSampled,
  type SampledCall,
  type SampledTasks,
  WHOLE_LINE,
} from "../../protocol/messages/monitoring/sampled_calls.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { Driver } from "../driver/driver.ts";
import { RequestError } from "../state/model/extension_requests.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

/** What {@linkcode profileTasks} needs from its scheduler. */
export interface ProfileHost {
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  readonly driver: Pick<Driver, "request">;
}

/** What to sample. */
export interface ProfileRequest {
  readonly seconds: number;
  /** A running task; null for all. */
  readonly key: Key | null;
  /** Names or addresses; null or empty for all. */
  readonly workers: readonly string[] | null;
}

/** Maximum number of workers that one request samples, and of those that a note names. */
const WORKERS_MAX = 100;
const NAMED_MAX = 3;
/** Matches a place that a client has found, as opposed to its description of a position. */
const PLACE = /^((?:file|https?):.*):(\d+):(\d+)$/;

/**
 * Returns the merged samples of some workers.
 *
 * @throws {RequestError} If there are none, with the reasons.
 */
export async function profileTasks(
  host: ProfileHost,
  request: ProfileRequest,
  signal: AbortSignal,
): Promise<SampledTasks> {
  const { seconds, key } = request;
  const chosen = chooseWorkers(host.state, request);
  const inPython = new Set(host.state.workers.members("python").map(({ address }) => address));
  const answers = await Promise.all(chosen.map(async ({ address, name }, index) => {
    const without = (note: string) => ({ name, calls: [], notes: [note] });
    if (inPython.has(address)) return without("Python workers are not sampled: use client.profile()");
    if (index >= WORKERS_MAX) return without(`Only ${WORKERS_MAX} workers are sampled at a time`);
    try {
      return {
        name,
        ...await host.pool.call(address, WORKER_OPERATIONS.sample_tasks, { seconds, key }, signal),
      };
    } catch (error) {
      signal.throwIfAborted();
      return without(messageOf(error));
    }
  }));
  const noted = Map.groupBy(
    answers.flatMap(({ name, notes }) => notes.map((note) => ({ name, note }))),
    (one) => one.note,
  );
  const notes = Array.from(noted, ([note, same]) => `${note} (${listed(same.map(({ name }) => name))})`);
  const { calls } = mergeSampled(answers);
  if (!calls.some(({ url }) => url !== "")) {
    const idle = `No task computed during ${seconds} s of sampling: ${
      key === null ? "tasks were awaiting, or none ran" : "it was awaiting"
    }`;
    throw new RequestError("RuntimeError", notes.length > 0 ? notes.join("\n") : idle);
  }
  return mergeSampled([{ calls: [], notes }, await located(host.driver, calls, signal)]);
}

type Member = ReturnType<SchedulerView["workers"]["members"]>[number];

function chooseWorkers({ tasks, workers }: SchedulerView, { key, workers: names }: ProfileRequest): Member[] {
  const all = workers.members();
  let chosen = all;
  if (names !== null && names.length > 0) {
    const addresses = names.map((name): Address | undefined => workers.named(name));
    const unknown = names.find((_, i) => !all.some(({ address }) => address === addresses[i]));
    if (unknown !== undefined) throw new RequestError("ValueError", `There is no worker "${unknown}"`);
    chosen = all.filter(({ address }) => addresses.includes(address));
  }
  if (key !== null) {
    const running = tasks.runningFor([key]);
    chosen = chosen.filter(({ address }) => running.get(address)?.includes(key));
  }
  if (chosen.length > 0) return chosen;
  const where = all.length > 0 && names?.length ? " on these workers" : "";
  throw new RequestError(
    "ValueError",
    key === null ? "There are no workers" : `Task "${keyText(key)}" is not running${where}`,
  );
}

function listed(names: readonly string[]): string {
  const rest = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return `${names.length === 1 ? "worker" : "workers"} ${names.slice(0, NAMED_MAX).join(", ")}${rest}`;
}

/** Gives the functions that were sent as source their files and lines. */
async function located(
  driver: ProfileHost["driver"],
  calls: readonly SampledCall[],
  signal: AbortSignal,
): Promise<SampledTasks> {
  const positionsOf = ({ url, line, column, lines }: SampledCall): Position[] => {
    const digits = line > 0 ? sentFunctionOf(url)?.digits : undefined;
    if (digits === undefined) return [];
    return [
      `${digits}:${line}:${column}`,
      ...lines.map(([line]) => `${digits}:${line}:${WHOLE_LINE}` as const),
    ];
  };
  const positions = [...new Set(calls.flatMap(positionsOf))];
  const found = await driver.request(
    { op: "locate_positions", positions },
    signal,
  ) as readonly (string | null)[];
  const places = new Map(positions.map((position, i) => [position, PLACE.exec(found[i] ?? "")]));
  const unknown = new Set<string>();
  const moved = calls.map((call): SampledCall => {
    const [place, ...ofLines] = positionsOf(call).map((position) => places.get(position));
    if (place === null) unknown.add(call.url);
    if (!place) return call;
    const lines = call.lines.map(([, time], i) => [Number((ofLines[i] ?? place)[2]), time] as const);
    return { ...call, url: place[1] as string, line: Number(place[2]), column: Number(place[3]), lines };
  });
  const note =
    'In "task:" files, lines count from the start of the function as it was sent: its program has ' +
    "ended, is busy, or can't find the function's file";
  return { calls: moved, notes: unknown.size > 0 ? [note] : [] };
}
