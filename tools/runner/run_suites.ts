/** Runs static checks and groups of test modules side by side, and prints their results. */

import { printLine } from "../common/run.ts";
import { type Counts, none, skipLine, sum } from "../common/summary.ts";
import type { SuiteSetUp } from "../suites/set_ups.ts";
import { MODULE_SUITES, type ModuleSuite, suiteOf } from "../suites/test_suites.ts";
import { runGroup } from "./run_group.ts";
import { groupsOf } from "./test_groups.ts";

/** Number of jobs that run at once: one more than there are cores, because some tests mostly wait. */
const LANES = Number(Deno.env.get("DENO_JOBS") ?? navigator.hardwareConcurrency + 1);

/** What a run is to do. */
export interface Selection {
  /** Static checks, by name. */
  readonly checks: readonly (readonly [name: string, run: () => Promise<Counts>])[];
  /** Paths of test modules. */
  readonly modules: readonly string[];
  /** Only tests whose name contains this text run. */
  readonly filter: string;
}

/** The outcome of a run. */
export interface Outcome {
  /** Number of checks and tests by result. */
  readonly counts: Counts;
  /** CPU seconds of each module of which a test has run. */
  readonly cpuSeconds: ReadonlyMap<string, number>;
}

/** A part of a run that occupies one lane. */
interface Job {
  /** The check or suite that it belongs to. */
  readonly name: string;
  readonly run: () => Promise<Counts>;
}

/** Runs the jobs in their order. Prints a line whenever the last job of a name has ended. */
async function runJobs(jobs: readonly Job[]): Promise<Counts> {
  const started = performance.now();
  const ended: { name: string; counts: Counts }[] = [];
  const total = (some: typeof ended): Counts => some.map(({ counts }) => counts).reduce(sum, none);
  const waiting = jobs.values();
  await Promise.all(Array.from({ length: LANES }, async () => {
    for (const { name, run } of waiting) {
      const counts = await run().catch((error): Counts => {
        printLine(`failed: ${name}: ${error instanceof Error ? error.message : error}`);
        return { ...none, failed: 1 };
      });
      ended.push({ name, counts });
      const own = ended.filter((job) => job.name === name);
      const { passed, failed } = total(own);
      const isLast = own.length === jobs.filter((job) => job.name === name).length;
      const seconds = Math.round((performance.now() - started) / 1000);
      if (isLast) printLine(`== ${name}: ${failed === 0 ? "ok" : "FAILED"}, after ${seconds} s`);
      else if (counts.passed > 0) printLine(`${name}: ${passed} tests have passed`);
    }
  }));
  return total(ended);
}

/** Runs the selected checks and tests. A test's output is printed only if it fails: many provoke errors. */
export async function runSuites({ checks, modules, filter }: Selection): Promise<Outcome> {
  await using stack = new AsyncDisposableStack();
  const cpuSeconds = new Map<string, number>();
  const setUps: Job[] = [];
  const groups: Job[] = [];
  for (const [name, suite] of Object.entries<ModuleSuite>(MODULE_SUITES)) {
    const own = modules.filter((path) => suiteOf(path) === name);
    if (own.length === 0) continue;
    const ready = Promise.withResolvers<SuiteSetUp | undefined>();
    const setUp = async (): Promise<Counts> => {
      let made: SuiteSetUp | undefined;
      try {
        made = await suite.setUp?.() ?? {};
        stack.defer(async () => await made?.[Symbol.asyncDispose]?.());
        if (made.missing === undefined) return none;
        printLine(skipLine(`the suite ${name}`, made.missing));
        return { ...none, skipped: 1 };
      } finally {
        ready.resolve(made?.missing === undefined ? made : undefined);
      }
    };
    const test = async (group: readonly string[]): Promise<Counts> => {
      const made = await ready.promise;
      if (made === undefined) return none;
      const result = await runGroup(group, { ...made, checksLeaks: suite.checksLeaks ?? false, filter });
      for (const line of result.lines) printLine(line);
      for (const [module, seconds] of result.cpuSeconds) cpuSeconds.set(module, seconds);
      return result.counts;
    };
    setUps.push({ name, run: setUp });
    groups.push(...groupsOf(own, suite.groupSize).map((group) => ({ name, run: () => test(group) })));
  }
  const counts = await runJobs([...setUps, ...checks.map(([name, run]) => ({ name, run })), ...groups]);
  return { counts, cpuSeconds };
}
