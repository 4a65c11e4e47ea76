/**
 * Builds the last stage of a checked query. It runs the stages before that, as far as it needs their sizes.
 */

import { blockStage } from "../graph/blocks.ts";
import {
  byHash,
  byRange,
  divided,
  gathered,
  merged,
  partitionsFor,
  partsFor,
  type Route,
  shuffled,
} from "../graph/exchanges.ts";
import type { CheckedQuery, Node } from "./plans.ts";
import { limited, numbered, skipped } from "../graph/positions.ts";
import { scanOf } from "../graph/scans.ts";
import { concatenated, lengthOf, type Stage, type Stages, withClauses } from "../graph/stages.ts";
import { approximateInAll, comparedRows } from "../tasks/common/comparison.ts";
import type { Derived, Step, Work } from "../tasks/common/contract.ts";
import { applied } from "../tasks/common/sql_text.ts";

/** The subqueries in the query of one task. Each may nest others, and DuckDB refuses a depth of 1,000. */
const SUBQUERIES_MAX = 200;

/**
 * Returns the stage that has the result of a query. Steps that don't need each other run at the same time.
 */
export function lastStage({ stages: common, nodes, steps }: CheckedQuery): Promise<Stage> {
  const readers = Map.groupBy(steps.flatMap(({ inputs }) => inputs), (index) => index);
  const built: Promise<Stage>[] = [];
  /** Bags take turns, because they share the job's account of failed rows. */
  let lastGiven: Promise<unknown> | undefined;

  const build = async (step: Step, index: number, turn: unknown): Promise<Stage> => {
    const before = step.inputs.map((input) => steps[input] as Step);
    const [given] = await Promise.all([
      Promise.all(step.inputs.map((input) => built[input] as Promise<Stage>)),
      turn,
    ]);
    const inputs = hidesChanges(step)
      ? given.map((stage, i) => withRowsCompared(stage, before[i] as Step))
      : given;
    const stage = await stageOf(
      common.of(step, approximateInAll(before)),
      step,
      nodes[step.node] as Node,
      inputs,
      before,
    );
    const stages = common.of(step);
    const mayDiffer = step.kind === "block" && step.isStored;
    stages.isImpure ||= mayDiffer;
    if ((readers.get(index)?.length ?? 0) > 1) {
      return stages.readingStored("shared", (await stages.measured(stage, "shared")).stored);
    }
    const isLong = stage.branches.some(({ sql }) => sql.split(/\bfrom \(/i).length > SUBQUERIES_MAX);
    return mayDiffer || isLong ? await stages.measured(stage, "steps") : stage;
  };
  for (const [index, step] of steps.entries()) {
    built.push(build(step, index, step.kind === "given" ? lastGiven : undefined));
    if (step.kind === "given") lastGiven = built.at(-1);
  }
  return built.at(-1) as Promise<Stage>;
}

/** Whether a step may turn exact columns into ones that are not compared after a recomputation. */
function hidesChanges({ kind, approximate }: Step): boolean {
  return kind === "groups" || (approximate.length > 0 && (kind === "block" || kind === "concat"));
}

/** Makes the tasks that run `derive` add their rows to their checksums. `stage` is that of the step. */
function withRowsCompared(stage: Stage, { schema, approximate }: Step): Stage {
  const branches = stage.branches.map((branch) =>
    branch.functions.length === 0
      ? branch
      : { ...branch, sql: applied(branch.sql, comparedRows(schema, approximate)) }
  );
  return { ...stage, branches };
}

/** @param before The steps of the inputs. */
async function stageOf(
  stages: Stages,
  step: Step,
  { plan, packs }: Node,
  inputs: readonly Stage[],
  before: readonly Step[],
): Promise<Stage> {
  const input = inputs[0] as Stage;
  const { name } = step;
  switch (step.kind) {
    case "files":
      return await scanOf(stages, step, packs);
    case "given":
      return await plan.build?.(stages, step.schema) as Stage;
    case "block":
      return await blockStage(stages, step, inputs, before, plan.partitions);
    case "rows":
      return withClauses(
        input,
        name,
        [step.clause],
        step.call && { ...step.call, ...plan.derived } as Derived,
      );
    case "groups":
      return await grouped(stages, input, name, step, plan.partitions);
    case "sort":
      return await sorted(stages, input, step, plan.partitions);
    case "limit":
      return await limited(stages, withClauses(input, name, [step.clause]), step.count);
    case "offset":
      return await skipped(stages, input, step.count);
    case "number":
      return numbered(stages, input, step, before[0] as Step);
    case "concat":
      return concatenated(inputs.map((stage, i) => withClauses(stage, name, [step.clauses[i] as string])));
  }
}

async function grouped(
  stages: Stages,
  input: Stage,
  name: string,
  { keys: common, clause, split }: Work & { kind: "groups" },
  partitions: number | undefined,
): Promise<Stage> {
  if (lengthOf(input) === 1 && (partitions ?? 1) === 1) return withClauses(input, name, [clause]);
  const kept = input.hashedOn?.map((names) => names.filter((one) => common.some(({ name }) => name === one)));
  if (partitions === undefined && kept?.every(({ length }) => length > 0)) {
    return { ...withClauses(input, name, [clause]), hashedOn: kept };
  }
  const keys = split?.keys ?? common;
  const stage = split === undefined ? input : withClauses(input, name, [split.partial]);
  // The states of aggregates are usually so few that one task takes them all.
  const parts = split === undefined ? partsFor(stages, [stage]) : 1;
  const moved = await exchanged(
    stages,
    stage,
    name,
    keys.length > 0 ? partitions : 1,
    parts,
    (_, count) => byHash(keys, count),
  );
  const hashedOn = keys.length > 0 ? keys.map(({ name }) => [name]) : undefined;
  return { ...withClauses(moved, name, split?.final ?? [clause]), hashedOn };
}

async function sorted(
  stages: Stages,
  input: Stage,
  { key, clause, hasLimit }: Work & { kind: "sort" },
  partitions: number | undefined,
): Promise<Stage> {
  const sort = (stage: Stage) => withClauses(stage, "sort", [clause]);
  if (lengthOf(input) === 1 && (hasLimit || (partitions ?? 1) === 1)) return sort(input);
  if (hasLimit) return sort(gathered(stages, sort(input), "sort"));
  // The sample reads files a second time. Anything else is stored for it.
  const stage = readsOnlyFiles(input) && !stages.job.isCached ? input : await stages.measured(input, "sort");
  const routeOf = (own: Stage, count: number) => byRange(stages, own, key, count);
  return sort(await exchanged(stages, stage, "sort", partitions, partsFor(stages, [stage]), routeOf));
}

function readsOnlyFiles({ branches }: Stage): boolean {
  return branches.every(({ functions, formats }) =>
    functions.length === 0 && Object.values(formats).every(({ kind }) => kind === "files")
  );
}

/**
 * Shuffles a stage into `partitions`, or else into as many as its size needs.
 *
 * @param parts The guess at that number.
 */
async function exchanged(
  stages: Stages,
  given: Stage,
  name: string,
  partitions: number | undefined,
  parts: number,
  routeOf: (stage: Stage, count: number) => Route | Promise<Route>,
): Promise<Stage> {
  let stage = given;
  if (partitions === undefined && stage.stored === undefined) {
    const route = await routeOf(stage, parts);
    stage = await divided(stages, stage, name, route);
    const [moved] = merged(stages, [stage], name, route.count) ?? [];
    if (moved !== undefined) return moved;
  }
  return shuffled(
    stages,
    stage,
    name,
    await routeOf(stage, partitions ?? partitionsFor(stages.limits, stage.estimate)),
  );
}
