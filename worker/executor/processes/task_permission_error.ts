/**
 * The error for a task that requests permissions which its worker refuses. It has its own module so that
 * workers with threads can throw it without loading the rest of this folder.
 */

/** A task requested more permissions than its worker allows. */
export class TaskPermissionError extends Error {
  /** Class name. */
  override readonly name = "TaskPermissionError";
}
