/** Validates environment variables for child processes. */

import { wrongArgument } from "./errors.ts";

/**
 * Throws if a variable would keep a process from starting. The error omits the value, which may be a secret.
 *
 * @param what The option or method that sets the variable, such as `"environ"`.
 * @throws {TypeError} If the operating system would reject the name or the value.
 */
export function checkVariable(what: string, name: string, value: unknown): void {
  const refusal = (cure: string) =>
    wrongArgument(`${what} can't set the environment variable ${JSON.stringify(name)}: ${cure}`);
  if (name === "" || name.includes("=") || name.includes("\0")) {
    throw refusal(`the name must not be empty, or contain "=" or NUL`);
  }
  if (typeof value !== "string") throw refusal(`its value is of type ${typeof value}; use a string`);
  if (value.includes("\0")) throw refusal("the value must not contain NUL");
}
