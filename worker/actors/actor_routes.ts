/**
 * Passes the calls of tasks on to their actors, on this worker or on others. A task may call what its client
 * could (`task_links.ts`, `docs/decisions/0143-actors-as-arguments.md`).
 *
 * @module
 */

import { CommAuthError, isLinkFailure } from "../../comm/core/errors.ts";
import type { LinkOptions } from "../../comm/core/link_options.ts";
import type { Platform } from "../../comm/core/platform.ts";
import type { Scope } from "../../internal/async/scope.ts";
import { NONE_BEGUN } from "../../protocol/messages/requests/actor_handles.ts";
import type { ActorReplies, ActorReply } from "../../protocol/messages/requests/actors.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { encodeError } from "../../protocol/values/remote_error.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { LocalCaller } from "../../security/live/local_caller.ts";
import type { Actors } from "./actors.ts";
import type { CallActor, TaskCalls } from "../executor/executor.ts";
import { checkNet, type ClientLinks } from "./task_links.ts";

const { actor_execute: EXECUTE } = WORKER_OPERATIONS;

/**
 * Bytes of results after which an answer ends. The thread sends the other calls again when it has read them.
 * Else results would pile up while a task computes.
 */
const RESULT_BYTES = 4 * 2 ** 20;

/** Parts of {@linkcode ActorRoutes}. */
export interface ActorRoutesParts {
  /** Time and links. */
  readonly platform: Platform;
  /** Owns the calls under way. */
  readonly scope: Scope;
  /** Address of this worker. */
  readonly contact: Address;
  /** Its actors. */
  readonly actors: Pick<Actors, "call">;
  /** Operations that it refuses. */
  readonly blockedHandlers: readonly string[];
  /** Options of its own links. */
  readonly links: LinkOptions;
  /** Has the certificate of its tasks. */
  readonly taskLinks: Pick<ClientLinks, "options">;
  /** Address of its scheduler. */
  readonly scheduler: Address;
  /** Its own links, by which it asks the scheduler. */
  readonly pool: Pick<ConnectionPool, "call">;
}

type OnPart = (part: ActorReplies) => void;

/** The routes from one worker to actors. */
export class ActorRoutes {
  readonly #parts: ActorRoutesParts;
  /** Links by their certificates. A reload can give tasks others while calls are under way. */
  readonly #taskPools = new Map<LinkOptions["context"], ConnectionPool>();
  /** Workers that the scheduler has named, and that have neither left nor failed since. */
  readonly #members = new Set<Address>();
  /** Its tasks, as its server would see them. Undefined without certificates. */
  readonly #caller: LocalCaller | undefined;

  constructor(parts: ActorRoutesParts) {
    this.#parts = parts;
    this.#caller = parts.links.context && new LocalCaller(parts.links.context);
  }

  /** See {@linkcode CallActor}. */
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
      if (permissions !== undefined) checkNet(request.worker, permissions);
      if (!await this.#isDirect(request.worker)) return await this.#callByLink(request, pass, signal);
      const answer = this.#parts.actors.call(request.actor, request.calls, signal, RESULT_BYTES);
      for await (const part of answer) pass(part);
    } catch (error) {
      if (signal.aborted) return;
      const isLost = isLinkFailure(error) && !(error instanceof CommAuthError);
      if (isLost) this.#members.delete(request.worker);
      const reply: ActorReply = { status: isLost ? "lost" : "error", exception: encodeError(error) };
      onPart({ replies: Array.from({ length: open }, () => reply), hasMore: false });
    }
  }

  /**
   * Whether calls need no link. Those that this worker would refuse go to its server, which logs and counts
   * that.
   */
  async #isDirect(worker: Address): Promise<boolean> {
    const { contact, links, taskLinks, blockedHandlers, platform } = this.#parts;
    if (worker !== contact || blockedHandlers.includes(EXECUTE.op)) return false;
    const needsCertificate = contact.startsWith("tls://") || links.context?.trust.rules !== undefined;
    if (this.#caller === undefined || !needsCertificate) return true;
    const { context } = await taskLinks.options();
    const now = new Date(1000 * platform.clock.time());
    return context !== undefined && this.#caller.admit(context, EXECUTE.access, now);
  }

  async #callByLink(
    { worker, actor, calls }: TaskCalls,
    onPart: OnPart,
    signal: AbortSignal,
  ): Promise<void> {
    const { context } = await this.#parts.taskLinks.options();
    if (!this.#members.has(worker)) { // else each task would wait for a dial to a machine that is gone
      const { pool, scheduler } = this.#parts;
      const holders = await pool.call(scheduler, SCHEDULER_OPERATIONS.who_has, { keys: [actor] }, signal);
      if (!Object.values(holders).flat().includes(worker)) return onPart(NONE_BEGUN);
      this.#members.add(worker);
    }
    this.#parts.scope.signal.throwIfAborted(); // nobody would close a new pool
    const request = { actor, calls, result_bytes: RESULT_BYTES };
    onPart(await this.#poolWith(context).call(worker, EXECUTE, request, signal, undefined, onPart));
  }

  #poolWith(context: LinkOptions["context"]): ConnectionPool {
    let pool = this.#taskPools.get(context);
    if (pool === undefined) {
      const { links, platform } = this.#parts;
      pool = new ConnectionPool({
        ...links,
        context,
        expect: "worker",
        platform,
        limit: Infinity, // a limit could deadlock nested calls
        memory: undefined, // results are moved to their thread, not shared
      });
      this.#taskPools.set(context, pool);
    }
    return pool;
  }

  /** A worker has left. Calls that wait for it fail. */
  remove(worker: Address): void {
    this.#members.delete(worker);
    for (const pool of this.#taskPools.values()) pool.remove(worker);
  }

  /** Ends all links, after the scope was aborted. Idempotent. */
  async close(): Promise<void> {
    this.#caller?.[Symbol.dispose]();
    await Promise.all(this.#taskPools.values().map((pool) => pool.close()));
  }
}
