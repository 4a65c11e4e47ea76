/**
 * Names of the files of the dashboard's page. The files themselves are loaded when somebody looks.
 *
 * @module
 */

/** Names of the files, which are also their paths. */
export const PAGE_FILES = [
  "status",
  "page.css",
  "page.js",
  "charts.js",
  "graph.js",
  "overview.js",
  "tables.js",
  "tools.js",
  "uplot.css",
  "uplot.js",
] as const;

/** One of {@linkcode PAGE_FILES}. */
export type PageFile = typeof PAGE_FILES[number];
