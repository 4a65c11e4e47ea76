/** The error of a task whose function can't be loaded. */

/** A function body is invalid. */
export class FunctionLoadError extends Error {
  /** Class name. */
  override readonly name = "FunctionLoadError";
}
