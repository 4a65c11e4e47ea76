/**
 * Groups test modules to share a V8 isolate, and orders the groups. An isolate takes about a second to load
 * and optimize the package, which is longer than most modules run.
 */

/** Modules that need an isolate of their own, because they measure its heap or register test hooks. */
export const ISOLATED: readonly string[] = [
  "bench/allocations_test.ts",
  "protocol/framing/message_test.ts",
  "protocol/values/hostile_values_test.ts",
  "tests/bag/reduce_test.ts", // registers a class, which every later task would load
  "tests/cluster/own_classes_test.ts", // likewise
  "tests/security/join_refusals_test.ts", // uses up the rate limit of the log, whose lines others wait for
  "worker/executor/guest/functions/fused_function_test.ts",
  "worker/executor/threads/thread_executor_test.ts",
];

/**
 * Path patterns, each with the number of modules per group. Slow groups come first, so that no core is idle
 * at the end of the run.
 */
const KINDS: readonly (readonly [paths: RegExp, together: number])[] = [
  [/^tests\/simulation\//, 30], // V8 takes ten seconds to optimize the simulator
  // these start servers, processes or threads
  [/^(?:tests|worker\/executor|deploy|launcher|tools|bench)\//, 14],
  [/^/, 24],
];

/** Divides test modules into groups, and returns the groups in the order in which they should start. */
export function groupsOf(modules: readonly string[]): string[][] {
  const isolated = ISOLATED.filter((path) => modules.includes(path));
  const others = modules.filter((path) => !isolated.includes(path));
  const byKind = Map.groupBy(others, (path) => KINDS.findIndex(([paths]) => paths.test(path)));
  const shared = KINDS.flatMap(([, together], kind) => {
    const paths = byKind.get(kind) ?? [];
    const count = Math.ceil(paths.length / together);
    // Round-robin, because neighbouring modules tend to be equally slow.
    return Array.from({ length: count }, (_, group) => paths.filter((_, i) => i % count === group));
  });
  return [...isolated.map((path) => [path]), ...shared];
}

/**
 * Returns the test modules among the paths `files`; with `folders`, only those in or below these folders.
 * A test module's own path selects it too.
 *
 * @throws {Error} If one of the folders has no test, as after a folder was renamed.
 */
export function testModules(files: readonly string[], folders?: readonly string[]): string[] {
  const modules = files.filter((path) => path.endsWith("_test.ts"));
  if (folders === undefined) return modules;
  const chosen = folders.flatMap((folder) => {
    const inside = modules.filter((path) => `${path}/`.startsWith(folder.replace(/\/?$/, "/")));
    if (inside.length === 0) {
      throw new Error(`"${folder}" has no tests. Name folders from the checkout's root`);
    }
    return inside;
  });
  return [...new Set(chosen)];
}
