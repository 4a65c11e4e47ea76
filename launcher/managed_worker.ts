/** Tracks one worker of a cluster, from the decision to start it until it has closed. */

import { getLogger } from "../runtime/config/logging.ts";
import { DistributedError, messageOf, wrongArgument } from "../internal/errors.ts";
import { described } from "../internal/options/described.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import type { ClusterWorker, StartWorker } from "./spec.ts";

const logger = getLogger("distributed.deploy");

/** Options for starting a cluster's worker. */
export interface ManagedWorkerOptions {
  /** The worker's name, unique in the cluster. */
  readonly name: string;
  /** Starts the worker. */
  readonly start: StartWorker;
  /** Address of the scheduler. */
  readonly scheduler: Address;
  /**
   * Resolves to the address of the worker with this name, once it has registered; rejects if that takes too
   * long.
   */
  readonly registered?: ((name: string, signal: AbortSignal) => Promise<Address>) | undefined;
  /** Aborts start-up. */
  readonly signal: AbortSignal;
  /** Called once, when the worker has ended or could not be started. */
  readonly onEnd: (worker: ManagedWorker) => void;
}

/** A worker that is starting, running or leaving. */
export class ManagedWorker {
  /** The worker's name, unique in the cluster. */
  readonly name: string;
  /** Resolves when the worker has registered; rejects if it could not be started. */
  readonly started: Promise<void>;
  /** Whether the cluster is retiring or closing the worker. */
  isLeaving = false;
  /** Whether, at the last poll, the scheduler did not list the worker or listed it as closing. */
  isGone = false;
  /** Whether the worker is to succeed one that has not left yet. It then does not count as a worker. */
  isStandby = false;
  readonly #giveUp = new AbortController();
  #role: ClusterWorker | undefined;
  /** The address that the scheduler last listed under the worker's name. */
  #listed: Address | undefined;
  #isFoundByName = false;
  #closing: Promise<void> | undefined;

  /** Starts the worker. */
  constructor(options: ManagedWorkerOptions) {
    this.name = options.name;
    this.started = this.#start(options);
    this.started.catch(() => options.onEnd(this));
  }

  /** Whether start-up is still in progress. The worker may already have registered. */
  get isStarting(): boolean {
    return this.#role === undefined;
  }

  /** Whether only the scheduler knows the worker's address, as for a batch job. */
  get isFoundByName(): boolean {
    return this.#isFoundByName;
  }

  /** Whether the worker's nanny is known to be replacing it. */
  get isRestarting(): boolean {
    return !this.isStarting && !this.#isFoundByName && this.address === undefined;
  }

  /** Records the address that the scheduler lists under the worker's name; undefined for none. */
  noteListed(address: Address | undefined): void {
    this.#listed = address;
  }

  /** The worker's contact address; undefined while it is starting or restarting. */
  get address(): Address | undefined {
    if (this.#isFoundByName) return this.#listed;
    const address = this.#role?.address ?? "";
    return address === "" ? undefined : address as Address;
  }

  async #start({ name, start, registered, scheduler, signal, onEnd }: ManagedWorkerOptions): Promise<void> {
    const given = AbortSignal.any([signal, this.#giveUp.signal]);
    given.throwIfAborted();
    const role = checkedRole(`worker "${name}"`, await start(scheduler, { name, signal: given }));
    try {
      given.throwIfAborted();
      if (registered !== undefined) {
        this.#listed = await unlessEnded(role, name, (signal) => registered(name, signal), given);
        this.#isFoundByName = role.address !== this.#listed;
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

  /** Closes the worker, or aborts its start-up. Idempotent. */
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
 * Validates the result of a user-supplied start function, and returns it.
 *
 * @throws {TypeError} If it is not a `ClusterRole`.
 */
export function checkedRole<Role extends ClusterWorker>(what: string, role: Role): Role {
  const { finished, close } = Object(role) as Partial<ClusterWorker>;
  if (typeof finished?.then === "function" && typeof close === "function") return role;
  throw wrongArgument(
    `The function that starts the ${what} must return an object with "finished" and "close", not ${
      described(role)
    }`,
  );
}

/** Waits for `wait`, but rejects if the worker exits first. */
async function unlessEnded<T>(
  role: ClusterWorker,
  name: string,
  wait: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const over = new AbortController();
  const ended = role.finished.then(() => {
    throw new DistributedError("WORKER_FAILED", `Worker "${name}" ended before it registered under its name`);
  });
  try {
    return await Promise.race([wait(AbortSignal.any([signal, over.signal])), ended]);
  } finally {
    over.abort();
  }
}
