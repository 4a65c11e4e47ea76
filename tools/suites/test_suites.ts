/** Defines the suites of `deno task test`. A test module belongs to a suite by its folder. */

import { root } from "../common/package.ts";
import { program } from "../common/subcommands.ts";
import { setUpBrowser, setUpInterop, setUpRuntimes, setUpSlurm, type SuiteSetUp } from "./set_ups.ts";

/** A suite of test modules. */
export interface ModuleSuite {
  /** One line for `--help`. */
  readonly help: string;
  /**
   * Its folders and files. A module belongs to the suite that lists it, or the innermost folder around it.
   */
  readonly folders: readonly string[];
  /** Number of modules that share a process, which takes a second to load and optimize the package. */
  readonly groupSize: number;
  /** Whether a test fails if it leaks a timer, an operation or a resource. */
  readonly checksLeaks?: boolean;
  /** Installs what its tests need. */
  readonly setUp?: () => Promise<SuiteSetUp>;
}

/**
 * The suites of test modules, in the order in which they start: those with long groups first, so that no core
 * is idle at the end of a run. Only the modules of `unit` and `integration` are named `*_test.ts`. The others
 * need a set-up or large downloads, so a plain `deno test` must not find them.
 */
export const MODULE_SUITES = {
  jobs: {
    help: "The programs in examples/, and real packages in tasks; downloads them, and a model",
    folders: ["tests/jobs"],
    groupSize: 1,
  },
  slurm: {
    help: "SlurmCluster on a real Slurm, in namespaces; needs root",
    folders: ["tests/slurm"],
    groupSize: 1,
    setUp: setUpSlurm,
  },
  browser: {
    help: "The dashboard in Chromium, over mutual TLS",
    folders: ["tests/browser"],
    groupSize: Infinity,
    setUp: setUpBrowser,
  },
  table: {
    help: "Tables, compared with one DuckDB; downloads it, and TPC's generators",
    folders: ["tests/table"],
    groupSize: 7,
  },
  interop: {
    help: "Mixed clusters with Python's distributed",
    folders: ["tests/interop"],
    groupSize: 7,
    setUp: setUpInterop,
  },
  runtimes: {
    help: "Clients on Node and Bun, and the npm package",
    folders: ["tests/runtimes"],
    groupSize: 1,
    setUp: setUpRuntimes,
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
    groupSize: 14,
    checksLeaks: true,
  },
  // Also has all modules outside of the listed folders. It must finish in five minutes on two cores.
  unit: {
    help: "Tests beside the source, also of both executors, and tests of the public API",
    folders: ["tests/api"],
    groupSize: 20,
    checksLeaks: true,
  },
} as const satisfies Readonly<Record<string, ModuleSuite>>;

/** Name of a suite of test modules. */
export type ModuleSuiteName = keyof typeof MODULE_SUITES;

/** The suites that are no modules of `deno test`, and so have their own program and options. */
export const PROGRAM_SUITES = {
  conformance: program("tools/suites/conformance.ts", "Dask's own tests, on this scheduler"),
  matrix: program("tests/support/matrix/run.ts", "Every kind of certificate with every kind of peer"),
  ruff: program("tools/suites/lint_python.ts", "Lint of all Python files"),
  seeds: program("tools/suites/seeds.ts", "Simulated clusters, with the seeds that `integration` leaves out"),
} as const;

/** Returns the suite of the test module at `path`. */
export function suiteOf(path: string): ModuleSuiteName {
  for (let end = path.length; end > 0; end = path.lastIndexOf("/", end - 1)) {
    for (const [suite, { folders }] of Object.entries(MODULE_SUITES)) {
      if (folders.some((folder) => folder === path.slice(0, end))) return suite as ModuleSuiteName;
    }
  }
  return "unit";
}

/** Whether the file at `path` is a test module: it is named as one, or calls `Deno.test` and is no helper. */
export function isTestModule(path: string): boolean {
  if (path.endsWith("_test.ts")) return true;
  if (!/^tests\/(?!support\/).*\.ts$/.test(path)) return false;
  return /^\s*Deno\.test\(/m.test(Deno.readTextFileSync(new URL(path, root)));
}
