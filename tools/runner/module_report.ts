/**
 * The lines of a test run that tell which modules ran, and what they cost. The gate's verdict repeats them.
 */

/** Number of modules without a test that are named. A filter leaves most modules without one. */
const MAX_NAMED = 5;

/**
 * Returns the line `N of M test modules ran`, followed by indented lines: modules of which no test ran, and
 * the `slowest` modules that took the most CPU time.
 *
 * @param cpuSeconds Has the modules of which a test has run.
 */
export function moduleReport(
  modules: readonly string[],
  cpuSeconds: ReadonlyMap<string, number>,
  slowest: number,
): string[] {
  const idle = modules.filter((path) => !cpuSeconds.has(path));
  const dearest = [...cpuSeconds].sort(([, a], [, b]) => b - a).slice(0, slowest);
  return [
    `${modules.length - idle.length} of ${modules.length} test modules ran`,
    ...idle.slice(0, MAX_NAMED).map((path) => `  no test ran: ${path}`),
    ...dearest.map(([path, seconds]) => `  ${seconds.toFixed(1).padStart(5)} s of CPU: ${path}`),
  ];
}

/** Finds the lines of {@linkcode moduleReport} in the output of a run. */
export function findModuleReport(output: string): { ran: number; of: number; lines: string[] } | undefined {
  const [text, ran, of] = [...output.matchAll(/^(\d+) of (\d+) test modules ran(?:\n {2}.+)*/gm)].at(-1) ??
    [];
  return text === undefined ? undefined : { ran: Number(ran), of: Number(of), lines: text.split("\n") };
}
