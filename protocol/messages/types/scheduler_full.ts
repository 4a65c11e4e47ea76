/**
 * The reason with which a scheduler refuses work that does not fit in its memory. It travels as the text of a
 * cancellation, which Python clients show too.
 */

const CURE =
  "Submit less at a time and release the results, as mapStream does, or scatter large arguments. " +
  "Or give the scheduler a larger heap (deno run --v8-flags=--max-old-space-size=MiB), or raise " +
  "distributed.scheduler.task-memory if that is set";

/** Returns the reason for refusing new tasks. `facts` says what does not fit. */
export function schedulerFull(facts: string): string {
  return `the scheduler has too little memory: ${facts}. ${CURE}`;
}

/** Whether the reason of a cancellation ends with one from {@linkcode schedulerFull}. */
export function isSchedulerFull(reason: string | undefined): boolean {
  return reason?.endsWith(CURE) === true;
}
