/** Shortens text that is kept for a long time. */

/**
 * Returns `text`, or its start and an ellipsis if it has more than `most` characters. Unlike a slice, the
 * result does not keep the whole text in memory.
 */
export function shortened(text: string, most: number): string {
  return text.length <= most ? text : [...text.slice(0, most - 1).toWellFormed(), "…"].join("");
}
