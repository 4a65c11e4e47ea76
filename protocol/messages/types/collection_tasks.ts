/** The annotations by which a Bag or a Table tells the scheduler how to recover its tasks. */

/**
 * Marks a task whose only product is its result. If one of its inputs changes before a program has read
 * anything, the scheduler discards that result and runs the task again. The value names the user's steps that
 * the task runs, for errors; it is empty if there are none.
 */
export const STEPS = "dask.steps";

/**
 * Marks a task whose result only decides how later rows are divided among tasks, such as a size or a sample.
 * The job is right with any such result, so reading it does not keep the task's inputs from changing.
 */
export const HINT = "dask.hint";

/** Returns the value of {@linkcode STEPS}; undefined for any other task, such as one that writes a file. */
export function stepsOf(annotations: Readonly<Record<string, unknown>>): string | undefined {
  const steps = annotations[STEPS];
  return typeof steps === "string" ? steps : undefined;
}
