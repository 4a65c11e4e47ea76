/**
 * Specimens of decoded records, such as messages (see `internal/specimens.ts`). No literal in the code keeps
 * their hidden classes, and the order of their fields is the sender's choice. So they are taken from what
 * comes.
 *
 * @module
 */

/** Peers choose the names, so the number of kinds is limited, and so are the names of one. */
export const KINDS_MAX = 200;
const FIELDS_MAX = 20;
const FIELD = /^[a-z][a-z_]{0,31}$/i;

/** At last one in so many records is looked at. It is a prime, so that kinds that take turns are all seen. */
const STRIDE_MAX = 61;
/** The stride grows by one after so many looks. */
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

  /** Notes a record with `count` fields. Most calls do nothing else than to count. */
  note(record: object, count: number): void { // hot: per record
    if (count <= FIELDS_MAX && --this.#untilLook <= 0) this.#look(record);
  }

  #look(record: object): void {
    if (this.#looks < STRIDE_MAX * LOOKS_PER_STRIDE) this.#looks++;
    this.#untilLook = Math.floor(this.#looks / LOOKS_PER_STRIDE);
    const names = Object.keys(record);
    if (!names.every((name) => FIELD.test(name))) return;
    const kind = names.join();
    if (this.#byNames.size >= KINDS_MAX && !this.#byNames.has(kind)) return;
    const specimen: Record<string, unknown> = {};
    for (const name of names) specimen[name] = standIn(Reflect.get(record, name));
    this.#byNames.set(kind, specimen); // the latest: the first fraction in a field makes another hidden class
  }
}

/** Returns a value that V8 stores in the same way. */
function standIn(value: unknown): number | null {
  if (typeof value !== "number") return null;
  return (value | 0) === value ? 0 : 0.5;
}
