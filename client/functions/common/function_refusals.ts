/** The errors for functions that can't be sent to a worker. */

import { DISTRIBUTED } from "../../../internal/errors.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { currentCall } from "../program/call_sites.ts";
import { noteOnMinified } from "./injected_identifiers.ts";

/** A position in a function's source. */
export interface SourcePlace {
  /** The identifier at this position. */
  readonly name: string;
  /** Line within the function, from 1. */
  readonly line: number;
  /** The source of that line. */
  readonly text: string;
}

/** Maximum number of characters of a source line in an error message. */
export const LINE_SHOWN = 80;

/**
 * A function can't be run on a worker. The message says why, and what to do.
 *
 * ```ts
 * import { Client, FunctionSourceError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * let total = 0;
 * try {
 *   client.submit((x: number) => total += x, 14);
 * } catch (error) {
 *   if (error instanceof FunctionSourceError) console.log(error.variable, error.line); // total 1
 * }
 * ```
 */
export class FunctionSourceError extends TypeError {
  /** A stable code for this kind of error. */
  readonly code = "FUNCTION_SOURCE";
  /** Class name. */
  override readonly name = "FunctionSourceError";
  /** The variable from the enclosing scope that the function uses, if that is the reason. */
  readonly variable: string | undefined;
  /**
   * Line within the function, from 1; 0 if the whole function is refused. For TypeScript this is the line in
   * the compiled JavaScript, so lines that contain only types do not count.
   */
  readonly line: number;

  /** Creates the error. `place` sets `variable` and `line`. */
  constructor(message: string, place?: SourcePlace, options?: ErrorOptions) {
    super(message, options);
    this.variable = place?.name;
    this.line = place?.line ?? 0;
  }
}

Object.defineProperty(FunctionSourceError.prototype, DISTRIBUTED, { value: true });

/** Returns the line of `source` at `offset`. */
export function placeIn(source: string, name: string, offset: number): SourcePlace {
  const line = source.slice(0, offset).split("\n").length;
  return { name, line, text: (source.split("\n")[line - 1] ?? "").trim().slice(0, LINE_SHOWN) };
}

/**
 * Builds a `FunctionSourceError` whose message includes where the function was submitted. Many functions are
 * anonymous, and programs often log only the message, so the function would otherwise be hard to find.
 */
export function refusal(message: string, place?: SourcePlace, options?: ErrorOptions): FunctionSourceError {
  const call = currentCall();
  return new FunctionSourceError(
    call === undefined ? message : `${message}. Submitted at ${call}`,
    place,
    options,
  );
}

/** Returns the error for a function, with the reason and the remedy. */
export function refuse(name: string, why: string, whatToDo: string, cause?: unknown): FunctionSourceError {
  const options = cause === undefined ? undefined : { cause };
  return refusal(
    `Cannot send function "${name}" to a worker: ${why}; ${whatToDo}`,
    undefined,
    options,
  );
}

/** Why a function must not read `Deno.args`, and what to do. */
export const COMMAND_LINE = {
  why: "it reads the command line, and a worker has another one",
  whatToDo: "read that in the program, and pass the values as arguments",
} as const;

/** Returns the error for a function that has no source. */
export function refuseNative(name: string): FunctionSourceError {
  if (name.startsWith("bound ")) {
    return refuse(
      name,
      "it is bound, and a bound function has no source",
      "submit the unbound function, and pass the bound values as arguments",
    );
  }
  return refuse(
    name,
    "it is native and has no source",
    "call it in a function of your own: (x) => Math.sqrt(x)",
  );
}

/** Returns the error for a use of `this`, `super`, `import.meta` or a relative import. */
export function refuseBound(name: string, place: SourcePlace): FunctionSourceError {
  const whatToDo = place.name === "this"
    ? "put what it needs in variables first, as in const { rate } = this, and use those"
    : place.name === "super"
    ? "pass the object's data as an argument"
    : place.name === "import.meta"
    ? "pass the values that you need from import.meta as arguments"
    : "import an absolute URL";
  return refusal(
    `Cannot send function "${name}" to a worker: it uses ${shown(place.name, place)}, ` +
      `which is not available there; ${whatToDo}`,
    place,
  );
}

/** Why the outer variables of a function could not be read. */
type Lack = "permission" | "inspector";

const LACKS: Readonly<Record<Lack, string>> = {
  permission: runtime.name === "Deno"
    ? ". With --allow-sys, outer variables are sent automatically"
    : ". With --allow-inspector, outer variables are sent automatically",
  inspector: `. ${runtime.isRepl ? "The REPL" : runtime.name} can't send outer variables automatically`,
};

/** The outer variables that each error of {@linkcode refuseFree} is about. */
const freeNames = new WeakMap<FunctionSourceError, readonly string[]>();

/** Returns the error for a function that uses outer variables. `refusal_advice.ts` completes it. */
export function refuseFree(name: string, places: readonly SourcePlace[], lack?: Lack): FunctionSourceError {
  const names = places.map((place) => place.name);
  const list = new Intl.ListFormat("en").format(names.map((name) => `"${name}"`));
  const flag = lack === undefined ? "" : LACKS[lack];
  const own =
    `. If that is the function itself, write "function ${name}(…) {…}": only a named function can call itself`;
  const error = refusal(
    `Cannot send function "${name}" to a worker: it uses ${list}, which ${
      names.length === 1 ? "is" : "are"
    } ` +
      `declared outside of it${names.includes(name) ? own : ""}${noteOnMinified(names)}${flag}`,
    places[0],
  );
  freeNames.set(error, names);
  return error;
}

/** Returns the outer variables that an error is about, if {@linkcode refuseFree} made it. */
export function freeNamesOf(error: FunctionSourceError): readonly string[] | undefined {
  return freeNames.get(error);
}

/** Formats an identifier with its source line. The line is omitted if it is the function's first. */
export function shown(name: string, { line, text }: SourcePlace): string {
  return line === 1 ? name : `${name} in "${text}"`;
}
