/**
 * Copies of results on workers (`Client.replicate` and `Client.rebalance` in distributed/client.py).
 *
 * @module
 */

import type { Deadline } from "../internal/async/deadline.ts";
import { DistributedError } from "../internal/errors.ts";
import { whole } from "../internal/options/kinds.ts";
import { checkOptions, type Kinds } from "../internal/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../internal/options/wait_options.ts";
import type { Key } from "../protocol/messages/types/common.ts";
import type { CopyReply } from "../protocol/messages/requests/coordination.ts";
import { PLACES } from "../protocol/messages/types/names.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { inParts } from "../comm/rpc/in_parts.ts";
import { firstError } from "./futures/future.ts";
import type { Session } from "./session/session.ts";
import type { KeyState } from "./state/key_state.ts";

/** Options of {@linkcode Client.rebalance}. */
export interface RebalanceOptions extends WaitOptions {
  /** Addresses, names or hosts of the workers to choose from. Default: all. */
  workers?: readonly string[];
}

/** Options of {@linkcode Client.replicate}. */
export interface ReplicateOptions extends RebalanceOptions {
  /**
   * Number of workers that are to hold each result. The active memory manager drops copies that no task
   * needs, once all of a result are made: stop it first if they are to stay. Default: all workers that may.
   */
  n?: number;
}

/** Number of keys that an error names. */
const KEYS_NAMED = 10;

/** Why results fail for which the scheduler names no reason. */
const NOT_THERE = "they were lost with a worker, or released. Wait for them, and try again";

const REBALANCE_OPTIONS: Kinds<RebalanceOptions> = { ...WAIT_OPTIONS, workers: PLACES };
const REPLICATE_OPTIONS: Kinds<ReplicateOptions> = { ...REBALANCE_OPTIONS, n: whole(1, 2 ** 32) };

/** See `Client.replicate`. */
export async function replicate(
  session: Session,
  states: readonly KeyState[],
  options: ReplicateOptions = {},
): Promise<void> {
  checkOptions("Client.replicate", options, REPLICATE_OPTIONS);
  using deadline = session.deadline(options, "replicate");
  await finished(session, states, deadline);
  const { n = null, workers = null } = options;
  const ask = (keys: readonly Key[]) =>
    session.ask(SCHEDULER_OPERATIONS.replicate, { keys, n, workers, delete: true }, deadline, "replicate");
  check(await inParts(states.map(({ key }) => key), ask), "copied");
}

/** See `Client.rebalance`. */
export async function rebalance(
  session: Session,
  states: readonly KeyState[] | null,
  options: RebalanceOptions = {},
): Promise<void> {
  checkOptions("Client.rebalance", options, REBALANCE_OPTIONS);
  using deadline = session.deadline(options, "rebalance");
  await finished(session, states ?? [], deadline);
  const named = options.workers ?? null;
  const workers = session.isPython ? await withoutRetiring(session, named, deadline) : named;
  const ask = (keys: readonly Key[] | null) =>
    session.ask(SCHEDULER_OPERATIONS.rebalance, { keys, workers }, deadline, "rebalance");
  check(states === null ? [await ask(null)] : await inParts(states.map(({ key }) => key), ask), "moved");
}

/**
 * Dask's own scheduler plans its moves, waits for retirements, and then dials the workers that have left
 * for 30 s. All workers stay null if none retires: it fails if a worker that is named has left since.
 */
async function withoutRetiring(
  session: Session,
  named: readonly string[] | null,
  deadline: Deadline,
): Promise<readonly string[] | null> {
  const { workers } = await session.ask(
    SCHEDULER_OPERATIONS.identity,
    { n_workers: -1 },
    deadline,
    "rebalance",
  );
  const all = Object.keys(workers);
  const retiring = new Set(all.filter((address) => workers[address]?.status === "closing_gracefully"));
  return retiring.size === 0 ? named : (named ?? all).filter((address) => !retiring.has(address));
}

async function finished(session: Session, states: readonly KeyState[], deadline: Deadline): Promise<void> {
  const error = await firstError(session, states, deadline);
  if (error !== undefined) throw error;
}

function check(replies: readonly (CopyReply | null)[], what: string): void {
  const failures = replies.filter((reply) => reply?.status === "partial-fail");
  if (failures.length === 0) return;
  const keys = failures.flatMap((reply) => reply?.keys ?? []);
  const named = keys.slice(0, KEYS_NAMED).join(", ") + (keys.length > KEYS_NAMED ? ", …" : "");
  const reason = failures.map((reply) => reply?.reason).find((text) => typeof text === "string");
  const why = reason ?? NOT_THERE;
  throw new DistributedError("NOT_COPIED", `${keys.length} results could not be ${what}: ${named}; ${why}`);
}
