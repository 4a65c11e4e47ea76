/**
 * Typed arrays that are lent to functions that only read them. They lie in shared memory that nobody changes,
 * so unlike other such arrays they can be serialized.
 *
 * @module
 */

/** Any class of typed arrays, as far as it matters here. */
export interface ArrayClass {
  /** Size of one number. */
  readonly BYTES_PER_ELEMENT: number;
  /** Takes a length, a buffer or a list. */
  new (source?: unknown, byteOffset?: unknown, length?: unknown): Uint8Array;
}

const { get: getBuffer } = Object.getOwnPropertyDescriptor(
  Object.getPrototypeOf(Uint8Array.prototype),
  "buffer",
) as { get(): ArrayBufferLike };

const { slice } = Uint8Array.prototype; // that of all typed arrays
const { isView } = ArrayBuffer;

/** Classes of lent arrays, by the built-in class that each stands for; and their prototypes. */
const classes = new Map<ArrayClass, ArrayClass>();
const prototypes = new Set<unknown>();
/** How far each memory is lent. After that it may have bytes of an earlier result. */
const lentBytes = new WeakMap<ArrayBufferLike, number>();

let methodsFor = (_Builtin: ArrayClass): Readonly<Record<string, unknown>> => ({});

/** Sets methods that lent arrays have in place of built-in ones, before this thread lends any. */
export function setLentMethods(make: typeof methodsFor): void {
  methodsFor = make;
}

/**
 * Returns a class whose arrays give a copy to code that reaches for their memory by a computed name. With
 * such properties on each array, `subarray` would take ten times as long.
 */
function lentClass(Builtin: ArrayClass): ArrayClass {
  class Lent extends Builtin {
    override get buffer(): ArrayBuffer {
      const memory = memoryOf(this);
      return new Uint8Array(new Uint8Array(memory, 0, lentBytes.get(memory))).buffer;
    }

    override subarray(begin?: number, end?: number): Uint8Array {
      const { byteOffset, length } = super.subarray(begin, end);
      return new Lent(memoryOf(this), byteOffset, length);
    }
  }
  Lent.prototype.constructor = Builtin; // `map` and `slice` make usual arrays
  for (const [name, value] of Object.entries(methodsFor(Builtin))) {
    Object.defineProperty(Lent.prototype, name, { value });
  }
  classes.set(Builtin, Lent);
  prototypes.add(Object.freeze(Lent.prototype));
  return Lent;
}

/** Returns a lent array for a typed array of a built-in class in shared memory. */
export function lend(array: ArrayBufferView): ArrayBufferView {
  const Builtin = array.constructor as ArrayClass;
  const Lent = classes.get(Builtin) ?? lentClass(Builtin);
  const { buffer, byteOffset, byteLength } = array;
  lentBytes.set(buffer, Math.max(lentBytes.get(buffer) ?? 0, byteOffset + byteLength));
  return new Lent(buffer, byteOffset, (array as Uint8Array).length);
}

/** Whether a value is a lent array. */
export function isLent(value: unknown): boolean {
  return isView(value) && prototypes.has(Object.getPrototypeOf(value));
}

/** Returns the memory of a typed array, also of a lent one. */
export function memoryOf(array: ArrayBufferView): ArrayBufferLike {
  return getBuffer.call(array);
}

/** Returns a copy of a lent array, which its function may change; any other value as it is. */
export function ownValue(value: unknown): unknown {
  return isLent(value) ? Reflect.apply(slice, value, []) : value;
}
