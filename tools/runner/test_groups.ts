/** Selects test modules, and divides them into groups that share a process. */

/**
 * Suffix of modules that need a process of their own, because they measure its heap or sockets, register test
 * hooks, or change something that can't be restored.
 */
const ALONE = "_alone_test.ts";

/** Modules that are in one group, because V8 takes ten seconds to optimize the simulator. */
const SIMULATION = "tests/simulation/";

/** Divides test modules into groups of at most `size`. Long groups come first. */
export function groupsOf(modules: readonly string[], size: number): string[][] {
  const { alone = [], simulation, others = [] } = Object.groupBy(
    modules,
    (path) => path.endsWith(ALONE) ? "alone" : path.startsWith(SIMULATION) ? "simulation" : "others",
  );
  // Neighbours load the same modules, and can share a cluster. `worker/` is the slowest folder, and the last.
  const shared = [...Map.groupBy(others, (_, i) => Math.floor(i / size)).values()].reverse();
  return [...simulation === undefined ? [] : [simulation], ...shared, ...alone.map((path) => [path])];
}

/**
 * Returns the `modules` in or below `folders`. A module's own path selects it too.
 *
 * @throws {Error} If one of the folders has no test, as after a folder was renamed.
 */
export function modulesIn(modules: readonly string[], folders: readonly string[]): string[] {
  const chosen = folders.flatMap((folder) => {
    const inside = modules.filter((path) => `${path}/`.startsWith(folder.replace(/\/?$/, "/")));
    if (inside.length === 0) {
      throw new Error(`"${folder}" has no tests. Name folders from the checkout's root`);
    }
    return inside;
  });
  return [...new Set(chosen)];
}
