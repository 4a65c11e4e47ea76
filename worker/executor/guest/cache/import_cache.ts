/**
 * Loads the code of caches on demand, because most threads never need it. `load_function.ts` can't do that
 * itself: its relative imports count as those of tasks (`../modules/source_imports.ts`).
 */

/** Imports `cached_tasks.ts`. */
export const importCache = (): Promise<typeof import("./cached_tasks.ts")> => import("./cached_tasks.ts");
