/** Names of the dashboard's static files. Their contents (`files.ts`) are loaded on the first request. */

/** Names of the files, which are also their paths. */
export const PAGE_FILES = [
  "status",
  "page.css",
  "page.js",
  "charts.js",
  "graph.js",
  "overview.js",
  "tables.js",
  "task_stream.js",
  "tools.js",
  "uplot.css",
  "uplot.js",
] as const;

/** One of {@linkcode PAGE_FILES}. */
export type PageFile = typeof PAGE_FILES[number];
