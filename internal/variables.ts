/**
 * Environment variables for other processes.
 *
 * @module
 */

import { wrongArgument } from "./errors.ts";

/**
 * Refuses a variable with which no process can start. The error leaves out its value, which may be a secret.
 *
 * @param what Who was to set it, such as `"environ"`.
 * @throws {TypeError} If the system takes no such name or value.
 */
export function checkVariable(what: string, name: string, value: unknown): void {
  const refusal = (cure: string) =>
    wrongArgument(`${what} can't set the environment variable ${JSON.stringify(name)}: ${cure}`);
  if (name === "" || name.includes("=") || name.includes("\0")) {
    throw refusal(`give a name that is not empty, without "=" and NUL`);
  }
  if (typeof value !== "string") throw refusal(`its value is of type ${typeof value}; give a text`);
  if (value.includes("\0")) throw refusal("give a value without NUL");
}
