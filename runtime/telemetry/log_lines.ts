/**
 * Exports log lines to OpenTelemetry. Deno has no API for this; it exports whatever is written to `console`,
 * attached to the active span.
 */

import { isRegistered } from "./opentelemetry_api.ts";

/** Log levels. */
type Level = "debug" | "info" | "warning" | "error" | "critical";

/** Deno's original console methods; executor threads replace the console for their tasks. */
const { debug, info, warn, error } = console;
/**
 * Whether `OTEL_DENO_CONSOLE=replace` is set, so that console output is exported but not printed. Detected by
 * `createTask`, which V8 adds only to a console that prints.
 */
const isReplaced = !("createTask" in console);
const isDeno = "Deno" in globalThis;

/**
 * Exports a line if OpenTelemetry is enabled. Returns whether doing so also printed it to stderr. Levels that
 * the console would print to stdout are not exported, because they would mix with the output of user code.
 */
export function exportLine(level: Level, line: string): boolean {
  if (!isDeno || !isRegistered()) return false;
  if (level === "error" || level === "critical") error(line);
  else if (level === "warning") warn(line);
  else if (isReplaced) (level === "info" ? info : debug)(line);
  return !isReplaced && level !== "info" && level !== "debug";
}
