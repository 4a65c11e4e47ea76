/**
 * Creates mutants of source files with Stryker's instrumenter. Each mutated place of a file gets a switch
 * that chooses between the original and its mutants, so that one process can run all of them.
 */

import { Instrumenter } from "@stryker-mutator/instrumenter";

/** A change to one place of one file. */
export interface Mutant {
  /** Id by which the mutant is activated. */
  readonly id: string;
  /** Path of the file from the root, with slashes. */
  readonly path: string;
  /** Line, from 1. */
  readonly line: number;
  /** Column, from 1. */
  readonly column: number;
  /** Name of the Stryker mutator that made the change. */
  readonly kind: string;
  /** Original code. */
  readonly original: string;
  /** Mutated code. */
  readonly replacement: string;
}

/** A file with a switch for each mutant. */
export interface Instrumented {
  /** Path of the file from the root, with slashes. */
  readonly path: string;
  /** Source code of the file. */
  readonly text: string;
}

/** A source file. */
export type Source = Instrumented;

const silent = (): void => {};
const isOff = (): boolean => false;
const logger = {
  isTraceEnabled: isOff,
  isDebugEnabled: isOff,
  isInfoEnabled: isOff,
  isWarnEnabled: isOff,
  isErrorEnabled: isOff,
  isFatalEnabled: isOff,
  trace: silent,
  debug: silent,
  info: silent,
  warn: silent,
  error: silent,
  fatal: silent,
};

/**
 * First line of each instrumented file. It binds Stryker's hooks to the functions of
 * {@linkcode "./switches.ts"}. Threads and processes that a test starts have no switches, and so run the
 * original code.
 */
const HEADER = "const { isActive: stryMutAct_9fa48, cover: stryCov_9fa48 } = " +
  "globalThis.mutationSwitches ?? { isActive: () => false, cover() {} };\n";

/** Creates all mutants of the source files, except those that tests cannot or need not detect. */
export async function instrument(
  sources: readonly Source[],
): Promise<{ files: Instrumented[]; mutants: Mutant[] }> {
  const result = await new Instrumenter(logger).instrument(
    sources.map(({ path, text }) => ({ name: path, content: text, mutate: true })),
    { plugins: null, excludedMutations: [], noHeader: true, ignorers: [{ shouldIgnore: whyIgnored }] },
  );
  const texts = new Map(sources.map(({ path, text }) => [path, text.split("\n")]));
  const mutants = result.mutants.filter(({ status }) => status !== "Ignored").map((mutant): Mutant => ({
    id: mutant.id,
    path: mutant.fileName,
    line: mutant.location.start.line + 1,
    column: mutant.location.start.column + 1,
    kind: mutant.mutatorName,
    original: between(texts.get(mutant.fileName) ?? [], mutant.location),
    replacement: mutant.replacement ?? "",
  }));
  return {
    files: result.files.map(({ name, content }) => ({ path: name, text: `${HEADER}${content}` })),
    mutants,
  };
}

interface Position {
  readonly line: number;
  readonly column: number;
}

function between(lines: readonly string[], { start, end }: { start: Position; end: Position }): string {
  const taken = lines.slice(start.line, end.line + 1);
  const last = taken.length - 1;
  return taken.map((line, i) => line.slice(i === 0 ? start.column : 0, i === last ? end.column : undefined))
    .join("\n");
}

/** The fields of Babel's syntax nodes that this module reads. */
interface Node {
  readonly type: string;
  readonly name?: string;
  readonly id?: Node | null;
  readonly key?: Node;
  readonly callee?: Node;
  readonly property?: Node;
  readonly expression?: Node;
  readonly argument?: Node | null;
  readonly consequent?: readonly Node[];
}

/** Functions that check invariants. Removing a call does not change the behaviour of correct code. */
const CHECKS: ReadonlySet<string> = new Set(["assert", "assertTask", "unreachable"]);

/**
 * Returns the reason to skip the mutants inside a syntax node, or undefined to keep them. Error messages are
 * skipped because tests check only their important words.
 */
function whyIgnored(path: object): string | undefined {
  const { node } = path as { node: Node };
  if (node.type === "NewExpression" && calledName(node).endsWith("Error")) return "text of an error";
  if (isCheck(node) || isValidation(node)) return "check of what must hold anyway";
  return undefined;
}

/** Returns the name of the called function, method or class. */
function calledName({ callee }: Node): string {
  return callee?.name ?? callee?.property?.name ?? "";
}

/** Whether a node is a call of one of `CHECKS`, alone or as in `default: return unreachable(…)`. */
function isCheck(node: Node): boolean {
  switch (node.type) {
    case "CallExpression":
      return CHECKS.has(calledName(node));
    case "ExpressionStatement":
      return node.expression !== undefined && isCheck(node.expression);
    case "ReturnStatement":
      return node.argument !== undefined && node.argument !== null && isCheck(node.argument);
    case "SwitchCase":
      return node.consequent?.length === 1 && node.consequent.every(isCheck);
    default:
      return false;
  }
}

/** Whether a node is a function or method named `validate…`, which only checks invariants. */
function isValidation({ type, id, key }: Node): boolean {
  const isFunction = ["FunctionDeclaration", "ClassMethod", "ClassPrivateMethod"].includes(type);
  const name = id?.name ?? key?.name ?? key?.id?.name ?? "";
  return isFunction && name.startsWith("validate");
}
