/** Completes the refusal of a function with the code to write instead. */

import { runtime } from "../../../internal/js_runtime_compat.ts";
import { freeNamesOf, FunctionSourceError, LINE_SHOWN } from "./function_refusals.ts";

/** The function that an error is about. */
export interface RefusedFunction {
  /** The function's own name; empty if it has none. */
  readonly name: string;
  /** The function's source. */
  readonly text: string;
  /** Whether the program's files have that source. Moving it to another file would then not help. */
  readonly isInProgram: boolean;
  /** The names that were already given to `closure`. */
  readonly given?: readonly string[];
  /** Why workers can't rebuild it, if that is known. */
  readonly obstacle?: string | undefined;
}

const IDENTIFIER = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u;
/** The messages of completed errors, without their advice. */
const reasons = new WeakMap<Error, string>();

/** Adds the line of code that solves the problem, if the function depends on its surroundings. */
export function withLinesToWrite(error: FunctionSourceError, fn: RefusedFunction): FunctionSourceError {
  const { variable, line, cause } = error;
  if (variable === undefined && fn.obstacle === undefined) return error;
  const reason = error.message +
    (fn.obstacle === undefined ? "" : `\nWorkers can't rebuild it: ${fn.obstacle}.`);
  const names = freeNamesOf(error) ?? [];
  const advice = [
    ...names.length > 0
      ? [`pass the values as arguments, or send them with the function:\n  ${closureCall(fn, names)}`]
      : [],
    ...fn.isInProgram ? [] : [importAdvice(fn.name)],
  ].map((choice, i) => i === 0 ? choice.charAt(0).toUpperCase() + choice.slice(1) : `Or ${choice}`);
  const completed = new FunctionSourceError(
    [reason, ...advice].join("\n"),
    variable === undefined ? undefined : { name: variable, line, text: "" },
    cause === undefined ? undefined : { cause },
  );
  reasons.set(completed, reason);
  return completed;
}

/** Returns the message of an error, without the advice that {@linkcode withLinesToWrite} has added. */
export function withoutAdvice(error: Error): string {
  return reasons.get(error) ?? error.message;
}

function importAdvice(name: string): string {
  const when = runtime.isRepl ? " after this package (again, if you did so before)" : "";
  return `export it from a file, move what it uses there, and import it${when}:\n` +
    `  import { ${IDENTIFIER.test(name) ? name : "task"} } from "./tasks.ts";`;
}

function closureCall({ name, text, given = [] }: RefusedFunction, names: readonly string[]): string {
  const code = IDENTIFIER.test(name) ? name : text.length <= LINE_SHOWN && !text.includes("\n") ? text : "…";
  return `closure({ ${[...given, ...names].join(", ")} }, ${code})`;
}
