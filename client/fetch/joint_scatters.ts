/**
 * Gives Dask's own scheduler values together that a program scatters one by one, as in
 * `Promise.all(values.map((value) => client.scatter(value)))`. A request costs it far more than a value.
 *
 * @module
 */

import type { Address, ClientId, Key } from "../../messages/common.ts";
import { SCHEDULER_OPERATIONS } from "../../messages/scheduler_operations.ts";
import type { Serialized } from "../../protocol/serialized.ts";
import { RpcError } from "../../rpc/errors.ts";
import type { ConnectionPool } from "../../rpc/pool.ts";

/** Maximum number of values in one request. */
const JOINT_MAX = 256;
/** Seconds that the scheduler waits for a worker, as for clients of Python. Then it logs an error. */
const PATIENCE_SECONDS = 2;

/** A client's session, as far as it is used here. */
interface Host {
  readonly id: ClientId;
  readonly schedulerAddress: Address;
  readonly pool: Pick<ConnectionPool, "call">;
}

/** Values that were scattered at the same moment. */
interface Joint {
  readonly data: Record<Key, Serialized>;
  count: number;
  nbytes: number;
  readonly stored: Promise<boolean>;
}

/** Joins values that may go to any worker. */
export class JointScatters {
  readonly #host: Host;
  readonly #bytesMax: number;
  /** The request that is sent in the next microtask. */
  #open: Joint | undefined;

  /** @param bytesMax Bytes up to which further values join a request. */
  constructor(host: Host, bytesMax: number) {
    this.#host = host;
    this.#bytesMax = bytesMax;
  }

  /** Stores a value on a worker. Resolves to false if none runs, or if any of the values is refused. */
  store(key: Key, payload: Serialized): Promise<boolean> {
    const open = this.#open;
    const hasRoom = open !== undefined && open.count < JOINT_MAX &&
      open.nbytes + payload.nbytes <= this.#bytesMax;
    const joint = hasRoom ? open : this.#begin();
    joint.data[key] = payload;
    joint.count++;
    joint.nbytes += payload.nbytes;
    return joint.stored;
  }

  #begin(): Joint {
    const stored = Promise.resolve().then(() => {
      if (this.#open === joint) this.#open = undefined;
      return this.#send(joint.data);
    });
    const joint: Joint = { data: {}, count: 0, nbytes: 0, stored };
    return this.#open = joint;
  }

  async #send(data: Joint["data"]): Promise<boolean> {
    const { id: client, schedulerAddress, pool } = this.#host;
    const request = { data, workers: null, client, broadcast: false, timeout: PATIENCE_SECONDS };
    try {
      await pool.call(schedulerAddress, SCHEDULER_OPERATIONS.scatter, request);
      return true;
    } catch (error) {
      if (error instanceof RpcError) return false;
      throw error;
    }
  }
}
