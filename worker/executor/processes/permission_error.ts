/**
 * The error of a task whose permissions a worker refuses. Workers with threads have it, too, and do not load
 * the rest of this folder.
 *
 * @module
 */

/** A task asks for more than its worker allows. */
export class TaskPermissionError extends Error {
  /** Class name. */
  override readonly name = "TaskPermissionError";
}
