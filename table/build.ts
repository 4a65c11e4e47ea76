/**
 * Builds the last stage of a checked query. It runs the stages before that, as far as it needs their sizes.
 */

import type { Pack } from "../collection/tasks/contract.ts";
import { fromBytes } from "../collection/tasks/pieces.ts";
import type { Split } from "../formats/common/format.ts";
import { sum } from "../internal/sum.ts";
import {
  byHash,
  byRange,
  divided,
  gathered,
  merged,
  partitionsFor,
  partsFor,
  type Route,
  runsBySize,
  shuffled,
} from "./exchanges.ts";
import { join } from "./joins.ts";
import type { CheckedQuery, Node } from "./plans.ts";
import { bytesOf, lengthOf, sliceOf, type Stage, type Stages, type Stored, withClauses } from "./stages.ts";
import { approximateInAll, comparedRows } from "./tasks/common/comparison.ts";
import type { Derived, JoinKind, Work } from "./tasks/common/contract.ts";
import { applied, withTables } from "./tasks/common/sql_text.ts";

const MIB = 1024 * 1024;
/** Small splits share a partition of up to this size, while at least this many partitions remain. */
const PACKING = { bytes: 32 * MIB, partitions: 8 };
/** A larger split, such as a gzip file or a row group, is cut into blocks. */
const UNCUT_BYTES_MAX = 4 * PACKING.bytes;
/** The steps of one query. Each nests one or two subqueries, and DuckDB refuses a depth of 1,000. */
const QUERY_STEPS_MAX = 200;

/** Returns the stage that has the result of a query. */
export async function lastStage(query: CheckedQuery): Promise<Stage> {
  const { stages, nodes } = query;
  const readers = Map.groupBy(nodes.flatMap(({ inputs }) => inputs), (index) => index);
  const shared = new Map<number, readonly Stored[]>();
  const build = async (index: number): Promise<Stage> => {
    const node = nodes[index] as Node;
    if (!shared.has(index)) {
      const inputs: Stage[] = [];
      for (const input of node.inputs) {
        const stage = await build(input);
        inputs.push(hidesChanges(node) ? withRowsCompared(stage, nodes[input] as Node) : stage);
      }
      stages.approximate = approximateInAll(node.inputs.map((input) => (nodes[input] as Node).step));
      const stage = await stageOf(query, node, inputs);
      stages.approximate = node.step.approximate;
      const isLong = stage.branches.some(({ names }) => names.length >= QUERY_STEPS_MAX);
      if ((readers.get(index)?.length ?? 0) < 2) {
        return isLong ? await stages.measured(stage, "steps") : stage;
      }
      shared.set(index, (await stages.measured(stage, "shared")).stored);
    }
    return stages.readingStored("shared", shared.get(index) ?? []);
  };
  return await build(nodes.length - 1);
}

/** Whether a node may turn exact columns into ones that are not compared after a recomputation. */
function hidesChanges({ step, operator: { kind } }: Node): boolean {
  return step.kind === "groups" || (step.approximate.length > 0 && (kind === "select" || kind === "concat"));
}

/** Makes the tasks that run `derive` add their rows to their checksums. `stage` is that of the node. */
function withRowsCompared(stage: Stage, { step: { schema, approximate } }: Node): Stage {
  const branches = stage.branches.map((branch) =>
    branch.functions.length === 0
      ? branch
      : { ...branch, sql: applied(branch.sql, comparedRows(schema, approximate)) }
  );
  return { ...stage, branches };
}

async function stageOf(query: CheckedQuery, node: Node, inputs: readonly Stage[]): Promise<Stage> {
  const [{ stages }, { step, plan, operator }] = [query, node];
  const [input, right] = inputs as [Stage, Stage];
  const name = plan.method.replace("Table.", "");
  switch (step.kind) {
    case "files":
      return await readFiles(query, node, step);
    case "given":
      return await plan.build?.(stages, step.schema) as Stage;
    case "query": {
      const whole = inputs.map((stage) => gathered(stages, stage, name));
      const all = whole.flatMap(({ branches }) => branches);
      const branch = {
        names: [name],
        sql: withTables(all.map(({ sql }, i) => [step.tables[i] as string, sql]), step.sql),
        formats: Object.assign({}, ...all.map(({ formats }) => formats)),
        functions: all.flatMap(({ functions }) => functions),
        partitions: [Object.assign({}, ...all.map(({ partitions }) => partitions[0]))],
      };
      return { branches: [branch], estimate: 0, owned: whole.flatMap(({ owned }) => owned) };
    }
    case "rows":
      return withClauses(
        input,
        name,
        [step.clause],
        step.call && { ...step.call, ...plan.derived } as Derived,
      );
    case "groups":
      return await grouped(stages, input, name, step, plan.partitions);
    case "join":
      return await join(stages, [input, right], step, (operator as { how: JoinKind }).how, plan.partitions);
    case "sort":
      return await sorted(stages, input, step, "limit" in operator, plan.partitions);
    case "limit":
      return await limited(
        stages,
        withClauses(input, name, [step.clause]),
        (operator as { count: number }).count,
      );
    case "concat": {
      const all = inputs.map((stage, i) => withClauses(stage, name, [step.clauses[i] as string]));
      return {
        branches: all.flatMap(({ branches }) => branches),
        estimate: sum(all, ({ estimate }) => estimate),
        owned: all.flatMap(({ owned }) => owned),
      };
    }
  }
}

async function readFiles(
  { stages, mayPack }: CheckedQuery,
  { plan, step, packs: all }: Node,
  { packs: positions, share }: Work & { kind: "files" },
): Promise<Stage> {
  const packs = positions.map((index) => all[index] as Pack);
  const splitOf = ({ splits }: Pack) => [...fromBytes(splits) as Set<Split>][0] as Split;
  const sized = (pack: Pack) => ({ pack, bytes: splitOf(pack).size * share });
  const whole = packs.map(sized);
  const large = whole.filter(({ pack, bytes }) => pack.isOversized && bytes > UNCUT_BYTES_MAX).map((
    { pack },
  ) => pack);
  const cuts = large.length > 0 ? await stages.job.cut(large) : [];
  const blocks = whole.flatMap((one) => cuts[large.indexOf(one.pack)]?.map(sized) ?? one);
  const total = bytesOf(blocks);
  const blockSize = (packs[0] && splitOf(packs[0]).options.blockSize) ?? PACKING.bytes;
  const runs = runsBySize(blocks, mayPack ? Math.min(blockSize, total / PACKING.partitions) : 0);
  const data = runs.length > 0 ? runs.map((run) => run.map(({ pack }) => pack)) : [[]];
  const estimate = share *
    sum(blocks.map(({ pack }) => splitOf(pack)), ({ size, uncutSize }) => uncutSize ?? size);
  return stages.reading(plan.method, { kind: "files", schema: step.schema }, data, estimate);
}

async function grouped(
  stages: Stages,
  input: Stage,
  name: string,
  { keys, clause, split }: Work & { kind: "groups" },
  partitions: number | undefined,
): Promise<Stage> {
  if (lengthOf(input) === 1 && (partitions ?? 1) === 1) return withClauses(input, name, [clause]);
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
  return withClauses(moved, name, split?.final ?? [clause]);
}

async function sorted(
  stages: Stages,
  input: Stage,
  { key, clause }: Work & { kind: "sort" },
  hasLimit: boolean,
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
  return shuffled(stages, stage, name, await routeOf(stage, partitions ?? partitionsFor(stage.estimate)));
}

/** Computes one partition, and then twice as many at a time, until they have `count` rows. */
async function limited(stages: Stages, input: Stage, count: number): Promise<Stage> {
  const first = (stage: Stage, rows: number) => withClauses(stage, "limit", [`select * limit ${rows}`]);
  const length = lengthOf(input);
  if (length === 1) return first(input, count);
  // Hold what the partitions share, or each graph below would repeat the shuffle that makes it.
  const held = stages.withInputsHeld(input);
  const stored: Stored[] = [];
  let left = count;
  do {
    const next = sliceOf(held, stored.length, 2 * stored.length + 1);
    for (const one of (await stages.measured(first(next, left), "limit", true, "rows")).stored) {
      if (stored.length === 0 || left > 0) stored.push(one);
      left -= Math.min(one.rows, left);
    }
  } while (left > 0 && stored.length < length);
  stages.job.release(held.owned);
  const [before, last] = [stored.slice(0, -1), stored.slice(-1)];
  const rest = count - before.reduce((rows, one) => rows + one.rows, 0);
  const branches = [stages.readingStored("limit", before), first(stages.readingStored("limit", last), rest)]
    .flatMap(({ branches }) => branches).filter(({ partitions }) => partitions.length > 0);
  return { branches, estimate: bytesOf(stored), owned: stored.map(({ piece }) => piece) };
}
