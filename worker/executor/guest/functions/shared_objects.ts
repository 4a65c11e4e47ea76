/** Joins the two copies of an object that is both in an argument of a call and in an outer variable. */

import { entriesOf, type Place } from "../../../../protocol/messages/functions/call_values.ts";
import { fingerprintOf, isSamePrint } from "./fingerprint.ts";

/** A value that a task must not change. */
export interface Watched {
  /** Describes it for an error. */
  readonly what: string;
  readonly read: () => unknown;
}

/**
 * Puts the closure's own objects in their places in `args`. Returns the properties of arguments of which the
 * closure has separate copies.
 *
 * @param captured The objects among the closure's values, by number.
 * @throws {TypeError} If the two copies differ, because the program has changed the object in between.
 */
export function joinObjects(
  args: unknown[],
  places: readonly Place[],
  captured: readonly object[],
): Watched[] {
  const objects: object[] = [];
  const collections = new Map<object, unknown[] | undefined>();
  const watched: Watched[] = [];
  for (const [row, step, same] of places) {
    const container = objects[row] ?? args;
    const slots = collections.getOrInsertComputed(container, entriesOf) ?? container;
    const object = Reflect.get(slots, step) as object;
    objects.push(object);
    if (typeof same === "number") {
      if (!isSamePrint(fingerprintOf(object, []), fingerprintOf(captured[same], []))) throw changedBetween();
      Object.defineProperty(slots, step, { value: captured[same] });
    } else if (same !== null) {
      const read = () => same.map((key) => Reflect.get(object, key));
      watched.push({ what: "an argument that is also an outer variable", read });
    }
  }
  for (const [collection, entries = []] of collections) {
    if (collection instanceof Set) {
      collection.clear();
      for (const member of entries) collection.add(member);
    } else if (collection instanceof Map) {
      collection.clear();
      for (let i = 0; i < entries.length; i += 2) collection.set(entries[i], entries[i + 1]);
    }
  }
  return watched;
}

function changedBetween(): TypeError {
  return new TypeError(
    "An argument has an object that is also in an outer variable of the function, and the program has changed " +
      "it since that variable was read. Pass a copy, made by structuredClone",
  );
}
