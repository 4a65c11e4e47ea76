/**
 * Turns function bodies from the wire into callable functions. This is the only module of the package that
 * evaluates source received from peers.
 *
 * Source is compiled with an indirect `eval`. A `data:` import takes 30 times as long and is never unloaded,
 * and code in `node:vm` can't use `import()`.
 *
 * Journals store function bodies, so every body that an earlier release wrote must still load: see
 * `PAYLOAD_VERSION` in `scheduler/journal/sqlite_format.ts`.
 */

import util from "node:util";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { PACKAGE, packageModule } from "../../../../runtime/modules/package_files.ts";
import { importModule } from "../../../../runtime/modules/import_module.ts";
import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import {
  type InputUse,
  inputUseOf,
  UNKNOWN_USE,
  useOfChain,
} from "../../../../protocol/messages/functions/input_access_mode.ts";
import { decodeMsgpack } from "../../../../protocol/msgpack/msgpack.ts";
import { type ActorHost, THREAD } from "../actors/actor_host.ts";
import {
  isStopPoints,
  type StopPoints,
} from "../../../../protocol/messages/functions/cancellation_points.ts";
import type { CachedBody } from "../../../../protocol/messages/functions/cached_tasks.ts";
import { PREVIEW } from "../../../../protocol/messages/functions/input_preview.ts";
import type { CachedTasks } from "../cache/cached_tasks.ts";
import { importCache } from "../cache/import_cache.ts";
import { setHooks } from "../modules/module_versions.ts";
import { callingProgram, type Program } from "../programs/program.ts";
import { currentTask } from "../../current_task.ts";
import { Reschedule } from "../../reschedule.ts";
import { Group, loadClosure, named, type Part } from "./closure_function.ts";
import { findStopCheck, fusedFunction } from "./fused_function.ts";
import {
  allChecks,
  type Imported,
  importerOf,
  isClass,
  type Located,
  prepareImport,
} from "./import_function.ts";
import { COLLECTIONS, importCollectionFunction, importOwnExport } from "./package_functions.ts";
import { FunctionLoadError } from "./function_load_error.ts";
import { localCode, type RelocatedSource } from "./local_code.ts";
import { previewOf } from "./preview_function.ts";
import { ProgramClasses } from "./program_classes.ts";
import { noteInsertions } from "./stack_positions.ts";
import { CHECKS, type CheckSnippets, withChecks } from "../guards/cancellation_checks.ts";

/**
 * An entry of the field `specifiers`: the offsets of a literal in the source, and the module that it names.
 */
type Specifier = readonly [start: number, end: number, target: Fields];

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

const timeZones = new WeakMap<TaskFunction, string>();

/** Returns the time zone of a loaded function's program; undefined if the function does not say. */
export function timeZoneOf(fn: TaskFunction): string | undefined {
  return timeZones.get(fn);
}

function withZoneOf(inner: TaskFunction | undefined, fn: TaskFunction): TaskFunction {
  const zone = inner && timeZoneOf(inner);
  if (zone !== undefined) timeZones.set(fn, zone);
  return fn;
}

export { FunctionLoadError };

/** The fields of a function body. */
type Fields = Readonly<Record<string, unknown>>;

/**
 * Decodes a function body (`docs/internals/wire.md`), and returns the function.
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
  const { kind, id, classes } = fields;
  if (kind === "actor" && fields["body"] instanceof Uint8Array) {
    const make = loadFunction(fields["body"], checks);
    actorClasses.set(String(id), classesOf(make));
    return withZoneOf(make, withClasses(place.makerOf(String(id), make), classesOf(make)));
  }
  if (kind === "actor-call") return withClasses(place.callerOf(String(id)), actorClasses.get(String(id)));
  if (kind === "actor-drop") {
    return (dropped) => {
      actorClasses.delete(String(dropped));
      place.drop(String(dropped));
    };
  }
  if (kind === "cached") return loadCached(fields, checks);
  if (kind === "cache-admin") {
    return async (action, folder, name) => (await importCache()).administer(action, folder, name);
  }
  if (kind === PREVIEW) return previewOf as TaskFunction;
  const fn = loadUserFunction(body, fields, checks, hash);
  // A Python program can't name its zone.
  if (kind !== "fused" && !isForPython(fn)) timeZones.set(fn, String(fields["time_zone"] ?? "UTC"));
  return classes instanceof Uint8Array ? withClasses(fn, programClasses(classes, fields, checks)) : fn;
}

function loadUserFunction(
  body: Uint8Array,
  fields: Fields,
  checks: CheckSnippets | undefined,
  hash: string | undefined,
): TaskFunction {
  const { kind, specifiers, env } = fields;
  if (kind === "module") return preparedLater(importerOf(fields), fields);
  if (kind === "fused") return loadFused(fields["bodies"], checks);
  if (kind === "closure" || specifiers !== undefined || env !== undefined) {
    return preparedLater(() => loadPart(body, checks), fields);
  }
  return loadSource(fields, checks, hash ?? hashOf(body));
}

const functionClasses = new WeakMap<TaskFunction, ProgramClasses>();
/** The classes of each actor's constructor, by the actor's id. Calls of the actor have the same. */
const actorClasses = new Map<string, ProgramClasses | undefined>();

/** Returns the registered classes that the arguments and the result of a loaded function may have. */
export function classesOf(fn: TaskFunction): ProgramClasses | undefined { // hot: per task
  return functionClasses.get(fn);
}

function withClasses(fn: TaskFunction, classes: ProgramClasses | undefined): TaskFunction {
  if (classes !== undefined) functionClasses.set(fn, classes);
  return fn;
}

/** Maximum number of entries in `programs`. */
const PROGRAMS_MAX = 16;
/** The classes of recent programs, by their hash and `env`. Each program loads them for itself. */
const programs = new Map<string, ProgramClasses>();

function programClasses(
  field: Uint8Array,
  { env }: Fields,
  checks: CheckSnippets | undefined,
): ProgramClasses {
  const id = `${hashOf(field)} ${env}`;
  if (!programs.has(id) && programs.size >= PROGRAMS_MAX) programs.clear();
  const load = (part: Uint8Array) => (expectVariables(env), loadPart(part, checks));
  return programs.getOrInsertComputed(id, () => new ProgramClasses(field, load));
}

/** Applies the field `env`. That must happen before modules are imported, because they may read these. */
function expectVariables(names: unknown): void {
  for (const name of Array.isArray(names) ? names : []) callingProgram().expected.add(name);
}

/** Matches source that may load a module other than Node's. */
const IMPORT = /\bimport\s*\((?!\s*["']node:)|\bcreateRequire\b/;
/** Matches a function that may keep a cache on itself. All programs in a thread get the same instance. */
const USES_OWN_PROPERTY = /\bfunction\s+([\w$]+)[^]*?(?<![\w$.])\1\s*[.[]/;

function loadSource(fields: Fields, checks: CheckSnippets | undefined, hash: string): TaskFunction {
  const { kind, name, source, stops } = fields;
  if (kind !== "source") {
    throw new FunctionLoadError(
      `Cannot load a function of kind "${
        String(kind)
      }": the kinds are "source", "module", "closure" and "fused"`,
    );
  }
  if (typeof name !== "string" || typeof source !== "string") {
    throw new FunctionLoadError(`Cannot load a function: its fields "name" and "source" must be strings`);
  }
  const url = `task:${encodeURIComponent(name)}/${hash.slice(0, 16)}`;
  const local = localCode.getStore();
  if (local === undefined && IMPORT.test(source)) setHooks();
  if (IMPORT.test(source) || USES_OWN_PROPERTY.test(source)) callingProgram().hasLoadedState = true;
  const names = TASK_NAME.test(source) ? TASK_NAMES : {};
  const made = checks !== undefined && isStopPoints(stops, source.length)
    ? evaluate(name, source, stops, checks, url, names)
    : evaluate(name, source, [], CHECKS, url, names, local?.relocate(source, hash));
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
  return withZoneOf(steps[0], fn);
}

function loadCached(fields: Fields, checks: CheckSnippets | undefined): TaskFunction {
  const { folder, bodies, rows, skipped } = fields;
  const hasBodies = Array.isArray(bodies) && bodies.every((body) => body instanceof Uint8Array);
  if (typeof folder !== "string" || typeof skipped !== "string" || !hasBodies || !Array.isArray(rows)) {
    throw new FunctionLoadError("Cannot load a cached function: its fields are damaged");
  }
  const body: CachedBody = { folder, bodies, rows, skipped };
  const functions = bodies.map((one) => loadFunction(one, checks));
  let tasks: CachedTasks | undefined;
  const fn: TaskFunction = async (...args) => {
    const [callNow, checkStop] = [callLater(), findStopCheck()];
    const call = (index: number, own: unknown[]) => {
      const inner = functions[index] as TaskFunction;
      return callNow(() => inner(...own));
    };
    tasks ??= new (await importCache()).CachedTasks(body);
    return await tasks.run(args, { call, checkStop });
  };
  inputUses.set(fn, { ...useOfChain(functions.map(inputUseOfFunction)), sharing: "none" });
  const [first] = functions; // all functions of a program have the same classes and zone
  return withZoneOf(first, withClasses(fn, first && classesOf(first)));
}

function decodeBody(body: Uint8Array): Fields {
  let fields: unknown;
  try {
    fields = decodeMsgpack(body);
  } catch (cause) {
    throw new FunctionLoadError("Cannot load a function: its body is not valid MessagePack", { cause });
  }
  if (isRecord(fields)) return fields;
  throw new FunctionLoadError("Cannot load a function: its body is not a map");
}

let callLater = (): (fn: () => unknown) => unknown => (fn) => fn();

/**
 * Lets a task's time-out apply to a function whose module must be imported first. `later` is called before
 * the import starts. It returns a wrapper, through which the imported function is then called.
 */
export function callImportedBy(later: typeof callLater): void {
  callLater = later;
}

/**
 * Returns a function that calls `prepare` on each program's first call, and then the function that it
 * returns. Later calls are direct. A class is called with `new`, so that actors can be created from classes.
 */
function preparedLater(prepare: () => Promise<Imported>, body: Fields): TaskFunction {
  const ready = new WeakMap<Program, TaskFunction>();
  const callFirst = async (args: readonly unknown[]) => {
    const callNow = callLater();
    expectVariables(body["env"]);
    const { fn: found, check } = await prepare();
    const fn: TaskFunction = isClass(found) ? (...args) => new found(...args) : found;
    // Check the imported modules again when the function has finished, as only then are its dynamic imports
    // known.
    const checked: TaskFunction = check === undefined ? fn : (...args) => {
      const result = fn(...args);
      return result instanceof Promise ? result.finally(check) : result;
    };
    ready.set(callingProgram(), checked);
    return await callNow(() => checked(...args));
  };
  const call: TaskFunction = (...args) => {
    const fn = ready.get(callingProgram());
    return fn === undefined ? callFirst(args) : fn(...args);
  };
  const use = inputUseOf(body);
  // Imports are not analysed.
  inputUses.set(call, body["kind"] === "closure" ? use : { ...use, sharing: "none" });
  return call;
}

/** Maximum number of entries in each map of {@linkcode Loaded}. */
const CLASSES_MAX = 1000;

/** What the functions of one program share, by the hash of its body. */
interface Loaded {
  /** The classes that were sent as source, so that `instanceof` works. */
  readonly classesByHash: Map<string, TaskFunction>;
  readonly groups: Map<string, Pick<Part, "check"> & { readonly group: Group }>;
}

const loadedBy = new WeakMap<Program, Loaded>();

function loadedByCaller(): Loaded {
  return loadedBy.getOrInsertComputed(
    callingProgram(),
    () => ({ classesByHash: new Map(), groups: new Map() }),
  );
}

/** Loads a function or class, with everything that it needs to import first. */
async function loadPart(body: Uint8Array, checks: CheckSnippets | undefined): Promise<Part> {
  const fields = decodeBody(body);
  if (fields["kind"] === "module") return memberOf(await importerOf(fields)(), fields);
  if (COLLECTIONS.has(fields["kind"])) return await importCollectionFunction(fields);
  if (fields["kind"] === "closure") return await loadClosure(fields, (part) => loadPart(part, checks));
  if (fields["kind"] === "own") return memberOf(await importOwnExport(fields), fields);
  if (fields["kind"] === "member") return await loadMember(fields, checks);
  const hash = hashOf(body);
  const { fields: resolved, check } = await withSpecifiers(fields);
  const { classesByHash } = loadedByCaller();
  const known = classesByHash.get(hash);
  if (known !== undefined) return { fn: known, check };
  const fn = loadSource(resolved, checks, hash);
  const { returns, watched } = fields;
  const name = String(fields["name"]);
  if (returns === "scope" || returns === "bare class") {
    const names = Array.isArray(watched) ? watched.map(String) : [];
    return { fn, check, scope: { name, isClass: returns !== "scope", watched: names } };
  }
  if (returns !== "class") return { fn: named(fn, name), check };
  if (classesByHash.size >= CLASSES_MAX) classesByHash.clear();
  const made = named(fn() as TaskFunction, name);
  classesByHash.set(hash, made);
  return { fn: made, check };
}

/** Applies the fields `members` and `promisify` to an imported value. */
function memberOf(part: Imported, { members, promisify }: Fields): Imported {
  const value = (Array.isArray(members) ? members : []).reduce((at, name) => at[name], part.fn);
  return { ...part, fn: promisify === true ? util.promisify(value) : value };
}

async function loadMember(
  { bodies, index = 0, object }: Fields,
  checks: CheckSnippets | undefined,
): Promise<Part> {
  const [body] = Array.isArray(bodies) ? bodies : [];
  if (!(body instanceof Uint8Array)) {
    throw new FunctionLoadError(`Cannot load a class: its field "bodies" is damaged`);
  }
  const hash = hashOf(body);
  const { groups } = loadedByCaller();
  let loaded = groups.get(hash);
  if (loaded === undefined) {
    const { closure, check } = await loadClosure(decodeBody(body), (part) => loadPart(part, checks));
    if (groups.size >= CLASSES_MAX) groups.clear();
    // Another task may have loaded it meanwhile.
    groups.set(hash, loaded = groups.get(hash) ?? { group: new Group(closure), check });
  }
  return { ...loaded, fn: loaded.group.at(Number(index)), ...typeof object === "number" && { object } };
}

function hashOf(body: Uint8Array): string {
  return createHash("sha256").update(body).digest("hex");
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

/** Maximum number of entries in `factories`. */
const FACTORIES_MAX = 100;
/**
 * Compiled code by its text. Each call of one creates a new function. Closures that differ only in their
 * values have different bodies, but are thus compiled once.
 */
const factories = new Map<string, TaskFunction>();

/**
 * Evaluates the source of a function, with `names` in scope in addition to the globals.
 *
 * @param relocated What a replay evaluates instead.
 */
function evaluate(
  name: string,
  source: string,
  stops: StopPoints,
  checks: CheckSnippets,
  url: string,
  names: Readonly<Record<string, unknown>>,
  relocated?: RelocatedSource,
): unknown {
  // Strict mode, like the module that the function came from. The prefix adds no line, to keep line numbers.
  const prefix = `"use strict";((${Object.keys(names).join()})=>(`;
  const code = relocated?.source ?? withChecks(source, stops, checks);
  const text = `${prefix}${code}\n))\n${relocated?.comments ?? `//# sourceURL=${url}`}`;
  noteInsertions(url, prefix, source, stops, checks);
  try {
    if (factories.size >= FACTORIES_MAX) factories.clear();
    // Indirect eval sees only globals.
    const factory = factories.getOrInsertComputed(text, () => (0, eval)(text) as TaskFunction);
    return factory(...Object.values(names));
  } catch (cause) {
    const reason = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    throw new FunctionLoadError(`Cannot load function "${name}": ${reason}`, { cause });
  }
}

/**
 * Replaces the bare specifiers in a function's source by what they mean in the client program.
 *
 * Returns the fields of a body of kind `source`, with its `specifiers` applied to `source` and `stops`.
 *
 * @throws {FunctionLoadError} If the body is damaged, or a module can't be prepared.
 */
async function withSpecifiers(
  fields: Fields,
): Promise<{ readonly fields: Fields } & Pick<Imported, "check">> {
  const { specifiers = [], source: given, stops: places } = fields;
  if (!Array.isArray(specifiers) || !specifiers.every(isSpecifier)) {
    throw new FunctionLoadError(`Cannot load a function: its field "specifiers" is damaged`);
  }
  if (typeof given !== "string") return { fields };
  let source = given;
  let stops = isStopPoints(places, source.length) ? places : [];
  const modules: Located[] = [];
  // Replace from the end, so that the earlier offsets stay valid.
  for (const [start, end, target] of specifiers.toReversed()) {
    const module = await prepareImport(target);
    modules.push(module);
    const literal = JSON.stringify(module.specifier);
    source = source.slice(0, start) + literal + source.slice(end);
    stops = stops.map((value, i) =>
      i % 2 === 0 && value >= end ? value + literal.length - (end - start) : value
    );
  }
  return { fields: { ...fields, source, stops }, check: allChecks(modules) };
}

function isSpecifier(entry: unknown): entry is Specifier {
  return Array.isArray(entry) && Number.isInteger(entry[0]) && Number.isInteger(entry[1]) &&
    isRecord(entry[2]);
}
