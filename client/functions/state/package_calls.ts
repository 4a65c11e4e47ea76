/**
 * Classifies a call of a package, whose source is not read, by its name and by what happens to its result.
 * Workers repeat a call only if it is known to be a setting: any other could delete a file or insert a row.
 */

import type { AnyNode } from "acorn";
import { identifierOf, isCall, nameOf } from "../../../analysis/functions/ast_helpers.ts";
import type { ModuleOutline, Site } from "../program/module_outline.ts";
import { type Call, calleeOf } from "./builtin_calls.ts";

/**
 * What a call is taken to do:
 *
 * - `read`: computes its result.
 * - `setting`: changes the package or one of its objects, and nothing else.
 * - `effect`: acts on the world, and leaves the package as it is.
 * - `unknown`: may be a setting or an effect.
 */
export type CallKind = "read" | "setting" | "effect" | "unknown";

/**
 * What happens to the result of a call. `kept` is in a variable that nothing reads, and `awaited` is dropped
 * after an `await`.
 */
export type ResultUse = "used" | "kept" | "dropped" | "awaited";

/** Names that are settings in any package. */
const SETTINGS = pattern(`
  use extend config configure defaults locale mixin plugin connect on once addListener addEventListener
  setOptions? setDefault\\w* setLevel setLogLevel setLocale setMaxListeners
  register(?:Helper|Partial|Plugin|Language|Locale)s? addPlugins?`);

/** Packages that only compute, so that any call which changes them is a setting. */
const IN_MEMORY = pattern(`
  ajv(?:-\\w+)? zod yup valibot joi arktype superstruct fast-check immer immutable lodash(?:-es)? ramda
  markdown-it(?:-[\\w-]+)? marked showdown turndown unified remark rehype highlight\\.js prismjs
  (?:isomorphic-)?dompurify handlebars mustache nunjucks liquidjs eta
  dayjs moment(?:-timezone)? luxon date-fns i18next numeral pluralize slugify
  big\\.js bignumber\\.js decimal\\.js mathjs proj4 ml-[\\w-]+
  minisearch lunr flexsearch fuse\\.js @orama/orama compromise graphology(?:-[\\w-]+)? mnemonist
  bloom-filters rbush kdbush flatbush lru-cache quick-lru`);

/** The settings of packages that also have effects. */
const PACKAGE_SETTINGS: readonly (readonly [packages: RegExp, names: RegExp])[] = Object.entries({
  "sharp": "cache concurrency simd block unblock",
  "@tensorflow/[\\w-]+": "setBackend ready enableProdMode setWasmPaths",
  "@sentry/\\w+": "init setTags? setContext setUser",
  "@sendgrid/mail": "setApiKey",
  "axios-retry": "default",
  "undici": "setGlobalDispatcher",
  "pg pg-types": "setTypeParser",
  "mongoose": "model",
  "sequelize": "define",
  "winston": "add addColors",
  "debug": "enable disable",
  "natural": "addDocument train",
  "protobufjs": "load loadSync",
  "canvas @napi-rs/canvas": "registerFont registerFromPath",
  "chart\\.js": "register",
  "web-tree-sitter tree-sitter": "init setLanguage",
  "source-map-support": "install",
}).map(([packages, names]) => [pattern(packages), pattern(names)]);

/** Methods that may change a package's object, whatever happens to their result. */
const CHANGES = /^(?:config(?:ure)?|insert\w*|register\w*|seed|set(?:[A-Z]\w*)?|use)$/;
/** Names that some packages give to settings, and others to effects. */
const AMBIGUOUS =
  /^(?:add|build|config|default$|define|disable|enable|extend|fit|init|install|learn|load|locale|mixin|plugin|register|set|train|update|use)/;
/** Names of effects. */
const EFFECTS =
  /^(?:assert|expect|(?:each|forEach|times|log|trace|debug|info|warn|error|parse|close|end|destroy|quit|disconnect|release|listen|start|stop)$)|Sync$/;
/** Names of requests and file operations. They are effects if they are awaited. */
const REQUESTS =
  /^(?:exec|run|query|write|send|emit|publish|get|post|put|patch|delete|head|request|fetch|ping|upload|download|copy|move|remove|rm|mkdir|ensure|empty|output|toFile)/;
/** Methods that each thread must not repeat: they may change the world, or start a series of numbers. */
export const EXECUTES: RegExp = /^(?:exec|run|query|write|send|emit|publish|seed$)/;

/** Returns a pattern that matches any of some words, which are patterns too. */
function pattern(words: string): RegExp {
  return new RegExp(`^(?:${words.trim().split(/\s+/).join("|")})$`);
}

/** The function that a call calls. */
export interface Callee {
  /** The package as `homeOf` names it, such as `npm:dayjs`, or a module of the platform. */
  readonly home: string;
  /** The name of the function or method. For a default export, that of the variable. */
  readonly name: string;
  readonly isDefaultExport: boolean;
}

/** Classifies a call. */
export function classifyCall(callee: Callee, call: Call): { kind: CallKind; use: ResultUse } {
  const { name } = callee;
  const { use, chained } = followResult(call);
  const as = (kind: CallKind) => ({ kind, use });
  const isSetting = isNamedSetting(callee);
  const change = (isSetting || onlyComputes(callee)) && !EXECUTES.test(name) ? "setting" : "unknown";
  if (use === "used" || use === "kept") {
    if (changesDespiteResult(call)) return as(change);
    return as(use === "kept" || EXECUTES.test(name) ? "effect" : "read");
  }
  if (isSetting || AMBIGUOUS.test(name)) return as(change);
  // What a callback or a task awaits is not part of setting a package up.
  const isRequest = use === "awaited" &&
    (call.runner.kind !== "statement" || [name, ...chained].some((one) => REQUESTS.test(one)));
  return as(isRequest || EFFECTS.test(name) ? "effect" : change);
}

/** Whether a call counts as a change even if the program keeps its result. */
export function changesDespiteResult({ method }: Call): boolean {
  return CHANGES.test(method);
}

function isNamedSetting({ home, name, isDefaultExport }: Callee): boolean {
  return SETTINGS.test(name) ||
    PACKAGE_SETTINGS.some(([packages, names]) =>
      packages.test(withoutRegistry(home)) && names.test(isDefaultExport ? "default" : name)
    );
}

/** An object of the platform counts too: if it can have an effect, then so has its creation. */
function onlyComputes({ home }: Callee): boolean {
  return home.startsWith("node:") || IN_MEMORY.test(withoutRegistry(home));
}

function withoutRegistry(home: string): string {
  return home.replace(/^(?:npm|jsr):/, "");
}

/**
 * Tells what happens to the result of a call. In a chain of calls, it is that of the last one, and `chained`
 * has the names of the later ones.
 */
function followResult({ file, node }: Site): { use: ResultUse; chained: string[] } {
  const chained: string[] = [];
  let dropped: "dropped" | "awaited" = "dropped";
  let inner = node;
  const as = (use: ResultUse) => ({ use, chained });
  for (const outer of file.ancestorsOf(node)) {
    if (outer.type === "ExpressionStatement") return as(dropped);
    if (outer.type === "VariableDeclarator") return as(isUnread(file, outer) ? "kept" : "used");
    if (outer.type === "AwaitExpression") dropped = "awaited";
    else if (outer.type === "UnaryExpression" && outer.operator === "void") return as(dropped);
    else if (outer.type === "ArrowFunctionExpression") {
      const caller = file.parentOf(outer);
      const isOfLoop = caller !== undefined && /\.forEach$/.test(file.textOf(calleeOf({ node: caller })));
      return as(isOfLoop ? dropped : "used");
    } else {
      const head = "object" in outer ? outer.object : "callee" in outer ? outer.callee : undefined;
      const isBranch = (outer.type === "LogicalExpression" && outer.right === inner) ||
        (outer.type === "ConditionalExpression" && outer.test !== inner);
      if (head !== inner && !isBranch && !/^(?:Chain|Sequence)Expression$/.test(outer.type)) break;
      if (isCall(outer)) chained.push(nameOf(outer.callee));
    }
    inner = outer;
  }
  return as("used");
}

/** Whether nothing refers to the variable of a declarator, in its own file or another. */
function isUnread(file: ModuleOutline, declarator: AnyNode & { readonly id: AnyNode }): boolean {
  const isExported = file.ancestorsOf(declarator)[1]?.type === "ExportNamedDeclaration";
  return !isExported && identifierOf(declarator.id) !== undefined &&
    file.bindingOf(declarator.id)?.identifiers.length === 1;
}
