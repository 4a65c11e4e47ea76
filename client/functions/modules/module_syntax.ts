/** Parses the user's modules on any runtime. */

import type { Program } from "acorn";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { parseModule } from "../../../analysis/functions/parse_function.ts";

/** Returns the JavaScript of a module, much as this runtime holds it; undefined if it can't be compiled. */
export function javaScriptOf(url: string, text: string): string | undefined {
  try {
    if (!/\.[cm]?ts$/.test(new URL(url).pathname)) return text;
    const code = runtime.stripTypes(text);
    return runtime.name === "Bun" ? withSeparateDeclarations(code) : code;
  } catch {
    return undefined;
  }
}

/**
 * Gives each top-level variable its own statement again. Bun's compiler joins adjacent declarations, and
 * workers rebuild whole statements, so a constant would depend on its neighbours.
 */
function withSeparateDeclarations(code: string): string {
  let [result, copied] = ["", 0];
  for (const statement of parseModule(code)?.body ?? []) {
    const declaration = statement.type === "ExportNamedDeclaration" ? statement.declaration : statement;
    if (declaration?.type !== "VariableDeclaration") continue;
    const keywords = code.slice(statement.start, declaration.declarations[0]?.start);
    const statements = declaration.declarations.map(({ start, end }) =>
      `${keywords}${code.slice(start, end)};`
    );
    result += code.slice(copied, statement.start) + statements.join(" ");
    copied = statement.end;
  }
  return result + code.slice(copied);
}

/** Returns the syntax tree of a module's JavaScript; undefined if it has JSX, decorators or an error. */
export function syntaxOf(url: string, text: string): Program | undefined {
  const code = javaScriptOf(url, text);
  return code === undefined ? undefined : parseModule(code);
}
