/** Parses the user's modules on any runtime. */

import type { Program } from "acorn";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { parseModule } from "../../../analysis/functions/parse_function.ts";

/** Returns the JavaScript of a module, much as this runtime holds it; undefined if it can't be compiled. */
export function javaScriptOf(url: string, text: string): string | undefined {
  try {
    return /\.[cm]?ts$/.test(new URL(url).pathname) ? runtime.stripTypes(text) : text;
  } catch {
    return undefined;
  }
}

/** Returns the syntax tree of a module's JavaScript; undefined if it has JSX, decorators or an error. */
export function syntaxOf(url: string, text: string): Program | undefined {
  const code = javaScriptOf(url, text);
  return code === undefined ? undefined : parseModule(code);
}
