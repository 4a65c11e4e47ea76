/**
 * Gives each program that imports a module what the module has changed while it was evaluated: environment
 * variables and replaced globals. A thread evaluates the modules of a package only once, for all its
 * programs. So the changes are recorded for the module, and repeated for each program whose imports reach it.
 *
 * A variable that the module found unset keeps the value that a program has given it. A global that it
 * changes with `defineProperty` or `delete` instead of an assignment goes only to the programs that use
 * functions of the same module as the first.
 */

import { pathToFileURL } from "node:url";
import { callingProgram, type Program, programs } from "./program.ts";

/** Makes one change for a program. */
export type Effect = (program: Program) => void;

/** Notices replaced globals as they are assigned; see `ReplacedGlobals`. */
export interface ImportWatcher {
  /** Whether a task that has imported a new module may still be in progress. */
  readonly isWatching: boolean;
  /** Called before a program imports a module that is new to it. `isNested` says that a module does. */
  watch(isNested: boolean): void;
  /** Called when `module` has been evaluated. */
  settle(module: string): void;
}

const { captureStackTrace } = Error; // tasks may replace it
const FOLDER = new URL(".", import.meta.url).href;
/** Number of stack frames in which to look for the body of a module. */
const FRAMES_MAX = 100;

/** What each module imports, in order, and what it has changed; by URL. */
const imports = new Map<string, Set<string>>();
const effects = new Map<string, Effect[]>();
/** The modules for which {@linkcode noteEvaluated} was called. */
const settled = new Set<string>();
let watcher: ImportWatcher | undefined;

/** Sets the watcher. Called once. */
export function watchImportsBy(given: ImportWatcher): void {
  watcher = given;
}

/** Records that the module `parent` imports `url`. */
export function noteDependency(parent: string, url: string): void {
  const known = imports.get(parent) ?? new Set();
  if (url.startsWith("node:") || known.has(url)) return;
  imports.set(parent, known.add(url));
  for (const program of programs.values()) if (program.modules.has(parent)) include(program, url);
}

/** Whether a module in the folder at this URL has imported or required something. */
export function hasImportsBelow(folder: string): boolean {
  return imports.keys().some((url) => url.startsWith(folder));
}

/** Records that the calling code is about to import `url`. `isNested` says that the code is a module's. */
export function noteUse(url: string, isNested: boolean): void {
  const program = callingProgram();
  if (url.startsWith("node:") || program.modules.has(url)) return;
  watcher?.watch(isNested);
  include(program, url);
}

/** Records that the import of `url` has ended. It gets the changes that no stack has shown. */
export function noteEvaluated(url: string): void {
  if (!settled.has(url)) watcher?.settle(url);
  settled.add(url);
}

/** Repeats the effects of a module for a program, after those of its dependencies. */
function include(program: Program, url: string): void {
  if (program.modules.has(url)) return;
  program.modules.add(url);
  program.versions.set(withoutQuery(url), url);
  for (const dependency of imports.get(url) ?? []) include(program, dependency);
  for (const effect of effects.get(url) ?? []) effect(program);
}

/**
 * Records a change that the calling program has just made, if a module made it while it was evaluated.
 *
 * @param module Default: the module whose body is on the stack.
 */
export function noteEffect(effect: Effect, module: string | undefined = evaluatingModule()): void {
  if (module === undefined) return;
  effects.set(module, [...effects.get(module) ?? [], effect]);
  const caller = callingProgram();
  for (const program of programs.values()) { // they may be waiting for the same import
    if (program !== caller && program.modules.has(module)) effect(program);
  }
}

/** Returns the URL by which the calling program has imported a file, given by its path or URL. */
export function importedAs(file: string): string {
  const url = withoutQuery(/^[a-z]{2,}:/.test(file) ? file : pathToFileURL(file).href);
  return callingProgram().versions.get(url) ?? url;
}

function withoutQuery(url: string): string {
  return url.replace(/\?.*/s, "");
}

/**
 * Returns the innermost module whose body is on the stack. `_compile` calls that of a CommonJS module. That
 * of an ES module has no name and no caller, also if it awaits the calling code.
 */
function evaluatingModule(): string | undefined {
  if (!watcher?.isWatching) return undefined;
  const frames = callSites().filter((frame) => frame.getFileName()?.startsWith("ext:") === false);
  const body = frames.find((frame, i) => {
    const caller = frames[i + 1];
    if (caller === undefined) return !frame.getFunctionName() && frame.isToplevel();
    return caller.getFileName() === "node:module" && caller.getFunctionName()?.endsWith("_compile");
  });
  const url = body && importedAs(body.getFileName() as string);
  return url !== undefined && callingProgram().modules.has(url) ? url : undefined;
}

/** Whether the code that has called the platform is the program's own, and not that of a package. */
export function isCalledByProgram(): boolean {
  const urls = callSites().map((frame) => frame.getScriptNameOrSourceURL() ?? "");
  const caller = urls.find((url) => url !== "" && !/^(?:ext|node):/.test(url) && !url.startsWith(FOLDER));
  return /^task:|[?&]version=/.test(caller ?? "");
}

function callSites(): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  try {
    Object.assign(Error, {
      prepareStackTrace: (_: Error, frames: unknown) => frames,
      stackTraceLimit: FRAMES_MAX,
    });
    const holder: { stack?: NodeJS.CallSite[] } = {};
    captureStackTrace(holder);
    return holder.stack ?? [];
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}
