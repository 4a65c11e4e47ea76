/** The default name of a program's job. */

import { unescape } from "node:querystring";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { shortened } from "../../internal/shortened.ts";

/** Maximum characters of a script's name. */
const NAME_MAX = 255;

/**
 * Returns the file name of a program's main module, or for a package its specifier; `repl`, `eval` and the
 * like for Deno's programs that have no file. Returns undefined if there is no name.
 */
export function scriptName(mainModule: string = runtime.mainModule): string | undefined {
  const url = URL.parse(mainModule);
  if (url?.protocol === "jsr:" || url?.protocol === "npm:") return shortened(mainModule, NAME_MAX);
  // Never use the text of a `data:` URL, nor the password or query of any other.
  const file = url?.protocol === "data:" ? undefined : url?.pathname.split("/").at(-1);
  if (file === undefined || file === "") return undefined;
  return /^\$deno\$(\w+)\./.exec(file)?.[1] ?? shortened(unescape(file), NAME_MAX);
}
