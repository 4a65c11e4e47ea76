/**
 * Notes that programs leave on the scheduler (`Client.set_metadata` in distributed/client.py).
 *
 * @module
 */

import { checkOptions } from "../../internal/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { SharedHost } from "./host.ts";
import { type PlainValue, takePlain } from "./plain.ts";

/**
 * Plain data under a path of names, for all programs of a cluster. Made by `Client.metadata`. What is stored
 * under the key of a task goes with the task. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.Client.set_metadata
 *
 * ```ts
 * import { Client, type Metadata } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const loss: Metadata<number> = client.metadata("model", "loss");
 * await loss.set(0.5);
 * console.log(await loss.get()); // 0.5
 * console.log(await client.metadata("model").get()); // { loss: 0.5 }
 * ```
 */
export class Metadata<T extends PlainValue> {
  /** Names that lead to it. */
  readonly path: readonly string[];
  readonly #host: SharedHost;

  /** Use `Client.metadata`. */
  constructor(host: SharedHost, path: readonly string[]) {
    this.#host = host;
    this.path = [...path];
  }

  /**
   * Stores a value.
   *
   * @throws {SerializationError} If it is not plain.
   */
  async set(value: T, options?: WaitOptions): Promise<void> {
    checkOptions("Metadata.set", options, WAIT_OPTIONS);
    const request = { keys: this.path as readonly Key[], value: takePlain(value, "value") };
    await this.#host.ask(SCHEDULER_OPERATIONS.set_metadata, request, options, "set_metadata");
  }

  /** Returns the value; undefined if there is none. */
  async get(options?: WaitOptions): Promise<T | undefined> {
    checkOptions("Metadata.get", options, WAIT_OPTIONS);
    const boxed = !this.#host.isPython; // a bare value can look like an error, or like a sign of life
    const request = { keys: this.path as readonly Key[], ...boxed && { boxed } };
    try {
      const reply = await this.#host.ask(SCHEDULER_OPERATIONS.get_metadata, request, options, "get_metadata");
      return boxed ? (reply as [T])[0] : reply as T;
    } catch (error) {
      if (error instanceof RpcError && error.remote.name === "KeyError") return undefined;
      throw error;
    }
  }
}
