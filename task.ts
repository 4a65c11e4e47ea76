/**
 * The entry point for modules that run inside tasks: {@linkcode currentTask} and {@linkcode Reschedule}. It
 * imports nothing else, which keeps worker threads small.
 *
 * @module
 */

export { type CurrentTask, currentTask } from "./worker/executor/current_task.ts";
export { Reschedule } from "./worker/executor/reschedule.ts";
