/**
 * One worker of a cluster, from the decision to start it to its end.
 *
 * @module
 */

import { getLogger } from "../runtime/config/logging.ts";
import { DistributedError, messageOf, wrongArgument } from "../internal/errors.ts";
import { described } from "../internal/options/options.ts";
import type { Address } from "../protocol/messages/types/common.ts";
import type { ClusterRole, StartWorker } from "./spec.ts";

const logger = getLogger("distributed.deploy");

/** What a member is started with. */
export interface MemberOptions {
  /** Unique in the cluster. */
  readonly name: string;
  /** Starts the worker. */
  readonly start: StartWorker;
  /** Address of the scheduler. */
  readonly scheduler: Address;
  /** Resolves when the scheduler knows the worker by its name; rejects if that takes too long. */
  readonly registered?: ((name: string, signal: AbortSignal) => Promise<void>) | undefined;
  /** Gives up the start. */
  readonly signal: AbortSignal;
  /** Called once, when the worker has ended or could not be started. */
  readonly onEnd: (member: Member) => void;
}

/** A worker that is starting, runs, or leaves. */
export class Member {
  /** Unique in the cluster. */
  readonly name: string;
  /** Resolves when the worker has registered; rejects if it could not be started. */
  readonly started: Promise<void>;
  /** Whether the cluster has told it to leave. */
  isLeaving = false;
  /** Whether the scheduler does not know it, or somebody else had it retired; as of the last look. */
  isGone = false;
  readonly #giveUp = new AbortController();
  #role: ClusterRole | undefined;
  #closing: Promise<void> | undefined;

  /** Starts it. */
  constructor(options: MemberOptions) {
    this.name = options.name;
    this.started = this.#start(options);
    this.started.catch(() => options.onEnd(this));
  }

  /** Whether its start has not ended. The scheduler may know it already. */
  get isStarting(): boolean {
    return this.#role === undefined;
  }

  /** Address at which peers reach it; undefined while it is starting, also anew. */
  get address(): Address | undefined {
    const address = this.#role?.address ?? "";
    return address === "" ? undefined : address as Address;
  }

  async #start({ name, start, registered, scheduler, signal, onEnd }: MemberOptions): Promise<void> {
    const given = AbortSignal.any([signal, this.#giveUp.signal]);
    given.throwIfAborted();
    const role = checkedRole(`worker "${name}"`, await start(scheduler, { name, signal: given }));
    try {
      given.throwIfAborted();
      if (registered !== undefined) {
        await unlessEnded(role, name, (signal) => registered(name, signal), given);
      }
    } catch (error) {
      await role.close();
      throw error;
    }
    this.#role = role;
    role.finished.then(() => onEnd(this), (error) => {
      logger.error(`Worker "${name}" failed: ${messageOf(error)}`);
      onEnd(this);
    });
  }

  /** Ends it, or gives up its start. Idempotent. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    this.isLeaving = true;
    this.#giveUp.abort(new DOMException(`Worker "${this.name}" is not needed any more`, "AbortError"));
    await this.started.catch(() => {}); // whoever waits for the start gets the error
    await this.#role?.close();
  }
}

/**
 * Returns what a program's function has started.
 *
 * @throws {TypeError} If that is no role.
 */
export function checkedRole(what: string, role: ClusterRole): ClusterRole {
  const { finished, close } = Object(role) as Partial<ClusterRole>;
  if (typeof finished?.then === "function" && typeof close === "function") return role;
  throw wrongArgument(
    `The function that starts the ${what} must return an object with "finished" and "close", not ${
      described(role)
    }`,
  );
}

/** Waits for something that can't happen any more once the role has ended. */
async function unlessEnded(
  role: ClusterRole,
  name: string,
  wait: (signal: AbortSignal) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const over = new AbortController();
  const ended = role.finished.then(() => {
    throw new DistributedError("WORKER_FAILED", `Worker "${name}" ended before it registered under its name`);
  });
  try {
    await Promise.race([wait(AbortSignal.any([signal, over.signal])), ended]);
  } finally {
    over.abort();
  }
}
