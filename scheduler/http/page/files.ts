/**
 * Serves the dashboard's static files. They are embedded in a module (`tools/embed.ts`), so they are
 * available wherever the package is loaded from, and need no permission. The page loads nothing from other
 * origins.
 */

import * as embedded from "./embedded.generated.ts";
import type { PageFile } from "./file_names.ts";

const files: Readonly<Record<PageFile, string>> = {
  "status": embedded.PAGE_HTML,
  "page.css": embedded.PAGE_CSS,
  "page.js": embedded.PAGE_JS,
  "charts.js": embedded.CHARTS_JS,
  "graph.js": embedded.GRAPH_JS,
  "overview.js": embedded.OVERVIEW_JS,
  "tables.js": embedded.TABLES_JS,
  "task_stream.js": embedded.TASK_STREAM_JS,
  "tools.js": embedded.TOOLS_JS,
  "uplot.css": embedded.UPLOT_CSS,
  "uplot.js": embedded.UPLOT_JS,
};

const TYPES: Readonly<Record<string, string>> = { css: "text/css", js: "text/javascript" };

/** Returns the HTTP response for a static file. */
export function pageFile(name: PageFile): Response {
  const type = TYPES[name.split(".")[1] ?? ""] ?? "text/html";
  return new Response(files[name], { headers: { "content-type": `${type}; charset=utf-8` } });
}
