/** Errors of tasks that were stopped. */

import type { Key } from "../../protocol/messages/types/field_validators.ts";

/** Returns the error for a task that exceeded its time-out. Clients recognize it by its name. */
export function timeoutError(key: Key, milliseconds: number): Error {
  return tookTooLong(`Task "${key}"`, milliseconds);
}

/** Like {@linkcode timeoutError}, for one call within a task. */
export function callTimeoutError(milliseconds: number): Error {
  return tookTooLong("The call", milliseconds);
}

function tookTooLong(what: string, milliseconds: number): Error {
  const error = new Error(`${what} took longer than its time-out of ${milliseconds} ms`);
  return named(error, "TaskTimeoutError", { code: "TASK_TIMEOUT", timeout: milliseconds });
}

/** Returns the error of a task that was cancelled. */
export function cancelledError(key: Key): Error {
  return named(new Error(`Task "${key}" was cancelled`), "CancelledError", { code: "CANCELLED" });
}

function named(error: Error, name: string, fields: Readonly<Record<string, unknown>>): Error {
  Object.defineProperty(error, "name", { value: name, configurable: true, writable: true });
  return Object.assign(error, fields);
}
