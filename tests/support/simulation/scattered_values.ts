/** Tracks values that clients scatter directly to workers, and which roles know of them. */

import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { VirtualComm } from "../../../testing/world/virtual_comm.ts";
import type { WorkerMember } from "./worker_member.ts";

interface Gift {
  readonly worker: Address;
  readonly keys: readonly Key[];
  /** Where it was given them; null once the giver knows that they were taken. */
  comm: VirtualComm | null;
  /** Whether the worker had registered: else they were meant for another one at its address. */
  readonly wasMember: boolean;
}

/** All that was given in a run. */
export class Gifts {
  readonly #all: Gift[] = [];

  /** A worker is given values on a link. */
  add({ address, isRunning }: WorkerMember, keys: readonly Key[], comm: VirtualComm): void {
    this.#all.push({ worker: address, keys, comm, wasMember: isRunning });
  }

  /** An answer came on a link: its reader knows what became of the values that it gave there. */
  answered(comm: VirtualComm): void {
    for (const gift of this.#all) if (gift.comm?.farEnd === comm) gift.comm = null;
  }

  /** Whether anything was ever given to a worker at this address. */
  hasWorker(address: Address): boolean {
    return this.#all.some(({ worker }) => worker === address);
  }

  /** Whether a worker may have a value although its giver does not know that it was taken. */
  isUnknown(address: Address, key: Key): boolean {
    return this.#all.some(({ worker, keys, comm, wasMember }) => {
      return worker === address && keys.includes(key) && (comm !== null || !wasMember);
    });
  }
}
