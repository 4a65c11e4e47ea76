/**
 * Completes the refusal of a function with the code to write instead. The first advice should work without
 * another refusal, so it depends on how the function's file declares the names that the function uses. Names
 * are matched without regard to scope, which can affect only the advice.
 */

import { posix } from "node:path";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { outerNamesOf } from "../../analysis/functions/free_variables.ts";
import { callingFile, type Occurrence, occurrencesOf } from "./program/call_sites.ts";
import { freeNamesOf, FunctionSourceError, LINE_SHOWN } from "./function_refusals.ts";
import { localTexts } from "./modules/module_graph.ts";
import { parseModule } from "../../analysis/functions/parse_function.ts";
import { isCode } from "./program/module_outline.ts";
import { idOf, type MaybeNode, nodesIn } from "../../analysis/functions/ast_helpers.ts";

/** The function that an error is about. */
export interface RefusedFunction {
  /** The function's own name; empty if it has none. */
  readonly name: string;
  /** The function's source. */
  readonly text: string;
  /** The names that were already given to `closure`. */
  readonly given?: readonly string[];
  /** Why a module that may export the function can't be used, if there is one. */
  readonly obstacle?: string | undefined;
}

/** The parts of a completed error. */
interface Advice {
  /** The lines that say why the function was refused. */
  readonly reason: readonly string[];
  /** The call of `closure`, if the function is the user's own and that call would be accepted. */
  readonly closure: string | undefined;
  /** The call of `remoteModule`, if the function is an export that the search did not find. */
  readonly remote: string | undefined;
}

/**
 * The code that an outer name stands for: a helper that `closure` can send, or code that it can't (a package,
 * or a helper with outer names of its own).
 */
type NameKind = "helper" | "unsendable";

const IDENTIFIER = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u;
const adviceByError = new WeakMap<Error, Advice>();

/** Adds the lines of code that solve the problem, if the function depends on its surroundings. */
export function withLinesToWrite(error: FunctionSourceError, fn: RefusedFunction): FunctionSourceError {
  if (error.variable === undefined && fn.obstacle === undefined) return error;
  const from = callingFile();
  const [found, second] = from === undefined ? [] : occurrencesOf(fn.text, [from]).take(2);
  const names = freeNamesOf(error) ?? [];
  const kinds = found === undefined ? [] : kindsOf(names, found.code);
  const closure = names.length === 0 || kinds.includes("unsendable") ? undefined : closureCall(fn, names);
  const remote = from && found && second === undefined ? remoteModuleCall(fn, found, from) : undefined;
  const reason = [error.message];
  if (fn.obstacle !== undefined) reason.push(`Its module can't be used automatically: ${fn.obstacle}.`);

  const byModule = remote === undefined ? importAdvice("it", fn.name) : remoteAdvice(remote);
  const byClosure = closure && `pass the values as arguments, or send them with the function:\n  ${closure}`;
  const isClosureFirst = !IDENTIFIER.test(fn.name) && !kinds.includes("helper") && remote === undefined;
  const completed = withAdvice(error, reason, isClosureFirst ? [byClosure, byModule] : [byModule, byClosure]);
  adviceByError.set(completed, { reason, closure: found && closure, remote });
  return completed;
}

/**
 * Returns the error for a closure that has a refused function among its values. That function may be deep
 * inside a package, so the advice is about the function that was given to `closure`.
 *
 * @param task The name of the function that was given to `closure`.
 */
export function asValueOfClosure(error: FunctionSourceError, task: string): FunctionSourceError {
  const { reason = [error.message], closure, remote } = adviceByError.get(error) ?? {};
  return withAdvice(error, [...reason, "It is among the values of a closure."], [
    remote === undefined ? importAdvice("the closure's function", task) : remoteAdvice(remote),
    closure && `give the value a closure of its own:\n  ${closure}`,
  ]);
}

/**
 * Returns the error for a function that uses a refused function or value through its outer variables.
 *
 * @param task The name of the function that was submitted.
 */
export function asCaptured(error: FunctionSourceError, task: string): FunctionSourceError {
  const { reason = [error.message] } = adviceByError.get(error) ?? {};
  const completed = withAdvice(error, reason, [
    task === "lambda" ? importAdvice("the task's function", "") : importAdvice(`"${task}"`, task),
  ]);
  adviceByError.set(completed, { reason, closure: undefined, remote: undefined });
  return completed;
}

/** Returns the message of an error, without the advice that {@linkcode withLinesToWrite} has added. */
export function withoutAdvice(error: Error): string {
  return adviceByError.get(error)?.reason.join("\n") ?? error.message;
}

function withAdvice(
  { variable, line, cause }: FunctionSourceError,
  reason: readonly string[],
  choices: readonly (string | undefined)[],
): FunctionSourceError {
  const advice = choices.filter((choice) => choice !== undefined)
    .map((choice, i) => i === 0 ? choice.charAt(0).toUpperCase() + choice.slice(1) : `Or ${choice}`);
  return new FunctionSourceError(
    [...reason, ...advice].join("\n"),
    variable === undefined ? undefined : { name: variable, line, text: "" },
    cause === undefined ? undefined : { cause },
  );
}

function importAdvice(what: string, name: string): string {
  const file = runtime.isRepl ? "a file" : "a file other than the main one";
  const when = runtime.isRepl ? " after this package (again, if you did so before)" : "";
  return `export ${what} from ${file}, move what it uses there, and import it${when}:\n` +
    `  import { ${IDENTIFIER.test(name) ? name : "task"} } from "./tasks.ts";`;
}

function remoteAdvice(call: string): string {
  return `name the module that exports it:\n  ${call}`;
}

function closureCall({ name, text, given = [] }: RefusedFunction, names: readonly string[]): string {
  const code = IDENTIFIER.test(name) ? name : text.length <= LINE_SHOWN && !text.includes("\n") ? text : "…";
  return `closure({ ${[...given, ...names].join(", ")} }, ${code})`;
}

/** Returns the call of `remoteModule`, if a module that workers may run exports the function. */
function remoteModuleCall(fn: RefusedFunction, { file, code }: Occurrence, from: string): string | undefined {
  const name = IDENTIFIER.test(fn.name) ? exportedName(fn.name, code) : fn.obstacle && "task";
  if (name === undefined) return undefined;
  const files = localTexts([file], (specifier) => `unknown:${specifier}`);
  if (files.some(([url]) => url === runtime.mainModule || url === from)) return undefined;
  const relative = posix.relative(new URL(".", from).pathname, new URL(file).pathname);
  const path = JSON.stringify(relative.startsWith("../") ? relative : `./${relative}`);
  return `remoteModule<typeof import(${path})>(import.meta.resolve(${path}), { upload: true }).${name}`;
}

/**
 * Returns the name under which `code` exports a variable. It uses patterns and not the parser, because on
 * Node and Bun the code may be TypeScript.
 */
function exportedName(variable: string, code: string): string | undefined {
  if (variable === "default") return variable;
  const name = String.raw`(?<![\w$])${variable.replaceAll("$", "\\$")}(?![\w$])`;
  const keyword = String.raw`(?:async\s+)?(?:function|class|const|let|var)\s+`;
  const match = new RegExp(
    String.raw`\bexport\s*(?:(default)\s+(?:${keyword})?|${keyword}|\{[^}]*?)${name}(?:\s+as\s+([\w$]+))?`,
  ).exec(code);
  return match === null ? undefined : match[1] ?? match[2] ?? variable;
}

/** Returns the kinds of the declarations that `code` has for these names. Data is omitted. */
function kindsOf(names: readonly string[], code: string): NameKind[] {
  const program = parseModule(code);
  if (program === undefined) return []; // JSX, or TypeScript on a runtime that has no compiler
  const isUsed = (id: MaybeNode) => id?.type === "Identifier" && names.includes(id.name);
  return nodesIn(program).flatMap((node): NameKind[] => {
    if (node.type === "ImportDeclaration") {
      if (!node.specifiers.some(({ local }) => isUsed(local))) return [];
      return [String(node.source.value).startsWith(".") ? "helper" : "unsendable"];
    }
    const value = node.type === "VariableDeclarator" ? node.init : node;
    if (!isUsed(idOf(node)) || !isCode(value)) return [];
    const own = value.id?.name;
    const isSelfContained = outerNamesOf(value).keys().every((name) => name === own || name in globalThis);
    return [isSelfContained ? "helper" : "unsendable"];
  });
}
