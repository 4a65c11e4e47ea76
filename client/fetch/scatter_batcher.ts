/**
 * Batches values that user code scatters one by one, as in `Promise.all(values.map((value) =>
 * client.scatter(value)))`. A request costs far more than a small value.
 */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { Values } from "../../comm/rpc/scatter_to_workers.ts";

/** Maximum number of values in one request. */
const BATCH_MAX = 256;

/** A batch of values that were scattered in the same microtask. */
interface Batch<Reply> {
  readonly data: Record<Key, Serialized>;
  count: number;
  nbytes: number;
  readonly stored: Promise<Reply>;
}

/** Batches values that go to the same target, such as a worker. */
export class ScatterBatcher<Target, Reply> {
  readonly #send: (target: Target, data: Values) => Promise<Reply>;
  readonly #bytesMax: number;
  /** The requests that are sent in the next microtask. */
  readonly #open = new Map<Target, Batch<Reply>>();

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
    const hasRoom = open !== undefined && open.count < BATCH_MAX &&
      open.nbytes + payload.nbytes <= this.#bytesMax;
    const batch = hasRoom ? open : this.#begin(target);
    batch.data[key] = payload;
    batch.count++;
    batch.nbytes += payload.nbytes;
    try {
      return await batch.stored;
    } catch (error) {
      if (error instanceof MessageTooLarge && batch.count > 1) {
        return await this.#send(target, { [key]: payload });
      }
      throw error;
    }
  }

  #begin(target: Target): Batch<Reply> {
    const stored = Promise.resolve().then(() => {
      if (this.#open.get(target) === batch) this.#open.delete(target);
      return this.#send(target, batch.data);
    });
    const batch: Batch<Reply> = { data: {}, count: 0, nbytes: 0, stored };
    this.#open.set(target, batch);
    return batch;
  }
}
