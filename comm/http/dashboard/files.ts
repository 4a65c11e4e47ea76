/**
 * Files of the dashboard's page. They are imported as text, so that they are there wherever the package is
 * loaded from, and need no permission. The page loads nothing from elsewhere.
 *
 * @module
 */

import uplotStyle from "uplot/style" with { type: "text" };
import uplot from "uplot/script" with { type: "text" };
import page from "./page.html" with { type: "text" };
import style from "./page.css" with { type: "text" };
import charts from "./charts.js" with { type: "text" };
import graph from "./graph.js" with { type: "text" };
import overview from "./overview.js" with { type: "text" };
import script from "./page.js" with { type: "text" };
import tables from "./tables.js" with { type: "text" };
import tools from "./tools.js" with { type: "text" };
import type { PageFile } from "./file_names.ts";

const files: Readonly<Record<PageFile, string>> = {
  "status": page,
  "page.css": style,
  "page.js": script,
  "charts.js": charts,
  "graph.js": graph,
  "overview.js": overview,
  "tables.js": tables,
  "tools.js": tools,
  "uplot.css": uplotStyle,
  "uplot.js": uplot,
};

const TYPES: Readonly<Record<string, string>> = { css: "text/css", js: "text/javascript" };

/** Returns a file as an answer. */
export function pageFile(name: PageFile): Response {
  const type = TYPES[name.split(".")[1] ?? ""] ?? "text/html";
  return new Response(files[name], { headers: { "content-type": `${type}; charset=utf-8` } });
}
