/** Serializes the arguments of a task, after its inputs were replaced by placeholders. */

import { withOwnClasses } from "../functions/registered_classes.ts";
import { isBorrowed, isolated } from "../../protocol/framing/payload_copies.ts";
import { sendActor } from "../../protocol/messages/requests/actor_handles.ts";
import type { TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import type { ActorAddress, AddressOf } from "../../protocol/values/clone/format.ts";
import { toInline } from "../../protocol/values/payload_kinds.ts";
import { deserializeArguments, serializeArguments } from "../../protocol/values/serialize.ts";

/** The serialized arguments of a task. */
export interface PackedArguments {
  /** The bytes, as they are hashed into the key of a pure task. */
  readonly payload: TaskArguments;
  readonly hasActor: boolean;
  /** Whether the payload may share memory with buffers that user code can change. */
  readonly mayAlias: boolean;
}

/**
 * Serializes arguments, without copying their large buffers.
 *
 * @throws {SerializationError} If a part of them can't be serialized; the error has its path.
 */
// hot: per task
export function pack(args: readonly unknown[], addressOf: AddressOf = sendActor): PackedArguments {
  let hasActor = false;
  const serialized = withOwnClasses(() =>
    serializeArguments(args, (object) => {
      const address = addressOf(object);
      hasActor ||= address !== undefined;
      return address;
    })
  );
  const payload = serialized instanceof Uint8Array ? serialized : toInline(serialized) ?? serialized;
  return { payload, hasActor, mayAlias: !(payload instanceof Uint8Array) && isBorrowed(payload) };
}

/** Returns arguments that later changes of the user's buffers don't affect. */
export function snapshot(packed: PackedArguments): PackedArguments { // hot: per task
  return packed.mayAlias ? { ...packed, payload: isolated(packed.payload), mayAlias: false } : packed;
}

/** Stands for an actor's handle between decoding and encoding. */
class ActorPlaceholder {
  readonly address: ActorAddress;

  constructor(address: ActorAddress) {
    this.address = address;
  }
}

/** Returns the arguments for a wrapper of the task's function, which `wrap` makes from the task's own. */
export function repack(packed: PackedArguments, wrap: (args: unknown[]) => unknown[]): PackedArguments {
  const args = deserializeArguments(packed.payload, (address) => new ActorPlaceholder(address));
  return pack(wrap(args), (object) => object instanceof ActorPlaceholder ? object.address : undefined);
}

/** Returns the size of the arguments in bytes. */
export function sizeOf({ payload }: PackedArguments): number { // hot: per task
  return payload instanceof Uint8Array ? payload.byteLength : payload.nbytes;
}
