/**
 * What code outside the analysed files is taken to do: the platform, packages, this package, and the
 * program's other files. The source of a package is not read, so the names of its functions and the form of a
 * call decide whether it changes something.
 */

import type { AnyNode } from "acorn";
import { findCommandLine } from "../../../analysis/functions/command_line.ts";
import { packageName } from "../../../runtime/modules/package_versions.ts";
import { isOwnEntry } from "../../../runtime/modules/package_files.ts";
import { type External, isProgramFile, outlineOf } from "../program/module_outline.ts";
import { Cell, deepContentsOf, keep, note, PRIMITIVE, Runner, type Step, Value } from "./abstract_heap.ts";
import {
  argumentOf,
  argumentsOf,
  type Call,
  calleeOf,
  callGlobal,
  callMethod,
  ITERATES,
  unknownData,
} from "./builtin_calls.ts";
import { classifyCall, EXECUTES, onlyComputes } from "./package_calls.ts";
import { type Callers, followResult, isOperand } from "./result_uses.ts";

/** The URL that stands for the global object. */
export const GLOBAL = "node:globalThis";
/** The URL that stands for this package. */
export const OWN = "jsr:@dask/distributed";

/** Maximum number of properties in the name of an external value. A loop would otherwise add them forever. */
const DEPTH_MAX = 4;

const ENVIRONMENT = /^(?:Deno|Bun|process)\.env\b/;
/** Functions and values of the platform that differ between runs or machines. */
const VARYING =
  /^(?:Math\.random|Date\.now|Temporal\.Now|util\.parseArgs|(?:performance|navigator|os|localStorage)\.\w|crypto\.(?:subtle\.)?(?:random|getRandom|generate)|(?:Deno|Bun|process)\.(?!env\b|errors|build|platform|version|inspect)\w)/;
/** Functions of the platform that have no effect. */
const HARMLESS =
  /^(?:(?!Worker|WebSocket|EventSource|BroadcastChannel|Deno|Bun)[A-Z]|(?:Deno|Bun|process)\.(?:env|inspect)\b|process\.(?:on|once)$|(?:parse|is|encode|decode)[A-Z]|structuredClone|atob|btoa|addEventListener|https?\.Agent|(?:console|path|url|util|buffer|events|assert|querystring|string_decoder|zlib|crypto|module|stream|async_hooks)\b)/;
/** Functions of the platform that return a primitive. */
const SCALAR =
  /^(?:(?:console|Math|Number|String|path)\b|(?:Boolean|BigInt|atob|btoa|JSON\.stringify|Date\.\w+|Deno\.env\.get)$|(?:parse|is|encode|decode)[A-Z])/;
/** Names of packages and their functions that make random values. */
const RANDOM = /uuid|nanoid|ulid|cuid|random|faker|chance|shuffle|\bsample/i;
/** Names of those that read the clock if they get no argument. */
const CLOCK = /dayjs|moment|\b(?:now|local|utc|today|startOfToday)$/;

/** Methods of the platform that fill a typed array among their arguments. */
const FILLS = /\bread(?:Sync)?$|Fill/;
/** Methods that add entries to an array, or remove some. */
export const RESIZES: RegExp = /^(?:push|pop|shift|unshift|splice)$/;
/** Functions of lodash and its like that change their first argument. */
const CHANGES_FIRST =
  /(?:lodash|underscore|es-toolkit).*\b(?:assign|defaults|extend|fill|merge|pull|remove|reverse|set|unset|update)\w*$/;
/** Functions of this package that only prepare something for a later call. */
const PREPARES = /^(?:closure|readOnly|delayed|register\w+|remoteModule|Reschedule)$/;

/** Returns the name under which a module is a whole: for a package, without its version and path. */
export function homeOf(url: string): string {
  return isOwnEntry(url) ? OWN : /^(?:npm|jsr):/.test(url) ? packageName(url) : url;
}

/** Returns a name such as `process.argv` for a part of the platform, however it was imported. */
function platformNameOf({ url, path }: External): string | undefined {
  if (!url.startsWith("node:")) return undefined;
  const names = [...url === GLOBAL ? [] : [url.slice("node:".length)], ...path];
  return names.filter((name) => name !== "default").join(".");
}

/** Notes what a runner learns of the world by getting a value. */
export function noteGetting({ source, runner: maker }: Value, step: Step): void {
  const name = source === undefined || maker !== undefined ? undefined : platformNameOf(source);
  if (name === undefined) return;
  if (ENVIRONMENT.test(name)) step.runner.does("reads environment", step);
  if (VARYING.test(name)) step.runner.does("varying", step);
}

/** The values that come from outside the analysed files. */
export class Externals {
  readonly tasks: Runner = new Runner("tasks");
  /** What tasks get as arguments. */
  readonly input: Value = opaque(new Value("external", this.tasks), { url: OWN, path: ["input"] });
  /** What an unknown importer passes. Its properties get all that it is called with. */
  readonly outside: Value = opaque(new Value("external", this.tasks), { url: OWN, path: ["outside"] });
  /** The calls of a function that a package has made, without arguments and for the result. */
  readonly draws: Map<Value, Step[]> = new Map();
  /** The calls of packages that may be settings or effects. */
  readonly unknownCalls: Map<AnyNode, Call> = new Map();
  /** The calls of packages that tasks make. */
  readonly callsOfTasks: Set<AnyNode> = new Set();
  readonly #callers: Callers;
  readonly #named = new Map<string, Value>();
  readonly #made = new Map<Runner, Map<string, Value>>();
  readonly #homes = new Map<string, Value>();

  constructor(callers: Callers) {
    this.#callers = callers;
  }

  /** Returns the value that gets the writes to a package, or to the global object. */
  home(url: string): Value {
    const name = homeOf(url);
    if (!this.#homes.has(name)) this.#homes.set(name, new Value("external"));
    return this.#homes.get(name) as Value;
  }

  /** Returns an export, or a property of it. */
  named({ url, path: given }: External): Value {
    const isAlias = url === GLOBAL && /^(?:globalThis|self|window|global)$/.test(given[0] ?? "");
    const path = given.slice(isAlias ? 1 : 0, DEPTH_MAX);
    const id = [url, ...path].join(" ");
    let value = this.#named.get(id);
    if (value === undefined) {
      this.#named.set(id, value = new Value("external"));
      value.source = { url, path };
      // Of the platform, only the global object's own properties are followed.
      if (!url.startsWith("node:") || id === GLOBAL) value.home = this.home(url);
      value.property = (key) => this.named({ url, path: [...path, key] });
    }
    return value;
  }

  /** Calls an external function, or the method `call.method` of an object that external code has made. */
  call(callee: Value, call: Call): Cell | Value {
    if (callee.base === this.outside) return Cell.of(callee, callee.field("").add(argumentsOf(call)));
    const { url, path } = callee.base.source as External;
    const isMade = callee.runner !== undefined;
    const name = isMade
      ? call.method
      : path.findLast((one) => one !== "default") ?? call.file.textOf(calleeOf(call));
    const home = homeOf(url);
    const made = this.#madeBy({ url, path: isMade ? path.slice(0, 1) : path }, call);
    // Such a value may be an array. A Bag has the same methods, but its functions run in tasks.
    const mayBeArray = (isMade || url.endsWith(".json")) &&
      (ITERATES.test(name) || RESIZES.test(name) || /^(?:slice|concat|at|values|entries)$/.test(name));
    const isInput = callee.base === this.input;
    if (mayBeArray && (home !== OWN || isInput || name === "forEach")) {
      return Cell.of(made, callMethod(callee, call));
    }
    if (home === OWN) {
      return isInput ? this.#callPackage(callee, name, made, call) : this.#callOwn(name, made, call);
    }
    if (isProgramFile(url) && outlineOf(url) !== undefined) return this.#callOtherFile(url, made, call);
    const platformName = isMade ? undefined : platformNameOf({ url, path });
    if (url.startsWith("node:") && FILLS.test(name)) {
      argumentsOf(call).each((one) => one.isBuiltIn && note(one, call, "write"));
    }
    if (platformName !== undefined) return this.#callPlatform(platformName, made, call);
    const words = `${home.replace(/^file:.*/, "")} ${isMade ? "" : path.join(".")}`;
    const isCreation = call.node.type === "NewExpression" || /seed|custom|\bv[35]$/i.test(words);
    if ((RANDOM.test(words) && !isCreation) || (call.cells.length === 0 && !isMade && CLOCK.test(words))) {
      call.runner.does("varying", call);
    }
    if (CHANGES_FIRST.test(words)) return this.#change(argumentOf(call, 0), call);
    return this.#callPackage(callee, name, made, call);
  }

  /** Returns the result of a call. Only a statement has one for each call, because only its are rebuilt. */
  #madeBy(source: External, { runner, create }: Call): Value {
    if (runner.kind === "statement") return opaque(create("external", homeOf(source.url)), source);
    if (!this.#made.has(runner)) this.#made.set(runner, new Map());
    const [made, id] = [this.#made.get(runner) as Map<string, Value>, [source.url, ...source.path].join(" ")];
    if (!made.has(id)) made.set(id, opaque(new Value("external", runner), source));
    return made.get(id) as Value;
  }

  /** Calls the functions and methods among some values, as code that is not analysed may. */
  callAll(values: Cell, step: Step, argument: Value): void {
    const args = { cells: [], rest: Cell.of(argument) };
    values.each((value) => {
      const results = value.base.call?.(step, args.rest, args);
      if (results === undefined || value.base.field("prototype").values.length === 0) return;
      // The result of a class is an instance, whose methods an actor runs.
      const methods = results.map((one) => one.chain).map((one) =>
        one.type === "object" ? one.base.all : undefined
      );
      methods.each((method) => method.base.call?.(step, results, args));
    });
  }

  #callPlatform(name: string, made: Value, call: Call): Cell | Value {
    const isClock = name === "Date" && (call.cells.length === 0 || call.node.type !== "NewExpression");
    if (isClock) call.runner.does("varying", call);
    if (/^Deno\.env\.(?:set|delete)$|^addEventListener$/.test(name)) call.runner.does("writes globals", call);
    if (!HARMLESS.test(name) && !/^(?:Date|performance|os|crypto)\b/.test(name)) {
      call.runner.does("effect", call);
    }
    const modelled = callGlobal(name, call);
    if (modelled !== undefined) return modelled;
    const given = deepContentsOf(argumentsOf(call), call);
    this.callAll(given, { ...call, runner: call.runner.callbacks }, made);
    if (SCALAR.test(name)) return PRIMITIVE;
    if (/^(?:JSON\.parse|structuredClone)$/.test(name)) return unknownData(call);
    const isBuiltIn =
      /^(?:Date|RegExp|ArrayBuffer|Symbol|URL|URLSearchParams|Headers|TextEncoder|Intl\.\w+)$/;
    if (name === "URL") call.create(name).field("searchParams").add(call.create("URLSearchParams"));
    if (isBuiltIn.test(name)) return call.create(name);
    made.field(" arguments").add(argumentsOf(call));
    return made;
  }

  #callPackage(callee: Value, name: string, made: Value, call: Call): Value {
    const isMade = callee.runner !== undefined;
    const { url, path } = callee.base.source as External;
    const isDefaultExport = !isMade && path.every((one) => one === "default");
    const destination = followResult(call, this.#callers);
    const { use, isReturned } = destination;
    const called = { home: homeOf(url), name, isDefaultExport };
    const kind = classifyCall(called, call, destination);
    if (kind === "read" && !onlyComputes(called) && !isOperand(call)) call.runner.does("calls package", call);
    if (call.runner.kind === "tasks") this.callsOfTasks.add(call.node);
    made.field(" arguments").add(argumentsOf(call));
    this.callAll(deepContentsOf(argumentsOf(call), call), { ...call, runner: call.runner.callbacks }, made);
    if (ITERATES.test(name) || /^(?:times|mapValues)$/.test(name)) {
      this.callAll(argumentsOf(call), call, made);
    }
    if (isMade && name === "" && call.cells.length === 0 && use === "used") {
      this.draws.set(callee.base, [...this.draws.get(callee.base) ?? [], call]);
    }
    const parsesCommandLine = /^parse(?:Async|Sync)?$/.test(name) &&
      (call.cells.length === 0 || findCommandLine(call.node) !== undefined);
    if (parsesCommandLine) call.runner.does("varying", call);
    if (kind === "setting" || kind === "unknown" || parsesCommandLine) {
      note(callee, call, "write", name);
      if (!isMade && !isReturned) {
        argumentOf(call, 0).each((one) => one.type !== "function" && note(one, call, "write"));
      }
    }
    if (kind === "unknown") this.unknownCalls.set(call.node, call);
    if (kind === "effect" || kind === "unknown") {
      call.runner.does(
        kind === "unknown" && use === "used" && !EXECUTES.test(name) ? "may have effect" : "effect",
        call,
      );
    }
    return made;
  }

  #change(target: Cell, call: Call): Cell {
    deepContentsOf(target, call).each((one) => note(one, call, "write"));
    return target;
  }

  #callOwn(name: string, made: Value, call: Call): Cell | Value {
    const given = deepContentsOf(argumentsOf(call), call);
    keep(given, call);
    this.callAll(given, { ...call, runner: this.tasks }, this.input);
    if (name === "closure" || name === "readOnly") return call.cells.at(-1) ?? made;
    if (PREPARES.test(name)) return made;
    call.runner.does("effect", call);
    noteSending(given, call);
    return made;
  }

  #callOtherFile(url: string, made: Value, call: Call): Value {
    const given = deepContentsOf(argumentsOf(call), call);
    given.each((value) => value.base.call === undefined && note(value, call, "escape", "", url));
    this.callAll(given, { ...call, runner: call.runner.callbacks }, made);
    noteSending(given, call);
    return made;
  }
}

function noteSending(given: Cell, call: Call): void {
  given.each((value) => value.type === "function" && call.runner.does("fixes state", call));
}

/** Makes `value` an object of external code, whose properties are not told from it. */
function opaque(value: Value, source: External): Value {
  value.source ??= source;
  value.property ??= () => value;
  return value;
}
