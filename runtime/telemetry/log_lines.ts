/**
 * Log lines for OpenTelemetry. Deno has no interface for them: it exports what is written to `console`, as
 * part of the span below which that is done.
 *
 * @module
 */

import { isRegistered } from "./api.ts";

/** Levels of lines. */
type Level = "debug" | "info" | "warning" | "error" | "critical";

/** As Deno made it; executor threads have another one for their tasks. */
const { debug, info, warn, error } = console;
/**
 * With `OTEL_DENO_CONSOLE=replace`, what is written to the console is exported, and not printed. It shows by
 * what V8 adds to a console that prints.
 */
const isReplaced = !("createTask" in console);
const isDeno = "Deno" in globalThis;

/**
 * Exports a line, if that is wanted. Returns whether that has printed it to stderr, too. What a console
 * prints to stdout is not exported: there it would be in the way of a program's output.
 */
export function exportLine(level: Level, line: string): boolean {
  if (!isDeno || !isRegistered()) return false;
  if (level === "error" || level === "critical") error(line);
  else if (level === "warning") warn(line);
  else if (isReplaced) (level === "info" ? info : debug)(line);
  return !isReplaced && level !== "info" && level !== "debug";
}
