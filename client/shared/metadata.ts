/** Metadata that clients store on the scheduler (`Client.set_metadata` in distributed/client.py). */

import { checkOptions } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { SharedHost } from "./requests.ts";
import { type PlainValue, takePlain } from "./plain_data.ts";

/**
 * Plain data that the scheduler stores under a path of names, for all clients. Created by `Client.metadata`.
 * Data under the key of a task is deleted with that task. Source:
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
  /** The path of names under which the value is stored. */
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
   * @throws {SerializationError} If the value is not plain data.
   */
  async set(value: T, options?: WaitOptions): Promise<void> {
    checkOptions("Metadata.set", options, WAIT_OPTIONS);
    const request = { keys: this.path as readonly Key[], value: takePlain(value, "value") };
    await this.#host.scheduler.ask(SCHEDULER_OPERATIONS.set_metadata, request, options, "set_metadata");
  }

  /** Returns the value; undefined if there is none. */
  async get(options?: WaitOptions): Promise<T | undefined> {
    checkOptions("Metadata.get", options, WAIT_OPTIONS);
    // Ask for the value wrapped in an array, because a bare value could be mistaken for an error or a
    // heartbeat.
    const boxed = !this.#host.scheduler.isPython;
    const request = { keys: this.path as readonly Key[], ...boxed && { boxed } };
    try {
      const reply = await this.#host.scheduler.ask(
        SCHEDULER_OPERATIONS.get_metadata,
        request,
        options,
        "get_metadata",
      );
      return boxed ? (reply as [T])[0] : reply as T;
    } catch (error) {
      if (error instanceof RpcError && error.remote.name === "KeyError") return undefined;
      throw error;
    }
  }
}
