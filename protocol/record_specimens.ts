/**
 * Specimens of decoded records, such as messages (see `internal/specimens.ts`). No literal in the code keeps
 * their hidden classes, and the order of their fields is the sender's choice. So they are taken from what
 * comes.
 *
 * @module
 */

import { FRACTION } from "../internal/specimens.ts";

/** Peers choose the names, so the number of kinds is limited. The one that was seen longest ago goes. */
export const KINDS_MAX = 200;
const FIELDS_MAX = 20;
/** Names of fields: no keys of tasks, no numbers, and not `__proto__`. */
const FIELD = /^[a-z][a-z_]{0,31}$/i;

/** In the end, only one in so many records is looked at. A prime, so that kinds that take turns are seen. */
const STRIDE_MAX = 61;
/** It grows by one after so many looks: at first all records are looked at, so that rare kinds are seen. */
const LOOKS_PER_STRIDE = 16;

/** One record for each list of names that was seen, without its values. */
export class RecordSpecimens {
  readonly #byNames = new Map<string, object>();
  #looks = 0;
  #untilLook = 0;

  /** The specimens. */
  values(): Iterable<object> {
    return this.#byNames.values();
  }

  /** Notes a record with `count` fields. Most calls only count. */
  note(record: object, count: number): void { // hot: per record
    if (count <= FIELDS_MAX && --this.#untilLook <= 0) this.#look(record);
  }

  #look(record: object): void {
    if (this.#looks < STRIDE_MAX * LOOKS_PER_STRIDE) this.#looks++;
    this.#untilLook = Math.floor(this.#looks / LOOKS_PER_STRIDE);
    const names = Object.keys(record);
    if (!names.every((name) => FIELD.test(name))) return;
    const kind = names.join();
    this.#byNames.delete(kind);
    if (this.#byNames.size >= KINDS_MAX) this.#byNames.delete(this.#byNames.keys().next().value ?? "");
    const specimen: Record<string, unknown> = {};
    for (const name of names) specimen[name] = standIn(Reflect.get(record, name));
    this.#byNames.set(kind, specimen); // the latest: the first fraction in a field makes another hidden class
  }
}

/** Returns a value that V8 stores in the same way. */
function standIn(value: unknown): number | null {
  if (typeof value !== "number") return null;
  return (value | 0) === value ? 0 : FRACTION;
}
