/**
 * Runs a program on many test clusters with different faults, and shrinks a failure to a minimal set of
 * faults.
 */

import { DistributedError, keepErrorClasses } from "../internal/errors.ts";
import { FUNCTION, whole } from "../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../runtime/options/options.ts";
import { type Fault, FAULT_WORDS } from "./faults.ts";
import { TEST_CLUSTER_OPTIONS, TestCluster, type TestClusterOptions } from "./test_cluster.ts";

/** Options of {@linkcode simulate}. */
export interface SimulateOptions extends TestClusterOptions {
  /** Number of runs, with the seeds from `seed` on. @default {100} */
  runs?: number;
}

const SIMULATE_OPTIONS: Validators<SimulateOptions> = { ...TEST_CLUSTER_OPTIONS, runs: whole(1, 1_000_000) };

/** Maximum number of runs spent on shrinking the list of faults. */
const SHRINKING_MAX = 60;

/**
 * A program failed on a test cluster. The message lists the faults that suffice to trigger the failure, and
 * the call that reproduces it. `cause` is the error that the program threw.
 *
 * ```ts
 * import { simulate, SimulationError } from "jsr:@dask/distributed/testing";
 *
 * const careless = async () => {
 *   await new Promise((resolve) => setTimeout(resolve, 1000));
 *   throw new Error("I always fail");
 * };
 * const error = await simulate(careless).catch((reason: unknown) => reason);
 * if (error instanceof SimulationError) console.log(error.seed, error.faults.length); // 1 0
 * ```
 */
export class SimulationError extends DistributedError {
  /** Seed of the run. */
  readonly seed: number;
  /**
   * Faults that make the program fail. The list has been shrunk by removing faults that the failure does not
   * need.
   */
  readonly faults: readonly Fault[];

  /** Creates the error, which {@linkcode simulate} throws. */
  constructor(seed: number, faults: readonly Fault[], options: SimulateOptions, cause: unknown) {
    const what = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    const { config: _, silenceLogs: __, ...shown } = options;
    const again = sourceOf({ ...shown, seed, runs: 1, faults });
    const text = `The program fails with seed ${seed}: ${what}\n${
      describe(faults)
    }\nAgain: simulate(program, ${again})`;
    super("SIMULATION", text, { cause });
    this.seed = seed;
    this.faults = faults;
  }
}

keepErrorClasses([SimulationError, "SIMULATION"]);

/**
 * Calls `program` with one test cluster after another. Each has a different seed, and so different faults at
 * different times: workers are killed and restarted, frozen, partitioned, or slowed. Inside the program, time
 * is virtual, as in {@linkcode TestCluster.run}.
 *
 * If the program throws, the run is repeated with fewer faults, and the error lists the faults that are
 * enough to cause the failure.
 *
 * ```ts
 * import { simulate } from "jsr:@dask/distributed/testing";
 *
 * let runs = 0;
 * await simulate(async ({ client }) => {
 *   const squares = client.map((x: number) => x * x, [1, 2, 3, 4, 5]);
 *   const total = await client.submit((xs: number[]) => xs.reduce((a, b) => a + b), squares).result();
 *   if (total !== 55) throw new Error(`The total is ${total}`);
 *   runs++;
 * }, { runs: 20 });
 * console.log(runs); // 20
 * ```
 *
 * @throws {SimulationError} If the program throws.
 */
export async function simulate(
  program: (cluster: TestCluster) => unknown,
  options: SimulateOptions = {},
): Promise<void> {
  checkArgument("simulate", "program", program, FUNCTION);
  checkOptions("simulate", options, SIMULATE_OPTIONS);
  const { runs = 100, seed: first = 1, faults = {}, ...others } = options;
  for (let seed = first; seed < first + runs; seed++) {
    const failure = await runOnce(program, { ...others, seed, faults });
    if (failure === undefined) continue;
    const { faults: enough, error } = await withFewest(program, { ...others, seed }, failure);
    throw new SimulationError(seed, enough, options, error);
  }
}

interface Failure {
  readonly faults: readonly Fault[];
  readonly error: unknown;
}

async function runOnce(
  program: (cluster: TestCluster) => unknown,
  options: TestClusterOptions,
): Promise<Failure | undefined> {
  const cluster = await TestCluster.start(options);
  try {
    await cluster.run(() => program(cluster));
    await cluster.close(); // rejects for a failure that the program never read
    return undefined;
  } catch (error) {
    return { faults: [...cluster.faults], error };
  } finally {
    await cluster.close({ cancel: true });
  }
}

/** Shrinks a failure: removes faults one at a time, last first, as long as the program still fails. */
async function withFewest(
  program: (cluster: TestCluster) => unknown,
  options: TestClusterOptions,
  failure: Failure,
): Promise<Failure> {
  let least = await runOnce(program, { ...options, faults: [] }) ?? failure;
  for (let i = least.faults.length - 1, runs = 0; i >= 0 && runs < SHRINKING_MAX; i--, runs++) {
    const failed = await runOnce(program, { ...options, faults: least.faults.toSpliced(i, 1) });
    if (failed === undefined) continue;
    least = failed;
    i = Math.min(i, least.faults.length);
  }
  return least;
}

function describe(faults: readonly Fault[]): string {
  if (faults.length === 0) return "No fault is needed for the failure";
  const happened = faults.map(({ kind, worker, at }) =>
    `worker "${worker}" ${FAULT_WORDS[kind]} at ${at} ms`
  );
  return `These faults suffice: ${happened.join(", ")}`;
}

/** Formats a value as JavaScript source. */
function sourceOf(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(sourceOf).join(", ")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value) ?? "undefined";
  return `{ ${Object.entries(value).map(([name, one]) => `${name}: ${sourceOf(one)}`).join(", ")} }`;
}
