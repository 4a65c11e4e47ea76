/**
 * Turns function bodies from the wire into callable functions. This is the only module of the package that
 * evaluates source received from peers.
 *
 * Source is compiled with an indirect `eval`. A `data:` import takes 30 times as long and is never unloaded,
 * and code in `node:vm` can't use `import()`.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { PACKAGE, packageModule } from "../../../../internal/modules/package_files.ts";
import { importModule } from "../../../../internal/modules/import_module.ts";
import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import {
  type InputUse,
  inputUseOf,
  UNKNOWN_USE,
  useOfChain,
} from "../../../../protocol/messages/types/input_access_mode.ts";
import { decodeMsgpack } from "../../../../protocol/msgpack/msgpack.ts";
import { type ActorHost, THREAD } from "../actors/actor_host.ts";
import { isStopPoints, type StopPoints } from "../../../../protocol/messages/types/cancellation_points.ts";
import { currentTask } from "../../current_task.ts";
import { Reschedule } from "../../reschedule.ts";
import { fetchModule } from "../modules/fetch_module.ts";
import { fusedFunction } from "./fused_function.ts";
import { findLockedName } from "../modules/lock_file_imports.ts";
import { explainImportError } from "../modules/import_errors.ts";
import { suggestReadFolder } from "../guards/missing_permission.ts";
import {
  checkPresent,
  importFailure,
  type ModuleVersions,
  setHooks,
  versionedUrl,
  withoutVersions,
} from "../modules/module_versions.ts";
import { noteInsertions, PREFIX } from "./stack_positions.ts";
import { CHECKS, type CheckSnippets, withChecks } from "./cancellation_checks.ts";
import { checkImport, importsCheck, isWebPins, prepareWebModules } from "../modules/remote_module_hashes.ts";

/** A function that tasks call. */
export type TaskFunction = (...args: unknown[]) => unknown;

const inputUses = new WeakMap<TaskFunction, InputUse>();

/** Returns how a loaded function uses its inputs, according to its body. */
export function inputUseOfFunction(fn: TaskFunction): InputUse {
  return inputUses.get(fn) ?? UNKNOWN_USE;
}

/** Functions that Python clients submitted. */
const forPython = new WeakSet<TaskFunction>();

/** Whether Python is likely to read the results of a loaded function. */
export function isForPython(fn: TaskFunction): boolean {
  return forPython.has(fn);
}

/** A function body is invalid. */
export class FunctionLoadError extends Error {
  /** Class name. */
  override readonly name = "FunctionLoadError";
}

/**
 * Decodes a function body (`docs/wire.md`), and returns the function.
 *
 * @param checks The stop checks to insert into the source. Default: none.
 * @param place Hosts the actors that the function creates or calls. Default: this thread's host.
 * @param hash SHA-256 of the body, if known. It is part of the function's URL in stack traces.
 * @throws {FunctionLoadError} If the body is damaged or of an unknown kind, or its source is not a function.
 */
export function loadFunction(
  body: Uint8Array,
  checks?: CheckSnippets,
  place: ActorHost = THREAD,
  hash?: string,
): TaskFunction {
  const fields = decodeBody(body);
  const { kind, name, source, stops, id } = fields as Readonly<Record<string, unknown>>;
  if (kind === "module") return moduleFunction(fields);
  if (kind === "fused") return loadFused(fields["bodies"], checks);
  if (kind === "actor" && fields["body"] instanceof Uint8Array) {
    return place.makerOf(String(id), loadFunction(fields["body"], checks));
  }
  if (kind === "actor-call") return place.callerOf(String(id));
  if (kind === "actor-drop") return (dropped) => place.drop(String(dropped));
  if (kind !== "source") {
    throw new FunctionLoadError(
      `Cannot load a function of kind "${
        String(kind)
      }": this version knows "source", "module" and "fused"; use the same version on client and worker`,
    );
  }
  if (typeof name !== "string" || typeof source !== "string") {
    throw new FunctionLoadError(`Cannot load a function: its fields "name" and "source" must be strings`);
  }
  const digest = hash ?? createHash("sha256").update(body).digest("hex");
  const url = `task:${encodeURIComponent(name)}/${digest.slice(0, 16)}`;
  const names = TASK_NAME.test(source) ? TASK_NAMES : {};
  const made = checks !== undefined && isStopPoints(stops, source.length)
    ? evaluate(name, source, stops, checks, url, names)
    : evaluate(name, source, [], CHECKS, url, names);
  if (typeof made !== "function") {
    throw new FunctionLoadError(
      `Cannot load function "${name}": its source evaluates to type ${typeof made}, not to a function`,
    );
  }
  const fn = made as TaskFunction;
  inputUses.set(fn, inputUseOf(fields));
  if (fields["for_python"] === true) forPython.add(fn);
  return fn;
}

function loadFused(bodies: unknown, checks: CheckSnippets | undefined): TaskFunction {
  if (!Array.isArray(bodies) || bodies.length === 0 || !bodies.every((body) => body instanceof Uint8Array)) {
    throw new FunctionLoadError(
      `Cannot load a fused function: its field "bodies" must be a non-empty list of byte arrays`,
    );
  }
  const steps = bodies.map((body) => loadFunction(body, checks));
  const fn = fusedFunction(
    steps.map((call) => ({ call, onlyReads: inputUseOfFunction(call).sharing !== "none" })),
  );
  inputUses.set(fn, useOfChain(steps.map(inputUseOfFunction)));
  return fn;
}

function decodeBody(body: Uint8Array): Readonly<Record<string, unknown>> {
  let fields: unknown;
  try {
    fields = decodeMsgpack(body);
  } catch (cause) {
    throw new FunctionLoadError("Cannot load a function: its body is not valid MessagePack", { cause });
  }
  if (isRecord(fields)) return fields;
  throw new FunctionLoadError("Cannot load a function: its body is not a map");
}

/** See {@linkcode callImportedBy}. */
let callLater = (): (fn: () => unknown) => unknown => (fn) => fn();

/**
 * Lets a task's time-out apply to a function whose module must be imported first. `later` is called before
 * the import starts. It returns a wrapper, through which the imported function is then called.
 */
export function callImportedBy(later: typeof callLater): void {
  callLater = later;
}

/** Returns a function that imports its module on the first call. Later calls are direct. */
function moduleFunction(body: Readonly<Record<string, unknown>>): TaskFunction {
  const { url, export: name, files, imports, scopes, texts, web } = body;
  if (typeof url !== "string" || typeof name !== "string") {
    throw new FunctionLoadError(`Cannot load a function: its fields "url" and "export" must be strings`);
  }
  const hasVersions = isRecord(files) && isRecord(imports);
  if (web !== undefined && !(hasVersions && isWebPins(web))) {
    throw new FunctionLoadError(
      `Cannot load "${name}" of "${url}": the function's field "web" must have the maps "remote", "redirects" and ` +
        `"specifiers" and the list "roots", and come with "files" and "imports"; use the same version on ` +
        "client and worker",
    );
  }
  const versions = hasVersions
    ? {
      files,
      imports,
      ...isRecord(scopes) && { scopes },
      ...isRecord(texts) && { texts },
      ...web !== undefined && { web },
    } as ModuleVersions
    : undefined;
  let fn: TaskFunction | undefined;
  let check: Imported["check"];
  // Check the imported modules again when the function has finished, as only then are its dynamic imports
  // known.
  const checked = (result: unknown) =>
    check !== undefined && result instanceof Promise ? result.finally(check) : result;
  const prepare = async (args: readonly unknown[]) => {
    const callNow = callLater();
    const imported = await importFunction(url, name, versions);
    ({ fn, check } = imported);
    return await callNow(() => checked(imported.fn(...args)));
  };
  const call: TaskFunction = (...args) => fn === undefined ? prepare(args) : checked(fn(...args));
  inputUses.set(call, { ...inputUseOf(body), sharing: "none" }); // its source was not analysed
  return call;
}

/** A function imported from a module. */
interface Imported {
  readonly fn: TaskFunction;
  /** Verifies the remote modules imported so far against the lock file; undefined if there are none. */
  readonly check: (() => Promise<void> | undefined) | undefined;
}

async function importFunction(
  url: string,
  name: string,
  versions: ModuleVersions | undefined,
): Promise<Imported> {
  let exports: Readonly<Record<string, unknown>>;
  let check: Imported["check"];
  try {
    if (versions === undefined) checkPresent(url);
    const web = versions?.web;
    // Prepare remote modules before calling `versionedUrl`, which may fetch them. The versions of a remote
    // module's packages are fixed when it is fetched.
    if (web !== undefined) {
      setHooks();
      await prepareWebModules(web);
    }
    const versioned = versions === undefined ? await findLockedName(url) : await versionedUrl(url, versions);
    if (web !== undefined) {
      checkImport(import.meta.url, versioned, web);
      check = importsCheck(versioned, web);
      // A module's source is final only once it is loaded. If loading fails, the import below reports why.
      await fetchModule(versioned).then(check, () => {});
    }
    exports = await importModule(versioned);
    await check?.();
  } catch (failure) {
    const cause = await importFailure(failure);
    explainImportError(cause);
    suggestReadFolder(cause, url, Object.keys(versions?.files ?? {}));
    const description = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    const reason = description.replace(/^TypeError: Error: /, ""); // Deno wraps errors thrown by hooks
    throw new FunctionLoadError(`Cannot import "${url}" on this worker: ${withoutVersions(reason)}`, {
      cause,
    });
  }
  const found = Object.hasOwn(exports, name) ? exports[name] : undefined;
  if (typeof found === "function") {
    return { fn: isClass(found) ? (...args) => new found(...args) : found as TaskFunction, check };
  }
  throw new FunctionLoadError(
    `Cannot load "${name}" of "${url}": the module exports ${
      found === undefined ? "nothing of that name" : "no function by that name"
    } (it has ${Object.keys(exports).join(", ") || "no exports"})`,
  );
}

/** Whether a function is a class, which needs `new`. Actors can be created from classes. */
function isClass(fn: unknown): fn is new (...args: unknown[]) => unknown {
  return /^class\b/.test(Function.prototype.toString.call(fn));
}

/**
 * URL of the client for use in tasks. The worker does not import client code statically: it is loaded when a
 * task first asks for it, as a task's own module would load it.
 */
const CLIENT = packageModule("client/worker_client.ts");

/** The permissions that a task process needs to load the client and reach the cluster. */
const NEEDED = CLIENT.startsWith("file:")
  ? `net,read=${fileURLToPath(PACKAGE).replace(/\/$/, "")}`
  : `import=${new URL(CLIENT).host},net`;

/**
 * The `workerClient` that functions sent as source can call, since they can't import this package. This
 * function must not be named `workerClient` itself: a bundler would see a name clash, and rename the
 * `workerClient` that those functions refer to.
 */
async function loadWorkerClient(...args: readonly unknown[]): Promise<unknown> {
  let module: Readonly<Record<string, unknown>>;
  try {
    module = await importModule(CLIENT);
  } catch (cause) {
    // drop Deno's hints, which are meant for user modules
    const [why] = String(cause).split(/\n|, run again/, 1);
    throw new FunctionLoadError(
      `This task can't have a client, as its process could not load this package (${why}). ` +
        `Start the worker with --allow-read if tasks run in threads, ` +
        `or, if they run in processes, with --task-permissions ${NEEDED}`,
      { cause },
    );
  }
  return await (module["workerClient"] as TaskFunction)(...args);
}

/** Names that functions sent as source may use as if they were global. */
const TASK_NAMES = { currentTask, workerClient: loadWorkerClient, Reschedule };
/** Matches source that may use one of `TASK_NAMES`, possibly spelled with Unicode escapes. */
const TASK_NAME = /currentTask|workerClient|Reschedule|\\u/;

/** Evaluates the source of a function, with `names` in scope in addition to the globals. */
function evaluate(
  name: string,
  source: string,
  stops: StopPoints,
  checks: CheckSnippets,
  url: string,
  names: Readonly<Record<string, unknown>>,
): unknown {
  const parameters = Object.keys(names).join();
  // Most functions use none of the names, and compile faster without a wrapper function.
  const isPlain = parameters === "";
  // Strict mode, like the module that the function came from. The prefix adds no line, to keep line numbers.
  const prefix = isPlain ? PREFIX : `"use strict";((${parameters})=>(`;
  const end = isPlain ? ")" : "))";
  const text = `${prefix}${withChecks(source, stops, checks)}\n${end}\n//# sourceURL=${url}`;
  noteInsertions(url, prefix, source, stops, checks);
  try {
    const made = (0, eval)(text) as TaskFunction; // indirect eval sees only globals
    return isPlain ? made : made(...Object.values(names));
  } catch (cause) {
    const reason = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    throw new FunctionLoadError(`Cannot load function "${name}": ${reason}`, { cause });
  }
}
