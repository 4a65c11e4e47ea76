/**
 * Defines the suites of `deno task test`. A test module belongs to a suite by its folder. `.ci/run` runs
 * every suite.
 */

import { root } from "../common/package.ts";
import { program } from "../common/subcommands.ts";

/**
 * The suites that divide the `*_test.ts` modules between them. A module belongs to the suite that lists it,
 * or the innermost folder around it, or else to `unit`. `deno task test` runs `unit`, and must finish in five
 * minutes on two cores.
 */
export const MODULE_SUITES = {
  unit: {
    help: "Tests beside the source, also of both executors, and tests of the public API",
    folders: ["tests/api"],
  },
  integration: {
    help: "Clusters, commands, failures, TLS, simulation, fuzzing, the manual, the tools",
    folders: [
      "tests",
      "tests/api/bag_steps_test.ts",
      "tests/api/large_test.ts",
      "cli/commands",
      "deploy",
      "launcher",
      "worker/actors",
      "bench",
      "tools",
    ],
  },
} as const;

/** Name of a suite of `*_test.ts` modules. */
export type ModuleSuite = keyof typeof MODULE_SUITES;

/** The suites that need a set-up or options of their own, and so have their own program. */
export const PROGRAM_SUITES = {
  browser: program("tools/suites/browser.ts", "The dashboard in Chromium, over mutual TLS"),
  conformance: program("tools/suites/conformance.ts", "Dask's own tests, on this scheduler"),
  interop: program("tools/suites/interop.ts", "Mixed clusters with Python's distributed"),
  jobs: program(
    "tools/suites/jobs.ts",
    "The programs in examples/: embeddings, thumbnails, a sweep and a crawl; real packages",
  ),
  matrix: program("tests/support/matrix/run.ts", "Every kind of certificate with every kind of peer"),
  ruff: program("tools/suites/lint_python.ts", "Lint of all Python files"),
  runtimes: program("tools/suites/runtimes.ts", "Clients on Node and Bun"),
  seeds: program("tools/suites/seeds.ts", "Simulated clusters, with the seeds that `integration` leaves out"),
  slurm: program("tools/suites/slurm.ts", "SlurmCluster on a real Slurm, in namespaces; needs root"),
  table: program(
    "tools/suites/table.ts",
    "Tables, compared with one DuckDB; downloads it, and TPC's generators",
  ),
} as const;

/**
 * The folders of the program suites that run `deno test`. Their test modules are not named `*_test.ts`, so
 * that a plain `deno test`, which lacks their set-up, does not find them.
 */
export const PROGRAM_FOLDERS = {
  browser: "tests/browser",
  interop: "tests/interop",
  jobs: "tests/jobs",
  runtimes: "tests/runtimes",
  slurm: "tests/slurm",
  table: "tests/table",
} as const;

/** Returns the suite of the `*_test.ts` module at `path`. */
export function suiteOf(path: string): ModuleSuite {
  for (let end = path.length; end > 0; end = path.lastIndexOf("/", end - 1)) {
    for (const [suite, { folders }] of Object.entries(MODULE_SUITES)) {
      if (folders.some((folder) => folder === path.slice(0, end))) return suite as ModuleSuite;
    }
  }
  return "unit";
}

/** Whether the file at `path` is a TypeScript module that calls `Deno.test`. */
export function definesTests(path: string): boolean {
  return path.endsWith(".ts") && /^\s*Deno\.test\(/m.test(Deno.readTextFileSync(new URL(path, root)));
}

/** Returns the test modules of a program suite among the paths `files`. */
export function programModules(files: readonly string[], suite: keyof typeof PROGRAM_FOLDERS): string[] {
  return files.filter((path) =>
    path.startsWith(`${PROGRAM_FOLDERS[suite]}/`) && !path.endsWith("_test.ts") && definesTests(path)
  );
}
