/**
 * The `update-data` message, with which a client announces scattered values, on its stream or as a request.
 */

import {
  type Address,
  checkKeyed,
  checkName,
  checkWhoHas,
  type ClientId,
  isInteger,
  isSize,
  type Key,
  mapOf,
  MessageError,
  optional,
  type RawMessage,
} from "./field_validators.ts";
import { checkScatteredKeys } from "./part_ranges.ts";
import { type Numbered, numberOf } from "./sequence_numbers.ts";

/** Client → scheduler: the sender stored values on workers, and wants them. */
export interface UpdateData extends Numbered {
  /** Operation name. */
  readonly op: "update-data";
  /** Addresses of the workers that hold each key. */
  readonly who_has: Readonly<Record<Key, readonly Address[]>>;
  /** Size in bytes of each value. */
  readonly nbytes: Readonly<Record<Key, number>>;
  /** ID of the client that sends the message. Dask's scheduler requires this field. */
  readonly client: ClientId;
  /**
   * Not in Dask: for each worker, the total number of keys that the scheduler had told it to free at the
   * moment when it stored the values. With this count, the scheduler can detect whether a later `free-keys`
   * has deleted one of the values.
   */
  readonly frees?: Readonly<Record<Address, number>>;
}

/** Parses an `update-data` message. Throws {@linkcode MessageError}. */
export function parseUpdateData(message: RawMessage): UpdateData {
  const whoHas = checkWhoHas(message, "who_has");
  checkScatteredKeys(whoHas);
  const sizes = checkKeyed(message, "nbytes");
  for (const key in whoHas) {
    if (!isSize(Object.hasOwn(sizes, key) ? sizes[key as Key] : -1)) {
      throw new MessageError(`Cannot handle "update-data": size of "${key}" is not a number of bytes`);
    }
  }
  const nbytes = sizes as Readonly<Record<Key, number>>;
  const client = checkName(message, "client") as ClientId;
  return { op: "update-data", who_has: whoHas, nbytes, client, ...freesOf(message), ...numberOf(message) };
}

function freesOf(message: RawMessage): Pick<UpdateData, "frees"> {
  const frees: Readonly<Record<Address, number>> | undefined = optional(message, "frees", mapOf(isInteger));
  return frees === undefined ? {} : { frees };
}
