/** Deep equality for task annotations. */

import { isRecord } from "../../protocol/messages/types/field_validators.ts";

/** Whether two annotations, or parts of them, are equal. They hold only JSON values. */
export function isSameData(a: unknown, b: unknown): boolean { // hot: per task
  if (a === b) return true;
  if (Array.isArray(a)) {
    return Array.isArray(b) && a.length === b.length && a.every((item, i) => isSameData(item, b[i]));
  }
  if (!isRecord(a) || !isRecord(b)) return false;
  // Compare all fields instead of a fixed list. If such a list missed a field, tasks with different options
  // would count as equal, and one would be sent with the other's options.
  const names = Object.keys(a);
  return names.length === Object.keys(b).length &&
    names.every((name) => Object.hasOwn(b, name) && isSameData(a[name], b[name]));
}
