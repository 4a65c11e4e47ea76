/** Estimates the memory of a decoded input. */

import { isStoredView } from "../../../../protocol/values/clone/shared_result_views.ts";

/**
 * Roughly the bytes that V8 takes for an object, for a view with its buffer, and for a value in an object.
 */
const OBJECT_BYTES = 56;
const VIEW_BYTES = 200;
const VALUE_BYTES = 24;
/** Bytes that V8 takes for an element of an array that has only numbers. */
const NUMBER_BYTES = 8;
/**
 * V8 stores an object with more than 128 properties as a dictionary, so its property names take memory of
 * their own, and are counted too.
 */
const FIELDS_MAX = 128;

/** The memory of a decoded input. */
export interface InputSize {
  /** Bytes in the JavaScript heap. */
  readonly heapBytes: number;
  /** Bytes of the input's own buffers, outside the heap. */
  readonly bufferBytes: number;
  /**
   * Bytes of the input's views of a stored result. While the input is cached, the worker can't free that
   * memory.
   */
  readonly storedBytes: number;
  /** Whether any object in the input has a `length` property that is an `ArrayBuffer`. */
  readonly hasBufferAsLength: boolean;
}

/** Walks all parts of a value, and returns their size. */
export function measureInput(value: unknown): InputSize {
  const objects = new Set<object>();
  const size = { heapBytes: 0, bufferBytes: 0, storedBytes: 0, hasBufferAsLength: false };
  const add = (part: unknown) => {
    size.heapBytes += typeof part === "string" ? VALUE_BYTES + part.length : VALUE_BYTES;
    if (typeof part === "object" && part !== null) objects.add(part);
  };
  add(value);
  for (const object of objects) { // also visits the objects that are added meanwhile
    size.heapBytes += ArrayBuffer.isView(object) ? VIEW_BYTES : OBJECT_BYTES;
    if (ArrayBuffer.isView(object)) {
      size[isStoredView(object) ? "storedBytes" : "bufferBytes"] += object.byteLength;
    } else if (object instanceof ArrayBuffer) size.bufferBytes += object.byteLength;
    else if (object instanceof Set) object.forEach(add);
    else if (object instanceof Map) object.forEach((entry, key) => (add(key), add(entry)));
    else {
      const values = Object.values(object);
      size.hasBufferAsLength ||= Reflect.get(object, "length") instanceof ArrayBuffer;
      const isArray = Array.isArray(object);
      if (isArray && values.every((item) => typeof item === "number")) {
        size.heapBytes += NUMBER_BYTES * values.length;
      } else values.forEach(add);
      if (!isArray && values.length > FIELDS_MAX) Object.keys(object).forEach(add);
    }
  }
  return size;
}
