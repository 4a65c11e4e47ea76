/**
 * Replicates and rebalances results across workers (`Client.replicate` and `Client.rebalance` in
 * distributed/client.py).
 */

import type { Deadline } from "../internal/async/deadline.ts";
import { DistributedError } from "../internal/errors.ts";
import { whole } from "../internal/options/validators.ts";
import { checkOptions, type Validators } from "../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import type { Key } from "../protocol/messages/types/field_validators.ts";
import type { CopyReply } from "../protocol/messages/requests/coordination.ts";
import { PLACES } from "../protocol/messages/types/name_validators.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { inParts } from "../comm/rpc/split_requests.ts";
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
   * Number of workers that should hold each result. Once a result is fully replicated, the active memory
   * manager drops replicas that no task needs: stop it first to keep them. Default: all eligible workers.
   */
  n?: number;
}

/** Maximum number of keys that an error message lists. */
const KEYS_NAMED = 10;

/** The reason given for failed keys when the scheduler gives none. */
const NOT_THERE =
  "these results were released, or were lost when a worker left. Wait for their tasks, and try again";

const REBALANCE_OPTIONS: Validators<RebalanceOptions> = { ...WAIT_OPTIONS, workers: PLACES };
const REPLICATE_OPTIONS: Validators<ReplicateOptions> = { ...REBALANCE_OPTIONS, n: whole(1, 2 ** 32) };

export async function replicate(
  session: Session,
  states: readonly KeyState[],
  options: ReplicateOptions = {},
): Promise<void> {
  checkOptions("Client.replicate", options, REPLICATE_OPTIONS);
  using deadline = session.lifecycle.deadline(options, "replicate");
  await finished(session, states, deadline);
  const { n = null, workers = null } = options;
  const ask = (keys: readonly Key[]) =>
    session.scheduler.ask(
      SCHEDULER_OPERATIONS.replicate,
      { keys, n, workers, delete: true },
      deadline,
      "replicate",
    );
  check(await inParts(states.map(({ key }) => key), ask), "copied");
}

export async function rebalance(
  session: Session,
  states: readonly KeyState[] | null,
  options: RebalanceOptions = {},
): Promise<void> {
  checkOptions("Client.rebalance", options, REBALANCE_OPTIONS);
  using deadline = session.lifecycle.deadline(options, "rebalance");
  await finished(session, states ?? [], deadline);
  const named = options.workers ?? null;
  const workers = session.scheduler.isPython ? await withoutRetiring(session, named, deadline) : named;
  const ask = (keys: readonly Key[] | null) =>
    session.scheduler.ask(SCHEDULER_OPERATIONS.rebalance, { keys, workers }, deadline, "rebalance");
  check(states === null ? [await ask(null)] : await inParts(states.map(({ key }) => key), ask), "moved");
}

/**
 * Returns the workers to rebalance across, without those that are retiring.
 *
 * Dask's scheduler first plans its moves and then waits for retirements to finish. If the plan includes a
 * retiring worker, it then tries for 30 s to connect to a worker that is gone.
 *
 * If no worker is retiring, `named` is returned unchanged. In particular, null ("all workers") is not
 * expanded into a list, because the request fails if a listed worker has left in the meantime.
 */
async function withoutRetiring(
  session: Session,
  named: readonly string[] | null,
  deadline: Deadline,
): Promise<readonly string[] | null> {
  const { workers } = await session.scheduler.ask(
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
  session.tasks.need(states);
  const error = await firstError(session.tasks, states, deadline);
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
