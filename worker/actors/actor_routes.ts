/**
 * Routes the actor calls that tasks make to the actor, which may be on this worker or on another. These calls
 * have the same access rights as a client opened inside the task (see `task_connection_proxy.ts`).
 */

import { isTransientFailure } from "../../comm/core/errors.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { NONE_STARTED } from "../../protocol/messages/requests/actor_handles.ts";
import type { ActorReplies, ActorReply } from "../../protocol/messages/requests/actors.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { encodeError } from "../../protocol/values/errors/remote_error.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { InprocCaller } from "../../security/live/inproc_caller.ts";
import type { Actors } from "./actors.ts";
import type { CallActor, TaskCalls } from "../executor/executor.ts";
import type { TaskCredentials } from "./task_credentials.ts";
import { checkNet } from "./task_connection_proxy.ts";

/**
 * Calls `attempt`, which contacts the scheduler for a task. If the scheduler has a journal, calls it again
 * while the scheduler can't be reached, until `signal` is aborted or the worker closes.
 */
export type DespiteRestarts = <Reply>(attempt: () => Promise<Reply>, signal: AbortSignal) => Promise<Reply>;

const { actor_execute: EXECUTE } = WORKER_OPERATIONS;

/**
 * Bytes of results after which an actor stops running the calls of one request. The calling task's thread
 * resends the remaining calls once it has read those results, so that results do not pile up while it
 * computes.
 */
const RESULT_BYTES = 4 * 2 ** 20;

/** Dependencies of {@linkcode ActorRoutes}. */
export interface ActorRoutesParts {
  /** Clock and network. */
  readonly platform: Platform;
  /** Runs the calls in progress, and aborts them when the worker closes. */
  readonly scope: AsyncTaskGroup;
  /** Address of this worker. */
  readonly contact: Address;
  /** The actors on this worker. */
  readonly actors: Pick<Actors, "call">;
  /** Names of the operations that this worker rejects. */
  readonly blockedHandlers: readonly string[];
  /** Options for the worker's own connections. */
  readonly commOptions: CommOptions;
  /** Provides the certificate that tasks use. */
  readonly taskCredentials: Pick<TaskCredentials, "options">;
  /** Address of the scheduler. */
  readonly scheduler: Address;
  /** The worker's own connection pool, for requests to the scheduler. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** Repeats a request to the scheduler while that restarts. */
  readonly despiteRestarts: DespiteRestarts;
}

type OnPart = (part: ActorReplies) => void;

/** Routes the actor calls of one worker's tasks. */
export class ActorRoutes {
  readonly #parts: ActorRoutesParts;
  /** One pool per TLS context, because a reload can change the tasks' certificate while calls are running. */
  readonly #taskPools = new Map<CommOptions["context"], ConnectionPool>();
  /** Workers that the scheduler has confirmed as cluster members, and that have not left or failed since. */
  readonly #members = new Set<Address>();
  /** Authorizes local calls as the worker's server would. Undefined without TLS. */
  readonly #caller: InprocCaller | undefined;

  constructor(parts: ActorRoutesParts) {
    this.#parts = parts;
    this.#caller = parts.commOptions.context && new InprocCaller(parts.commOptions.context);
  }

  readonly call: CallActor = (request, onPart, signal, permissions) => {
    const { scope } = this.#parts;
    if (!scope.signal.aborted) scope.add(() => this.#answer(request, onPart, signal, permissions));
  };

  async #answer(
    request: TaskCalls,
    onPart: OnPart,
    signal: AbortSignal,
    permissions?: Permissions,
  ): Promise<void> {
    let open = request.calls.length;
    const pass: OnPart = (part) => {
      onPart(part);
      open -= part.replies.length;
    };
    try {
      if (permissions !== undefined) checkNet(this.#firstHop(request.worker), permissions);
      if (!await this.#isDirect(request.worker)) return await this.#callRemote(request, pass, signal);
      const answer = this.#parts.actors.call(request.actor, request.calls, signal, RESULT_BYTES);
      for await (const part of answer) pass(part);
    } catch (error) {
      if (signal.aborted) return;
      const isLost = isTransientFailure(error);
      if (isLost) this.#members.delete(request.worker);
      const reply: ActorReply = { status: isLost ? "lost" : "error", exception: encodeError(error) };
      onPart({ replies: Array.from({ length: open }, () => reply), hasMore: false });
    }
  }

  /** Returns the address that is dialled to reach a worker. */
  #firstHop(worker: Address): Address {
    return isRelayed(worker) ? this.#parts.scheduler : worker;
  }

  /**
   * Whether a call can bypass the network. Calls that this worker would reject still go through its server,
   * which logs and counts the rejection.
   */
  async #isDirect(worker: Address): Promise<boolean> {
    const { contact, commOptions, taskCredentials, blockedHandlers, platform } = this.#parts;
    if (worker !== contact || blockedHandlers.includes(EXECUTE.op)) return false;
    const needsCertificate = contact.startsWith("tls://") || commOptions.context?.trust.hasRules === true;
    if (this.#caller === undefined || !needsCertificate) return true;
    const { context } = await taskCredentials.options();
    const now = new Date(1000 * platform.clock.time());
    return context !== undefined && this.#caller.admit(context, EXECUTE.access, now);
  }

  async #callRemote(
    { worker, actor, calls }: TaskCalls,
    onPart: OnPart,
    signal: AbortSignal,
  ): Promise<void> {
    const { context } = await this.#parts.taskCredentials.options();
    if (!this.#members.has(worker)) { // ask the scheduler first, to avoid dialling a dead host
      const { pool, scheduler, despiteRestarts } = this.#parts;
      const ask = () => pool.call(scheduler, SCHEDULER_OPERATIONS.who_has, { keys: [actor] }, signal);
      const holders = await despiteRestarts(ask, signal);
      if (!Object.values(holders).flat().includes(worker)) return onPart(NONE_STARTED);
      this.#members.add(worker);
    }
    this.#parts.scope.signal.throwIfAborted(); // a pool created after closing would leak
    const request = { actor, calls, result_bytes: RESULT_BYTES };
    onPart(await this.#poolWith(context).call(worker, EXECUTE, request, signal, undefined, onPart));
  }

  #poolWith(context: CommOptions["context"]): ConnectionPool {
    let pool = this.#taskPools.get(context);
    if (pool === undefined) {
      const { commOptions, contact, platform, scheduler } = this.#parts;
      pool = new ConnectionPool({
        ...commOptions,
        context,
        expect: "worker",
        scheduler,
        fallsBackToRelay: isRelayed(contact),
        platform,
        limit: Infinity, // a limit could deadlock nested calls
        memory: undefined, // results are transferred to the task's thread, not shared
      });
      this.#taskPools.set(context, pool);
    }
    return pool;
  }

  /** Fails the pending calls to a worker that has left. */
  remove(worker: Address): void {
    this.#members.delete(worker);
    for (const pool of this.#taskPools.values()) pool.remove(worker);
  }

  /** Closes all connections. Call it after aborting the scope. Idempotent. */
  async close(): Promise<void> {
    this.#caller?.[Symbol.dispose]();
    await Promise.all(this.#taskPools.values().map((pool) => pool.close()));
  }
}
