/**
 * Passes a task's small inputs to its thread through a temporary file, if memory has no room for them twice.
 * Large inputs are in shared memory, but small ones have to be copied for the thread. While the thread reads
 * its copies from the file (`worker/executor/guest/memory/parked_inputs.ts`), the originals can be spilled.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { SIGNIFICANT_BYTES, STEP_BYTES } from "../../runtime/memory/policy.ts";
import { sum } from "../../internal/sum.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { Parking } from "../executor/executor.ts";
import type { MemoryGovernor } from "./memory_governor.ts";
import { makeWorkFolder, type WorkFolder } from "./scratch_directory.ts";
import { WriteBuffer } from "./spill_folder.ts";
import type { SpillingStore } from "./spilling_store.ts";
import type { Held } from "./store.ts";

const logger = getLogger("distributed.worker.memory");

const EMPTY = new Uint8Array(0);
/** Number of inputs that are in memory at once while they are written. */
const INPUTS_PER_STEP = STEP_BYTES / BIG_FRAME_BYTES;

/** Returns the bytes that are copied to give an input of `nbytes` to a thread. */
export function copiedBytes(nbytes: number): number { // hot: per input
  return nbytes < BIG_FRAME_BYTES ? nbytes : 0;
}

/** Takes the inputs of tasks from a store, and parks the small ones where necessary. */
export class InputParking {
  readonly #store: SpillingStore;
  readonly #parking: Parking;
  readonly #governor: Pick<MemoryGovernor, "mayCopy">;

  constructor(store: SpillingStore, parking: Parking, governor: Pick<MemoryGovernor, "mayCopy">) {
    this.#store = store;
    this.#parking = parking;
    this.#governor = governor;
  }

  /** Like `Store.take`. If the result has `parked`, the inputs that it lists have empty frames. */
  take(keys: readonly Key[]): Held | Promise<Held> { // hot: per task
    const store = this.#store;
    if (keys.length * BIG_FRAME_BYTES <= SIGNIFICANT_BYTES) return store.take(keys);
    const small = keys.filter((key) => copiedBytes(store.sizeOf(key)) > 0);
    const nbytes = sum(small, (key) => store.sizeOf(key));
    const isTooMuch = nbytes > (this.#parking.maxBytes ?? Infinity);
    const mayCopy = this.#governor.mayCopy(nbytes + store.unread(small));
    return mayCopy || isTooMuch ? store.take(keys) : this.#park(keys, small);
  }

  async #park(keys: readonly Key[], small: readonly Key[]): Promise<Held> {
    let folder: WorkFolder | undefined;
    // If the folder can't be removed now, the next worker to start removes it.
    const remove = () => void folder?.[Symbol.asyncDispose]().then(undefined, () => {});
    try {
      folder = await makeWorkFolder(this.#parking.directory);
      const path = `${folder.path}/inputs`;
      const written = await this.#write(path, small);
      const held = await this.#store.take(keys.filter((key) => !written.has(key)));
      const others = new Map(held.values);
      return {
        values: keys.flatMap((key) => {
          const value = written.get(key)?.standIn ?? others.get(key);
          return value === undefined ? [] : [[key, value] as const];
        }),
        parked: { path, lengths: keys.map((key) => written.get(key)?.lengths ?? []) },
        [Symbol.dispose]: () => (held[Symbol.dispose](), remove()),
      };
    } catch (error) {
      remove();
      logger.warning(`Cannot pass inputs through "${this.#parking.directory}": ${messageOf(error)}`);
      return await this.#store.take(keys);
    }
  }

  /** Writes the frames of results in order. Leaves out the results that are lost. */
  async #write(path: string, keys: readonly Key[]): Promise<Map<Key, Written>> {
    const written = new Map<Key, Written>();
    using file = await Deno.open(path, { createNew: true, write: true, mode: 0o600 });
    const buffer = new WriteBuffer(file);
    let standIn: Serialized | undefined;
    for (let at = 0; at < keys.length; at += INPUTS_PER_STEP) {
      using held = await this.#store.take(keys.slice(at, at + INPUTS_PER_STEP));
      for (const [key, { header, frames }] of held.values) {
        for (const frame of frames) if (!buffer.add(frame)) await buffer.write(frame);
        if (standIn?.header !== header || standIn.frames.length !== frames.length) {
          standIn = new Serialized(header, frames.map(() => EMPTY));
        }
        written.set(key, { standIn, lengths: frames.map(({ length }) => length) });
      }
    }
    await buffer.write();
    return written;
  }
}

/** An input in the file. */
interface Written {
  /** The input with empty frames. */
  readonly standIn: Serialized;
  /** The lengths of its real frames. */
  readonly lengths: readonly number[];
}
