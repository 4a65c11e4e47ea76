/**
 * Serves the dashboard's static files. They are embedded in a module (`tools/embed.ts`), so they are
 * available wherever the package is loaded from, and need no permission. The page loads nothing from other
 * origins.
 */

import * as embedded from "./embedded.generated.ts";
import type { PageFile } from "./file_names.ts";

const TYPES: Readonly<Record<string, string>> = { css: "text/css", js: "text/javascript" };

/** Returns the HTTP response for a static file. */
export function pageFile(name: PageFile): Response {
  const type = TYPES[name.split(".")[1] ?? ""] ?? "text/html";
  const constant = (name === "status" ? "page.html" : name).replace(".", "_").toUpperCase();
  return new Response(embedded[constant as keyof typeof embedded], {
    headers: { "content-type": `${type}; charset=utf-8` },
  });
}
