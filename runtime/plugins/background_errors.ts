/**
 * Keeps a role running when a plugin fails in the background: in a timer, an event listener, or a promise
 * that nobody awaits. Plugin code runs in an async context that names the plugin. An uncaught error from any
 * other code still ends the process.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { isMainThread } from "node:worker_threads";
import { trackTimerErrors } from "../../internal/async/timer_errors.ts";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { Logger } from "../config/logging.ts";

/** Calls a function of a plugin, and returns its result. Whatever it starts belongs to that plugin. */
export type RunAsPlugin = <T>(act: () => T) => T;

/** Holds the function that logs an uncaught error of the running plugin. */
const context = new AsyncLocalStorage<(error: unknown) => void>();
/** Returns that function for an uncaught error. Undefined until the first plugin exists. */
let reporterOf: ((error: unknown) => ((error: unknown) => void) | undefined) | undefined;

/**
 * Returns the function through which a plugin's code must be called. Only the first uncaught error is logged,
 * because an interval could flood the log.
 *
 * @param label Names the plugin in the log, such as `"Worker plugin counter"`.
 */
export function pluginContext(label: string, logger: Logger): RunAsPlugin {
  // Node and Bun run only clients, and executor threads handle their uncaught errors themselves.
  if (runtime.name === "Deno" && isMainThread && reporterOf === undefined) {
    reporterOf = trackTimerErrors(() => context.getStore());
    globalThis.addEventListener("error", (event) => containPluginError(event, event.error));
    globalThis.addEventListener("unhandledrejection", (event) => containPluginError(event, event.reason));
  }
  let hasFailed = false;
  const report = (error: unknown) => {
    if (hasFailed) return;
    hasFailed = true;
    logger.error(
      `${label} failed in the background: ${stackOf(error)} (further such failures are not logged)`,
    );
  };
  return (act) => context.run(report, act);
}

/** Handles the event of an uncaught error if a plugin caused it, and returns whether one did. */
export function containPluginError(event: Event, error: unknown): boolean {
  const report = reporterOf?.(error);
  if (report === undefined) return false;
  event.preventDefault();
  report(error);
  return true;
}

/** Formats a plugin's error for the log. */
export function stackOf(error: unknown): string {
  return error instanceof Error ? error.stack ?? error.message : messageOf(error);
}
