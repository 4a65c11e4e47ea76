/** How a Table is made, and how a job turns that into a checked query. */

import { pureNotStated } from "../../../client/submit/content_keys.ts";
import type { Job } from "../../common/job.ts";
import { checkStepCount } from "../../common/step_limit.ts";
import type { Pack } from "../../common/tasks/contract.ts";
import { toBytes } from "../../common/tasks/pieces.ts";
import type { Source } from "../../formats/common/format.ts";
import { wrongArgument } from "../../../internal/errors.ts";
import { currentLimits } from "../graph/limits.ts";
import type { SqlPart } from "./sql.ts";
import { StageNames } from "../graph/stage_names.ts";
import { type Stage, Stages, tableTask } from "../graph/stages.ts";
import type { Derived, Formula, Operator, QueryNode, Schema, Step, Use } from "../tasks/common/contract.ts";
import { NOW, RESERVED } from "../tasks/common/sql_text.ts";

/** Gives the values of an expression their parameters in a query. */
export type FormulaOf = (parts: readonly SqlPart[]) => Formula;

/** How a Table is made. */
export interface Plan {
  /** The method or function that the user has called. */
  readonly method: string;
  /** The plans of the Tables that it is made from. */
  readonly inputs: readonly Plan[];
  /** The files that it reads, or else a function that returns its operator. */
  readonly origin: Source | ((formulaOf: FormulaOf) => Operator);
  /** Unless a method has made it: the option `pure` of its client. */
  readonly pure?: boolean | undefined;
  /** The option `partitions`. */
  readonly partitions?: number | undefined;
  /** For `derive`. */
  readonly derived?: Pick<Derived, "type" | "fn">;
  /** If its operator depends on rows: computes those, and returns the plan that takes its place in a job. */
  readonly resolve?: (job: Job) => Promise<Plan>;
  /** For the operator `given`: returns a stage that has at least the columns `wanted`. */
  readonly build?: (stages: Stages, wanted: Schema) => Stage | Promise<Stage>;
}

/** A plan in a job. */
export interface Node {
  readonly plan: Plan;
  /** The packs of its files, each with one split. */
  readonly packs: readonly Pack[];
}

/** A query that is ready to run. */
export interface CheckedQuery {
  readonly stages: Stages;
  readonly nodes: readonly Node[];
  /** The last gives the result. */
  readonly steps: readonly Step[];
}

/**
 * Lists the files of a plan, and has a worker check it.
 *
 * @param method The method that runs the job, for errors.
 * @throws {TypeError} If the query is refused, or has too many steps.
 */
export async function checkQuery(job: Job, last: Plan, method: string, use: Use): Promise<CheckedQuery> {
  const limits = currentLimits();
  checkStepCount("Table", last);
  const uses = await usesOf(job, last);
  const origins = uses.map(({ plan }) => plan).filter((plan) => "pure" in plan);
  if (job.isCached && origins.some(({ pure }) => pure === undefined)) throw pureNotStated("a Table");
  const packs = await Promise.all(
    uses.map(async ({ plan: { origin } }) =>
      typeof origin === "function" ? [] : (await job.plan(origin, true)).packs
    ),
  );

  const values: Record<string, unknown> = { [NOW]: new Date() };
  let count = 0;
  const formulaOf: FormulaOf = (parts) => {
    const parameters: string[] = [];
    const texts = parts.map((part) => {
      if (typeof part === "string") return part;
      if ("table" in part) {
        throw wrongArgument(`${method}: an expression can't read a Table. Use query or join`);
      }
      const name = RESERVED + count++;
      values[name] = part.value;
      parameters.push(name);
      return ` $${name} `;
    });
    return { text: texts.join(""), parameters };
  };
  const nodes = uses.map(({ plan: { method, origin, partitions }, inputs }, i): QueryNode => ({
    method,
    inputs,
    hasPartitions: partitions !== undefined,
    operator: typeof origin === "function" ? origin(formulaOf) : {
      kind: "files",
      source: toBytes(origin, "source"),
      packs: packs[i]?.map(({ splits }) => splits) ?? [],
    },
  }));
  const check = tableTask("checkQuery", { name: "checkQuery", shared: method, options: { pure: false } });
  const analysis = await job.runQuietly(check({ nodes, values, use }));
  if ("refusal" in analysis) throw wrongArgument(analysis.refusal);
  const { steps } = analysis;
  const result = steps.at(-1) as Step;
  const stages = new Stages(job, values, limits, new StageNames(job.submitter, steps), result).of(result);
  stages.isImpure = origins.some(({ pure }) => pure === false);
  return { stages, nodes: uses.map(({ plan }, i) => ({ plan, packs: packs[i] ?? [] })), steps };
}

/** Lists the plans that `last` is made from, each once, and inputs first. */
async function usesOf(job: Job, last: Plan): Promise<{ plan: Plan; inputs: readonly number[] }[]> {
  const uses: { plan: Plan; inputs: number[] }[] = [];
  const positions = new Map<Plan, number>();
  const visit = async (given: Plan): Promise<number> => {
    const known = positions.get(given);
    if (known !== undefined) return known;
    const [plan, inputs] = [await given.resolve?.(job) ?? given, [] as number[]];
    for (const input of plan.inputs) inputs.push(await visit(input));
    positions.set(given, uses.length);
    return uses.push({ plan, inputs }) - 1;
  };
  await visit(last);
  return uses;
}
