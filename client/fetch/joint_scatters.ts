/**
 * Batches values that user code scatters one by one, as in `Promise.all(values.map((value) =>
 * client.scatter(value)))`. A request costs far more than a small value.
 *
 * @module
 */

import type { Key } from "../../protocol/messages/types/common.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { Values } from "../../comm/rpc/scatter_to_workers.ts";

/** Maximum number of values in one request. */
const JOINT_MAX = 256;

/** A batch of values that were scattered in the same microtask. */
interface Joint<Reply> {
  readonly data: Record<Key, Serialized>;
  count: number;
  nbytes: number;
  readonly stored: Promise<Reply>;
}

/** Batches values that go to the same target, such as a worker. */
export class JointScatters<Target, Reply> {
  readonly #send: (target: Target, data: Values) => Promise<Reply>;
  readonly #bytesMax: number;
  /** The requests that are sent in the next microtask. */
  readonly #open = new Map<Target, Joint<Reply>>();

  /**
   * @param send Sends one request.
   * @param bytesMax Maximum size of a batch of several values, in bytes.
   */
  constructor(send: (target: Target, data: Values) => Promise<Reply>, bytesMax: number) {
    this.#send = send;
    this.#bytesMax = bytesMax;
  }

  /** Sends a value. Resolves to the reply for its whole batch. */
  async store(target: Target, key: Key, payload: Serialized): Promise<Reply> {
    const open = this.#open.get(target);
    const hasRoom = open !== undefined && open.count < JOINT_MAX &&
      open.nbytes + payload.nbytes <= this.#bytesMax;
    const joint = hasRoom ? open : this.#begin(target);
    joint.data[key] = payload;
    joint.count++;
    joint.nbytes += payload.nbytes;
    try {
      return await joint.stored;
    } catch (error) {
      if (error instanceof MessageTooLarge && joint.count > 1) {
        return await this.#send(target, { [key]: payload });
      }
      throw error;
    }
  }

  #begin(target: Target): Joint<Reply> {
    const stored = Promise.resolve().then(() => {
      if (this.#open.get(target) === joint) this.#open.delete(target);
      return this.#send(target, joint.data);
    });
    const joint: Joint<Reply> = { data: {}, count: 0, nbytes: 0, stored };
    this.#open.set(target, joint);
    return joint;
  }
}
