/** The static checks of `deno task test`. */

import { checkPublish } from "../release/publish.ts";
import { publishedFiles, readManifest, root } from "../common/package.ts";
import { printLine, run } from "../common/run.ts";
import { type Counts, none, sum } from "../common/summary.ts";
import { MANUAL_PAGES } from "../docs/manual_pages.ts";

const PASSED: Counts = { ...none, passed: 1 };
const FAILED: Counts = { ...none, failed: 1 };

/** Runs `deno` with `args`, and prints its output only if it fails. */
async function deno(...args: readonly string[]): Promise<Counts> {
  const { code, output } = await run([Deno.execPath(), ...args], { cwd: root, quiet: true });
  if (code !== 0) printLine(output.trimEnd());
  return code === 0 ? PASSED : FAILED;
}

function found(problems: readonly string[]): Counts {
  for (const problem of problems) printLine(problem);
  return problems.length === 0 ? PASSED : FAILED;
}

async function documentation(): Promise<Counts> {
  const { exports } = await readManifest();
  return await deno("doc", "--lint", ...Object.values(exports));
}

/**
 * Type-checks the examples in README.md, the manual and the docstrings of published modules. The tests in
 * `tests/docs/` run them.
 */
async function examples(): Promise<Counts> {
  const pages = MANUAL_PAGES.map((name) => `docs/${name}`);
  const modules = (await publishedFiles(await readManifest())).filter((path) => path.endsWith(".ts"));
  return await deno("check", "--no-lock", "--doc-only", "README.md", ...pages, ...modules);
}

async function publish(): Promise<Counts> {
  const { problems, output, downloadFailure } = await checkPublish();
  if (problems.length > 0) printLine(output.trimEnd());
  else if (downloadFailure !== undefined) {
    printLine(`skipped: publish: ${downloadFailure}`);
    return { ...none, skipped: 1 };
  }
  return found(problems);
}

function dashboardTypes(): Promise<Counts> {
  const folder = "scheduler/http/page";
  return deno("check", "--no-lock", "--config", `${folder}/browser.json`, `${folder}/page.js`);
}

/** Lints the package by its own rules, and the stand-alone programs, which print, by Deno's default rules. */
async function lint(): Promise<Counts> {
  const programs = [
    "--no-config",
    "--rules-exclude=no-unversioned-import",
    "examples",
    "bench/jobs",
    "bench/peers",
  ];
  return sum(await deno("lint"), await deno("lint", ...programs));
}

/** The static checks, by name. The slow ones come first, so that no core is idle at the end. */
export const CHECKS = {
  types: { help: "Types of all modules", run: () => deno("check") },
  examples: { help: "Types of the examples in README.md, the manual and docstrings", run: examples },
  publish: { help: "A dry run of publishing", run: publish },
  arch: { help: "Import layers, purity and line width", run: () => deno("run", "-A", "tools/arch.ts") },
  lint: { help: "deno lint", run: lint },
  format: { help: "deno fmt --check", run: () => deno("fmt", "--check") },
  page: { help: "Types of the dashboard's scripts", run: dashboardTypes },
  docs: { help: "Docstrings of the public API", run: documentation },
} as const;
