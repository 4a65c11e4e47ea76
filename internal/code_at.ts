/**
 * Reads characters in loops that run for every task.
 *
 * @module
 */

const { charCodeAt } = String.prototype;

/**
 * Same as `text.charCodeAt(index)`. V8 has many kinds of strings. Where a loop has seen more than four, it
 * looks the method up again for each character, and takes nearly three times as long.
 *
 * @param index Within the text: one beyond its end would make all callers slow.
 */
export function codeAt(text: string, index: number): number { // hot: per character
  return charCodeAt.call(text, index);
}
