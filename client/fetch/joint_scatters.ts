/**
 * Sends values together that a program scatters one by one, as in
 * `Promise.all(values.map((value) => client.scatter(value)))`. A request costs far more than a small value.
 *
 * @module
 */

import type { Address, Key } from "../../messages/common.ts";
import type { Serialized } from "../../protocol/serialized.ts";
import type { Values } from "../../rpc/scatter_to_workers.ts";

/** Maximum number of values in one request. */
const JOINT_MAX = 256;

/** Values that were scattered at the same moment. */
interface Joint<Reply> {
  readonly data: Record<Key, Serialized>;
  count: number;
  nbytes: number;
  readonly stored: Promise<Reply>;
}

/** Joins values that go to the same peer. */
export class JointScatters<Reply> {
  readonly #send: (peer: Address, data: Values) => Promise<Reply>;
  readonly #bytesMax: number;
  /** The requests that are sent in the next microtask. */
  readonly #open = new Map<Address, Joint<Reply>>();

  /**
   * @param send Makes one request.
   * @param bytesMax Bytes up to which further values join it.
   */
  constructor(send: (peer: Address, data: Values) => Promise<Reply>, bytesMax: number) {
    this.#send = send;
    this.#bytesMax = bytesMax;
  }

  /** Sends a value. Resolves to the reply for all that went with it. */
  store(peer: Address, key: Key, payload: Serialized): Promise<Reply> {
    const open = this.#open.get(peer);
    const hasRoom = open !== undefined && open.count < JOINT_MAX &&
      open.nbytes + payload.nbytes <= this.#bytesMax;
    const joint = hasRoom ? open : this.#begin(peer);
    joint.data[key] = payload;
    joint.count++;
    joint.nbytes += payload.nbytes;
    return joint.stored;
  }

  #begin(peer: Address): Joint<Reply> {
    const stored = Promise.resolve().then(() => {
      if (this.#open.get(peer) === joint) this.#open.delete(peer);
      return this.#send(peer, joint.data);
    });
    const joint: Joint<Reply> = { data: {}, count: 0, nbytes: 0, stored };
    this.#open.set(peer, joint);
    return joint;
  }
}
