/** Bodies of the family `javascript`, written by hand (`protocol/values/clone/format.ts`). */

import { CloneKind } from "../../../protocol/values/clone/format.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { joinBytes } from "../../../protocol/framing/payload_shards.ts";

/** Returns the values of a slot. */
export function slot(kind: keyof typeof CloneKind, ...details: readonly unknown[]): unknown[] {
  return [null, CloneKind[kind], ...details];
}

/** Returns the values of an array with these slots, which is the root. */
export function rootArray(slots: readonly (readonly unknown[])[]): unknown[] {
  return [...slot("Array", slots.length), ...slots.flat(), 0];
}

/** Returns a body with these values behind its table of buffers. */
export function cloneBody(values: readonly unknown[], table: unknown = null): Uint8Array {
  return joinBytes([table, ...values].map((value) => encodeMsgpack(value)));
}
