/**
 * Keeps an error of `close` from hiding the program's own exception. If both leave an `await using` block,
 * JavaScript wraps them in a `SuppressedError`, and Deno prints neither of them.
 */

import process from "node:process";
import { inspect } from "node:util";
import { runtime } from "../../internal/js_runtime_compat.ts";

const watched = new WeakSet<Error>();
let isListening = false;

/** Prints the parts of an uncaught `SuppressedError` if `error` is one of them. */
export function revealIfSuppressing(error: Error): void {
  if (runtime.name === "Node") return; // it prints them itself
  watched.add(error);
  if (!isListening) process.on("uncaughtExceptionMonitor", printParts);
  isListening = true;
}

function printParts(uncaught: unknown): void {
  const parts = partsOf(uncaught);
  if (parts.length < 2 || !parts.some((part) => watched.has(part as Error))) return;
  const lines = parts.map((part, i) =>
    `${i === 0 ? "The program threw" : "Closing then threw"}: ${inspect(part)}\n`
  );
  runtime.print("stderr", new TextEncoder().encode(lines.join("")));
}

/** Returns the errors in nested `SuppressedError`s, earliest first. */
function partsOf(error: unknown): unknown[] {
  return error instanceof SuppressedError ? [...partsOf(error.suppressed), ...partsOf(error.error)] : [error];
}
