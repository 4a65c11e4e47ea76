/**
 * Checks that the source of a function can be evaluated on a worker, and finds what the worker needs to know
 * about it.
 */

import { findOuterAssignment, findSelfAssignment } from "../../../analysis/functions/assignment_targets.ts";
import { findCommandLine } from "../../../analysis/functions/command_line.ts";
import { findDependencies, type NameUse } from "../../../analysis/functions/free_variables.ts";
import { findOwnProperties, type PropertyTest } from "../../../analysis/functions/function_properties.ts";
import { type Change, findChanges } from "../../../analysis/functions/outer_uses.ts";
import { findReads, type Reads } from "../../../analysis/functions/property_reads.ts";
import { type ParsedFunction, parseFunction } from "../../../analysis/functions/parse_function.ts";
import { findSharing } from "../../../analysis/functions/sharing_allow_list.ts";
import { findStrictDifference } from "../../../analysis/functions/strict_mode.ts";
import type { StopPoints } from "../../../protocol/messages/functions/cancellation_points.ts";
import type { Sharing } from "../../../protocol/messages/functions/input_access_mode.ts";
import { findStopPoints } from "../../../protocol/find_stop_points.ts";
import { type BareImport, findBareImports, findUnpinnedImport } from "./dynamic_imports.ts";
import {
  GLOBAL_OBJECTS,
  type GlobalUses,
  TASK_NAMES,
  THREAD_GLOBALS,
} from "../common/executor_global_names.ts";
import {
  COMMAND_LINE,
  placeIn,
  refusal,
  refuse,
  refuseBound,
  refuseNative,
  shown,
} from "../common/function_refusals.ts";
import {
  adviceForCompiled,
  isCompiledImport,
  NAME_KEEPER,
  withoutKeptNames,
  withWrittenImports,
} from "../common/injected_identifiers.ts";
import type { FunctionNode } from "../../../analysis/functions/ast_helpers.ts";

/** Globals that programs don't shadow. */
const CONSTANTS: ReadonlySet<string> = new Set(["undefined", "NaN", "Infinity", "globalThis"]);

/** What a function does with some of its outer variables. */
interface OuterUses {
  readonly changes: readonly Change[];
  readonly reads: ReadonlyMap<string, Reads>;
}

/** What the client must know about a function's source, beyond what it sends. */
export interface SourceAnalysis {
  /** Tests whether the function reads a given property of itself; absent if it reads none. */
  readonly usesProperty?: PropertyTest | undefined;
  /** A description of code in the function that behaves differently in strict mode, if there is any. */
  readonly strictDifference?: string | undefined;
  /** The outer variables that the function uses, and that are not sent. Offsets are in its own source. */
  readonly unknown?: readonly NameUse[] | undefined;
  /** Names that are globals unless an outer variable has them, such as `parseFloat`, or `x` in `typeof x`. */
  readonly ambiguous?: readonly NameUse[] | undefined;
  /** The outer variables that are sent, sorted. */
  readonly captured?: readonly string[] | undefined;
  /** What the function does with the variables that were found in its scopes, if there are any. */
  readonly uses?: OuterUses | undefined;
  /** What the function does with globals; absent if it names none. */
  readonly globals?: GlobalUses | undefined;
  /** Which inputs the function's tasks can share without copying, if its helpers allow that too. */
  readonly sharing?: Sharing | undefined;
}

/** What is sent with a function. */
export interface Surroundings {
  /** Outer variables that were given to `closure`. Default: none. */
  readonly given?: readonly string[];
  /** Outer variables that were found in the function's scopes. Default: none. */
  readonly found?: readonly string[];
  /** Whether other code calls the function, which then may be a generator or have `this`. Default: false. */
  readonly isValue?: boolean;
}

/** The analysis of a function that can be sent. */
export interface Standalone extends SourceAnalysis {
  /** An expression that evaluates to the function in any module that declares the `captured` variables. */
  readonly source: string;
  readonly captured: readonly string[];
  /** The positions in the source where cancellation checks are inserted. */
  readonly stops: StopPoints;
  /** The bare specifiers that the function imports. */
  readonly imports: readonly BareImport[];
  /** Why one of its other imports can change unnoticed, if it can. */
  readonly unpinned: string | undefined;
}

/**
 * Analyses the source of a function.
 *
 * @param wrapper Number of characters at the start of `source` that the user did not write.
 * @throws {FunctionSourceError} If the function is of a kind that can't be sent.
 */
export function standaloneSource(
  name: string,
  source: string,
  around: Surroundings,
  wrapper = 0,
): Standalone {
  const { given = [], found = [], isValue = false } = around;
  if (/\{\s*\[native code\]\s*\}$/.test(source)) throw refuseNative(name);
  if (!source.isWellFormed()) {
    throw refuse(
      name,
      "its source has half of a surrogate pair",
      String.raw`write it as an escape, such as \ud83d`,
    );
  }
  const { node, offset } = parseSendable(name, source);
  if (node.generator && !isValue) {
    throw refuse(
      name,
      "it is a generator, whose values can't be streamed from another process",
      "return an array instead",
    );
  }
  const { bound, free, tested } = findDependencies(node);
  if (free.some((use) => use.name === NAME_KEEPER)) {
    const text = withoutKeptNames(source, node, offset);
    if (text !== source) return standaloneSource(name, text, around, wrapper);
  }
  if (free.some((use) => isCompiledImport(use.name))) {
    const text = withWrittenImports(source, node, offset, free);
    if (text !== source) return standaloneSource(name, text, around, wrapper);
  }
  const placeOf = ({ name, start }: NameUse) => placeIn(source, name, start - offset);
  // Report compiler-injected names before any use of `this`, because the compiler may have injected `this`
  // too.
  for (const use of free) {
    const advice = adviceForCompiled(source.slice(use.start - offset));
    if (advice === undefined) continue;
    throw refusal(
      `Cannot send function "${name}" to a worker: it uses "${use.name}", ${advice}`,
      placeOf(use),
    );
  }
  const hasThis = isValue && node.type !== "ArrowFunctionExpression";
  const use = bound.find(({ name }) => !(hasThis && name === "this"));
  if (use !== undefined) throw refuseBound(name, placeOf(use));
  if (findCommandLine(node) !== undefined) throw refuse(name, COMMAND_LINE.why, COMMAND_LINE.whatToDo);
  const used = new Set([...free, ...tested].map((use) => use.name));
  const captured = [...given.filter((name) => used.has(name) && !TASK_NAMES.has(name)), ...found].sort();
  const isGlobal = ({ name }: NameUse) => THREAD_GLOBALS.has(name) || TASK_NAMES.has(name);
  const inText = <Use extends { readonly start: number }>(use: Use) => ({
    ...use,
    start: use.start - offset - wrapper,
  });
  const unsent = ({ name }: NameUse) => !captured.includes(name) && !CONSTANTS.has(name);
  const unknown = free.filter((use) => !isGlobal(use));
  const ambiguous = [...free.filter(isGlobal), ...tested]
    .filter(({ name }) => !unknown.some((use) => use.name === name));
  const assigned = findSelfAssignment(node);
  if (assigned !== undefined) {
    const place = placeOf({ name: assigned.name, start: assigned.start });
    throw refusal(
      `Cannot send function "${name}" to a worker: it assigns to its own name, ${
        shown(`"${place.name}"`, place)
      }, ` +
        "which is a variable outside of it",
      place,
    );
  }
  if (found.length > 0 && /\.is(?:Frozen|Sealed|Extensible)\b/.test(source)) {
    throw refuse(
      name,
      "it tests whether an object is frozen, and a copy never is",
      "test that in the program",
    );
  }
  const written = findOuterAssignment(node, captured);
  if (written !== undefined) {
    throw refusal(
      `Cannot send function "${name}" to a worker: it assigns to "${written.name}", but each task has its ` +
        "own copy of that variable; return the new value instead",
      placeOf({ name: written.name, start: written.start }),
    );
  }
  const owners = GLOBAL_OBJECTS.filter((name) => used.has(name));
  const reads = found.length > 0 || owners.length > 0 ? findReads(node) : undefined;
  const properties = owners.flatMap((owner) =>
    Array.from(reads?.at(owner).properties ?? [], ([key, { isWritten }]) => [owner, key, isWritten] as const)
  );
  const names = ambiguous.filter(unsent).map(({ name }) => name);
  const [sent, shift] = node.type === "ArrowFunctionExpression" || offset === 1
    ? [source, offset]
    : asExpression(source, node, offset);
  return {
    source: sent,
    captured,
    stops: findStopPoints(node, shift),
    imports: findBareImports(node, shift),
    unpinned: /import|require/i.test(source) ? findUnpinnedImport(node) : undefined,
    sharing: findSharing(node, captured),
    unknown: unknown.filter(unsent).map(inText),
    ambiguous: ambiguous.filter(unsent).map(inText),
    uses: reads === undefined || found.length === 0 ? undefined : {
      changes: findChanges(node, found).map(inText),
      reads: new Map(found.map((name) => [name, reads.at(name)])),
    },
    globals: names.length + properties.length > 0 ? { names, properties } : undefined,
    usesProperty: findOwnProperties(node),
    strictDifference: node.type === "FunctionExpression" ? findStrictDifference(node) : undefined,
  };
}

/**
 * Rewrites a method as a function expression. Returns the new source, and the offset to subtract from
 * positions in the parsed method to get positions in the new source. The expression is anonymous, because a
 * method can't refer to itself by name.
 */
function asExpression(source: string, method: FunctionNode, offset: number): [text: string, shift: number] {
  const begin = `${method.async ? "async " : ""}function${method.generator ? "*" : ""}`;
  return [begin + source.slice(method.start - offset), method.start - begin.length];
}

/**
 * Parses a function's source. Throws a `FunctionSourceError` if it is not a kind of function that can be
 * sent.
 */
function parseSendable(
  name: string,
  source: string,
): { readonly node: FunctionNode; readonly offset: number } {
  let parsed: ParsedFunction | undefined;
  try {
    parsed = parseFunction(source);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    const [, field] = /^Private field '(#[^']+)'/.exec(error.message) ?? [];
    if (field !== undefined) {
      throw refuse(
        name,
        `it uses ${field}, which only its class has`,
        "submit a function that takes the value",
        error,
      );
    }
    const why = `its source can't be parsed as strict JavaScript: ${error.message}`;
    throw refuse(name, why, "rewrite it", error);
  }
  if (parsed === undefined) throw refuse(name, "its source is not a function", "submit a function");
  if (parsed.node.type === "ClassExpression") {
    throw refuse(
      name,
      "it is a class",
      "submit a function that takes plain data, and declare the class inside it",
    );
  }
  if (parsed.kind === "accessor") throw refuse(name, "it is a getter or setter", "submit a function");
  return { node: parsed.node, offset: parsed.offset };
}
