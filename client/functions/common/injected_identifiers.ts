/**
 * Handles identifiers that compilers, bundlers and test tools inject into a function. The author never wrote
 * them, and can neither pass nor declare them.
 */

import type { AnyNode } from "acorn";
import { IS_BUNDLED } from "../../../runtime/modules/package_files.ts";
import type { NameUse } from "../../../analysis/functions/free_variables.ts";
import { TASK_NAMES } from "./executor_global_names.ts";
import {
  childrenOf,
  identifierOf,
  isCall,
  nameOf,
  nodesIn,
} from "../../../analysis/functions/ast_helpers.ts";

/**
 * The variable names that Vitest, esbuild, TypeScript and Babel give this package when they rewrite its
 * `import`.
 */
const COMPILED_PACKAGE =
  /^(?:__vite_ssr_import_\d+__|import_(?:distributed|task)\d*|distributed_\d+|_distributed\d*)$/;
/** Vitest's replacement for `import` in `import(…)`. */
const IMPORT = "__vite_ssr_dynamic_import__";

/** Whether {@linkcode withWrittenImports} may rewrite this identifier. */
export function isCompiledImport(name: string): boolean {
  return name === IMPORT || COMPILED_PACKAGE.test(name);
}

/**
 * Restores `import(…)` and names such as `currentTask` to how the author wrote them. Nothing else moves, so
 * stack positions stay correct.
 *
 * @param offset Where `source` starts in the string that `node` was parsed from.
 * @param free The function's free variables.
 */
export function withWrittenImports(
  source: string,
  node: AnyNode,
  offset: number,
  free: readonly NameUse[],
): string {
  const packages = new Set<unknown>(
    free.map(({ name }) => name).filter((name) => COMPILED_PACKAGE.test(name)),
  );
  const found: (readonly [at: AnyNode, written: string])[] = [];
  const names = new Set<unknown>();
  const visit = (at: AnyNode): void => {
    if (
      at.type === "MemberExpression" && packages.has(identifierOf(at.object)) && TASK_NAMES.has(nameOf(at))
    ) {
      return void found.push([at, nameOf(at)]);
    }
    if (at.type === "CallExpression" && identifierOf(at.callee) === IMPORT) found.push([at.callee, "import"]);
    names.add(identifierOf(at));
    for (const child of childrenOf(at)) visit(child);
  };
  visit(node);
  // Skip names that a local variable of the function could shadow.
  return found.filter(([, written]) => written === "import" || !names.has(written)).reduce(
    (text, [{ start, end }, written]) =>
      text.slice(0, start - offset) + written.padEnd(end - start) + text.slice(end - offset),
    source,
  );
}

/**
 * Returns which tool injected an identifier, and what to do about it; undefined if the author wrote it.
 *
 * @param use The source from the identifier on. The usage distinguishes a coverage counter from a variable
 * such as `cov_matrix`.
 */
export function adviceForCompiled(use: string): string | undefined {
  if (/^cov_[a-z\d]{6,}(?:\(\))?\.[bfs]\[/.test(use)) {
    return "which Istanbul injects to measure coverage; use V8's coverage, or write /* istanbul ignore next */ before " +
      "the function";
  }
  if (use.startsWith("__webpack_require__")) {
    return 'which webpack injects for imports; write import(/* webpackIgnore: true */ "…") in the function';
  }
  return /^__[a-z][A-Za-z]*\(/.test(use)
    ? "which looks like a compiler's helper; compile for a newer target, such as ESNext, and to ES modules"
    : undefined;
}

/** Returns a hint if a minifier may have generated one of `names`; otherwise an empty string. */
export function noteOnMinified(names: readonly string[]): string {
  return IS_BUNDLED && names.some((name) => name.length <= 3)
    ? ". If a minifier made that name, bundle without minifying names: --minify-whitespace --minify-syntax"
    : "";
}

/**
 * esbuild's `keepNames` helper. esbuild, and tools built on it such as tsx, wrap functions in calls of it:
 * `__name(() => 1, "one")`.
 */
export const NAME_KEEPER = "__name";

/**
 * Replaces calls of the helper by their first argument. Nothing else moves, so stack positions stay correct.
 *
 * @param offset Where `source` starts in the string that `node` was parsed from.
 */
export function withoutKeptNames(source: string, node: AnyNode, offset: number): string {
  let text = source;
  const blank = (start: number, end: number): void => {
    text = text.slice(0, start - offset) + text.slice(start - offset, end - offset).replace(/./g, " ") +
      text.slice(end - offset);
  };
  for (const call of nodesIn(node)) {
    if (!isCall(call) || identifierOf(call.callee) !== NAME_KEEPER) continue;
    const { callee, arguments: [kept, name] } = call;
    if (kept === undefined || name?.type !== "Literal") continue;
    blank(callee.start, callee.end);
    // Blank everything between the call's opening parenthesis and the argument, including any extra
    // parentheses.
    blank(source.indexOf("(", callee.end - offset) + offset + 1, kept.start);
    blank(kept.end, call.end - 1);
  }
  return text;
}
