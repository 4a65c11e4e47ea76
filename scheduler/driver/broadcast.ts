/**
 * Sends a request to many workers or their nannies, and collects the replies (`distributed/scheduler.py`,
 * `broadcast`).
 */

import type { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import type { Address, RawMessage } from "../../protocol/messages/types/field_validators.ts";
import type { ByWorker, OnError } from "../../protocol/messages/requests/fan_out.ts";
import {
  isUnimplemented,
  type OperationTable,
  untyped,
} from "../../protocol/messages/types/operation_table.ts";
import type { Runtime } from "../../protocol/messages/types/run_spec.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { pickleError } from "../../protocol/values/errors/remote_error.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { vettedReply } from "../python/joined_reports.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

/** What a {@linkcode Broadcast} needs from its scheduler. */
export interface BroadcastHost {
  /** Connections to workers and nannies. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  /** Logs failures of peers. */
  readonly log: Pick<RateLimitedLog, "about">;
}

/** The target of a request: a worker, or its nanny. */
export interface Recipient {
  /** Address of the worker, under which the reply is listed. */
  readonly worker: Address;
  /** Address to which the request is sent: the worker's or its nanny's. */
  readonly address: Address;
}

const NOTHING = Symbol("nothing");

/**
 * Operations that a Python client can only use on Python workers: `run` carries a pickle, and `versions` is
 * compared with the client's Python packages.
 */
const PYTHON_CLIENT_OPS: ReadonlySet<string> = new Set(["run", "versions"]);

/** Sends requests to many workers concurrently. */
export class Broadcast {
  readonly #host: BroadcastHost;

  constructor(host: BroadcastHost) {
    this.#host = host;
  }

  /** Returns the Python workers, or their nannies if `isNanny` is true. */
  python(isNanny: boolean): Recipient[] {
    return this.ofRuntime("python", isNanny);
  }

  /** Returns the workers of a runtime, or their nannies if `isNanny` is true. */
  ofRuntime(runtime: Runtime, isNanny: boolean): Recipient[] {
    return recipientsOf(this.#host.state.workers.members(runtime), isNanny);
  }

  /**
   * Returns the workers that match `workers` (addresses or names) or `hosts`. If both are null, returns all
   * workers that support the operation, so that a broadcast also works in a mixed cluster: Python-only
   * operations go to Python workers, and `run` goes to workers of the client's runtime.
   *
   * @param clientRuntime Runtime of the requesting client.
   */
  recipients(
    op: string,
    workers: readonly string[] | null,
    hosts: readonly string[] | null,
    isNanny: boolean,
    clientRuntime: Runtime = "python",
  ): Recipient[] {
    const members = this.#host.state.workers.members();
    if (workers === null && hosts === null) {
      if (!hasOperation(op) || (clientRuntime === "python" && PYTHON_CLIENT_OPS.has(op))) {
        return this.python(isNanny);
      }
      return recipientsOf(op === "run" ? this.#host.state.workers.members("deno") : members, isNanny);
    }
    const chosen = (workers ?? []).map((name) => {
      const address = this.#host.state.workers.named(name);
      const found = members.find((member) => member.address === address);
      if (found === undefined) {
        throw Object.assign(new Error(`Unknown worker ${keyText(name)}`), { name: "ValueError" });
      }
      return found;
    });
    const named = new Set(this.#host.state.workers.hasWhat(hosts ?? []).keys());
    return recipientsOf([...chosen, ...members.filter(({ address }) => named.has(address))], isNanny);
  }

  /** Sends a request to all recipients concurrently. Returns the replies by worker address. */
  async askAll(
    { op, ...fields }: RawMessage,
    recipients: readonly Recipient[],
    onError: OnError,
    signal: AbortSignal,
  ): Promise<ByWorker> {
    const answers = await Promise.all(recipients.map(async ({ worker, address }) => {
      try {
        const isJoined = this.#host.state.workers.isJoined(worker); // it may have left when it has replied
        const reply = await this.#host.pool.call(address, untyped(String(op)), fields, signal);
        return [worker, isJoined ? vettedReply(reply) : reply] as const;
      } catch (cause) {
        signal.throwIfAborted();
        this.#host.log.about(address, `Cannot forward "${op}" to ${address}: ${messageOf(cause)}`);
        const error = unreachableError(address, cause);
        if (onError === "raise") throw error;
        if (onError === "ignore") return [worker, NOTHING] as const;
        return [worker, onError === "return" ? messageOf(error) : pickleError(error)] as const;
      }
    }));
    return Object.fromEntries(answers.filter(([, answer]) => answer !== NOTHING));
  }
}

/** Whether Deno workers implement an operation. */
function hasOperation(op: string): boolean {
  const rows: OperationTable = WORKER_OPERATIONS;
  const row = Object.hasOwn(rows, op) ? rows[op] : undefined;
  return row !== undefined && !isUnimplemented(row);
}

function recipientsOf(
  members: ReturnType<SchedulerView["workers"]["members"]>,
  isNanny: boolean,
): Recipient[] {
  return members.flatMap(({ address, nanny }) => {
    const asked = isNanny ? nanny : address;
    return asked === null ? [] : [{ worker: address, address: asked }];
  });
}

/** Returns the error that Dask's scheduler would raise for an unreachable worker. */
function unreachableError(address: Address, cause: unknown): Error {
  const isUnreached = cause instanceof TimeoutError;
  const text = isUnreached ? `Timed out trying to connect to ${address}: ${cause.message}` : messageOf(cause);
  return Object.assign(new Error(text, { cause }), { name: isUnreached ? "OSError" : "RuntimeError" });
}
