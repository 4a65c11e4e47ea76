/**
 * Classifies a call of a package, whose source is not read, by its name and by what happens to its result.
 * Workers repeat a call only if it is known to be a setting: any other could delete a file or insert a row.
 */

import { isCall, isFunctionNode, nodesIn, stringOf } from "../../../analysis/functions/ast_helpers.ts";
import type { Call } from "./builtin_calls.ts";
import type { Destination } from "./result_uses.ts";

/**
 * What a call is taken to do:
 *
 * - `read`: computes its result.
 * - `setting`: changes the package or one of its objects, and nothing else.
 * - `effect`: acts on the world, and leaves the package as it is.
 * - `unknown`: may be a setting or an effect.
 */
export type CallKind = "read" | "setting" | "effect" | "unknown";

/** Names that are settings in any package. */
const SETTINGS = pattern(`
  use extend config configure defaults locale mixin plugin connect
  setOptions? setDefault\\w* setLevel setLogLevel setLocale setMaxListeners
  register(?:Helper|Partial|Plugin|Language|Locale)s? addPlugins?`);

/** Methods that add a listener. */
const LISTENS = /^(?:on|once|add(?:Event)?Listener)$/;
/** Callees that only report something. */
const REPORTS = /^console\.|\b(?:log|trace|debug|info|warn|error)$/;

/** Packages that only compute, so that any call which changes them is a setting. */
const IN_MEMORY = pattern(`
  ajv(?:-\\w+)? zod yup valibot joi arktype superstruct fast-check immer immutable lodash(?:-es)? ramda
  markdown-it(?:-[\\w-]+)? marked showdown turndown unified remark rehype highlight\\.js prismjs
  cheerio fast-xml-parser jsonata bad-words (?:isomorphic-)?dompurify handlebars mustache nunjucks liquidjs eta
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
  /^(?:exec|run|query|write|send|emit|publish|get|post|put|patch|del|drop|raw|head|request|fetch|ping|upload|download|copy|move|remove|rm|rimraf|append|mkdir|ensure|empty|output|toFile)/;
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
export function classifyCall(
  callee: Callee,
  call: Call,
  { use, chained, isPassedOn }: Destination,
): CallKind {
  const { name } = callee;
  const isSetting = isNamedSetting(callee) || (LISTENS.test(name) && isHarmlessListener(call));
  const change = (isSetting || onlyComputes(callee)) && !EXECUTES.test(name) ? "setting" : "unknown";
  if (use !== "dropped" && use !== "awaited") {
    if (changesDespiteResult(call)) return change;
    return use === "used" && !EXECUTES.test(name) ? "read" : "effect";
  }
  if (isSetting || AMBIGUOUS.test(name)) return change;
  if (isPassedOn && change === "unknown") return EXECUTES.test(name) ? "effect" : "read";
  const isRequest = call.node.type === "TaggedTemplateExpression" ||
    [name, ...chained].some((one) => REQUESTS.test(one));
  // What a callback or a task awaits is not part of setting a package up.
  const isAwaitedEffect = use === "awaited" && (isRequest || call.runner.kind !== "statement");
  return isAwaitedEffect || EFFECTS.test(name) ? "effect" : change;
}

/** Whether each thread may have a listener: it handles errors, or only logs. */
function isHarmlessListener({ file, nodes: [event, listener] = [] }: Call): boolean {
  if (stringOf(event) === "error") return true;
  if (listener === undefined || !isFunctionNode(listener)) return false;
  return nodesIn(listener).every((node) => !isCall(node) || REPORTS.test(file.textOf(node.callee)));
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

/**
 * Whether a package has no effects. An object of the platform counts too: if it can have one, then so has its
 * creation.
 */
export function onlyComputes({ home }: Callee): boolean {
  return home.startsWith("node:") || IN_MEMORY.test(withoutRegistry(home));
}

function withoutRegistry(home: string): string {
  return home.replace(/^(?:npm|jsr):/, "");
}
