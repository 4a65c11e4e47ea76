/** Names of the dashboard's static files. Their contents (`files.ts`) are loaded on the first request. */

/** Names of the files, which are also their paths. */
export const PAGE_FILES = [
  "status",
  "page.css",
  "uplot.css",
  "charts.js",
  "connection.js",
  "connections.js",
  "d3.js",
  "ending.js",
  "flame_graph.js",
  "graph.js",
  "graph_layout.js",
  "job.js",
  "jobs.js",
  "log.js",
  "output.js",
  "overview.js",
  "page.js",
  "profile.js",
  "progress.js",
  "requests.js",
  "route.js",
  "router.js",
  "scheduler_start.js",
  "scroll_places.js",
  "task.js",
  "task_stream.js",
  "tasks.js",
  "tools.js",
  "uplot.js",
  "widgets.js",
  "workers.js",
] as const;

/** One of {@linkcode PAGE_FILES}. */
export type PageFile = typeof PAGE_FILES[number];
