/**
 * Calls the function of a task in this thread, with the loader that workers use.
 *
 * It evaluates the source that was sent, under the URL and position of the user's file. The program's own
 * function would see later values of its outer variables, and another program does not have it.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { runtime } from "../internal/js_runtime_compat.ts";
import { isolated } from "../protocol/framing/payload_copies.ts";
import type { CachedCall } from "../protocol/messages/functions/cached_tasks.ts";
import { bodiesIn } from "../protocol/messages/functions/call_layout.ts";
import { fieldsOfBody } from "../protocol/messages/functions/function_name.ts";
import type { CallRefusal, TaskCall } from "../protocol/messages/requests/debugging.ts";
import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import type { Serialized } from "../protocol/msgpack/serialized.ts";
import { deserializeArguments, deserializeValue } from "../protocol/values/serialize.ts";
import { packageParts } from "../runtime/modules/package_versions.ts";
import { announceReplays, type CurrentTask } from "../worker/executor/current_task.ts";
import { FunctionLoadError } from "../worker/executor/guest/functions/function_load_error.ts";
import { classesOf, loadFunction } from "../worker/executor/guest/functions/load_function.ts";
import { type LocalCode, localCode } from "../worker/executor/guest/functions/local_code.ts";
import type { ModuleVersions } from "../worker/executor/guest/modules/module_versions.ts";
import { passOnWait } from "../worker/executor/retry_after.ts";
import { placeInputs } from "../worker/executor/substitute_dependencies.ts";

/** What a replay needs from its caller. */
export interface ReplayHost extends Pick<LocalCode, "relocate"> {
  /** Whether this process resolves imports as the task's program did. Default: true. */
  readonly hasProgramModules?: boolean;
  /** The signal of `currentTask()`. */
  readonly signal: AbortSignal;
  /** Returns the error for a call that can't be repeated. */
  refusal(refusal: CallRefusal): Error;
}

const replayed = new AsyncLocalStorage<CurrentTask>();
announceReplays(() => replayed.getStore());

/** Returns or throws what a task's function does. A cache is neither read nor written. */
export function replayCall(call: TaskCall, host: ReplayHost): unknown {
  const { key, attempt, worker } = call;
  const task: CurrentTask = {
    key: key as Key,
    attempt,
    worker: worker ?? "" as Address,
    signal: host.signal,
    retryAfter: (response) => void passOnWait(response, undefined),
  };
  const { relocate, hasProgramModules = true } = host;
  const code = { specifierOf: hasProgramModules ? specifierOf : () => undefined, relocate };
  return replayed.run(task, () => localCode.run(code, () => callUserFunction(call, host)));
}

function callUserFunction(call: TaskCall, host: ReplayHost): unknown {
  const { kind, bodies } = fieldsOfBody(call.body);
  const isCached = kind === "cached";
  const own = isCached ? bodiesIn(bodies) : [call.body];
  const first = loadFunction(own[0] as Uint8Array);
  const run = () => {
    const args = sentArguments(call, host);
    const index = isCached ? (args.pop() as CachedCall)[0] : 0;
    const fn = index === 0 ? first : loadFunction(own[index] as Uint8Array);
    return fn(...args);
  };
  const classes = classesOf(first); // all functions of a program have the same
  return classes === undefined ? run() : classes.run(run);
}

/** Returns all arguments that a task was sent with, and its inputs in their places. */
export function sentArguments(call: TaskCall, host: Pick<ReplayHost, "refusal">): unknown[] {
  const { key, body, positions, inputs } = call;
  const args = deserializeArguments(isolated(call.args), (actor) => {
    const reason = `it takes the actor "${actor.key}", whose state may have changed since`;
    throw host.refusal({ code: "NO_REPLAY", key, reason });
  });
  const { skipped = "" } = fieldsOfBody(body);
  placeInputs(args, positions, (index) => {
    const value = deserializeValue(isolated(inputs[index] as Serialized));
    if (skipped === "" || value !== skipped) return value;
    const reason = "its input was not computed, because the cache has the results that need it";
    throw host.refusal({ code: "INPUTS_GONE", key, reason });
  });
  return args;
}

/** The SHA-256 of each file that a replay has imported. A process can import a URL in only one version. */
const importedFiles = new Map<string, string>();

/**
 * Prefers the program's own instance of a module, which has the URL that breakpoints name. If a file has
 * changed or is missing here, the worker's loader gets the version that the task had.
 */
function specifierOf(url: string, versions: ModuleVersions | undefined): string | undefined {
  const isDeno = runtime.name === "Deno";
  if (url.startsWith("npm:") && !isDeno) {
    const { name, path } = packageParts(url);
    return name + path;
  }
  const files = Object.entries(versions?.files ?? {}).filter(([, [, content]]) => content !== "");
  const [changed] =
    files.find(([file, [, content]]) => (importedFiles.get(file) ?? hashOf(file)) !== content) ??
      [];
  if (changed === undefined) {
    for (const [file, [, content]] of files) importedFiles.set(file, content);
    return url;
  }
  if (isDeno) return undefined;
  throw new FunctionLoadError(
    `"${changed}" has changed since the task was submitted, or is missing here. Only Deno can load the ` +
      "task's version: replay it there, or call your function with the result of inputsOf",
  );
}

function hashOf(file: string): string | undefined {
  try {
    return createHash("sha256").update(readFileSync(new URL(file))).digest("hex");
  } catch {
    return undefined;
  }
}
