/**
 * Names that compilers, bundlers and tools for tests put into a function. Its author never wrote them, and
 * can neither pass nor declare them.
 *
 * @module
 */

import { IS_BUNDLED } from "../../internal/modules/package_files.ts";
import type { NameUse } from "../../internal/syntax/free_variables.ts";
import { asNode, childrenOf, type SyntaxNode } from "../../internal/syntax/node.ts";
import { TASK_NAMES } from "./thread_globals.ts";

/** What Vitest, esbuild, TypeScript and Babel call this package when they have replaced its `import`. */
const COMPILED_PACKAGE =
  /^(?:__vite_ssr_import_\d+__|import_(?:distributed|task)\d*|distributed_\d+|_distributed\d*)$/;
/** What Vitest writes for `import` in `import(…)`. */
const IMPORT = "__vite_ssr_dynamic_import__";

/** Whether {@linkcode withWrittenImports} may have to do with this name. */
export function isCompiledImport(name: string): boolean {
  return name === IMPORT || COMPILED_PACKAGE.test(name);
}

/**
 * Puts `import(…)` and names such as `currentTask` back as they were written. All else stays at its place, so
 * that positions in stacks are still right.
 *
 * @param offset Where `source` begins in the text that `node` was parsed from.
 * @param free Names that the function does not declare.
 */
export function withWrittenImports(
  source: string,
  node: SyntaxNode,
  offset: number,
  free: readonly NameUse[],
): string {
  const packages = new Set<unknown>(
    free.map(({ name }) => name).filter((name) => COMPILED_PACKAGE.test(name)),
  );
  const found: (readonly [at: SyntaxNode, written: string])[] = [];
  const names = new Set<unknown>();
  const visit = (at: SyntaxNode): void => {
    if (at.type === "MemberExpression" && at["computed"] !== true) {
      const [object, name] = [asNode(at["object"])?.["name"], String(asNode(at["property"])?.["name"])];
      if (packages.has(object) && TASK_NAMES.has(name)) return void found.push([at, name]);
    }
    const callee = at.type === "CallExpression" ? asNode(at["callee"]) : undefined;
    if (callee?.["name"] === IMPORT) found.push([callee, "import"]);
    names.add(at["name"]);
    for (const child of childrenOf(at)) visit(child);
  };
  visit(node);
  // A variable of the function could hide the name.
  return found.filter(([, written]) => written === "import" || !names.has(written)).reduce(
    (text, [{ start, end }, written]) =>
      text.slice(0, start - offset) + written.padEnd(end - start) + text.slice(end - offset),
    source,
  );
}

/**
 * Returns who has put a name into a function, and what to do; undefined if its author did.
 *
 * @param use Source from the name on. How it is used tells a counter from an author's `cov_matrix`.
 */
export function adviceForCompiled(use: string): string | undefined {
  if (/^cov_[a-z\d]{6,}(?:\(\))?\.[bfs]\[/.test(use)) {
    return "by which Istanbul counts coverage; let V8 count it, or write /* istanbul ignore next */ before " +
      "the function";
  }
  if (use.startsWith("__webpack_require__")) {
    return 'by which webpack imports; write import(/* webpackIgnore: true */ "…") in the function';
  }
  return /^__[a-z][A-Za-z]*\(/.test(use)
    ? "which looks like a helper of a compiler; compile for a newer target, such as ESNext, and to ES modules"
    : undefined;
}

/** Returns a sentence for names that a minifier may have made; else it is empty. */
export function noteOnMinified(names: readonly string[]): string {
  return IS_BUNDLED && names.some((name) => name.length <= 3)
    ? ". If a minifier made that name, bundle without minifying names: --minify-whitespace --minify-syntax"
    : "";
}
