/** A fast `charCodeAt` for loops that run once per task. */

const { charCodeAt } = String.prototype;

/**
 * Same as `text.charCodeAt(index)`. V8 has many internal string representations. A call site that has seen
 * more than four becomes megamorphic: it looks the method up for each character, and is nearly three times
 * slower.
 *
 * @param index Must be in bounds: a single out-of-bounds read would slow down all callers.
 */
export function codeAt(text: string, index: number): number { // hot: per character
  return charCodeAt.call(text, index);
}
