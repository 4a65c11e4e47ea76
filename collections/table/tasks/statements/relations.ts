/**
 * Turns relations into steps. A *relation* is a Table, a subquery or a common table expression whose columns
 * are known. It is planned only after all that read it, so that it knows which columns they need, and which
 * conditions they put on its rows.
 */

import type { Schema, Step, Work } from "../common/contract.ts";
import { folded, typeHas } from "../common/sql_text.ts";
import type { Tree } from "./syntax.ts";

/** A condition that a reader puts on all rows. It fails for no row, and the reader still tests it itself. */
export interface Condition {
  readonly tree: Tree;
  /** The columns that it reads. */
  readonly columns: readonly string[];
}

/** Rows with known columns. */
export interface Relation {
  readonly schema: Schema;
  /** The position of the operator that it belongs to. */
  readonly node: number;
  /** Higher than that of the relations that it reads; see {@linkcode newRelation}. */
  readonly rank: number;
  /** Whether each reader gets its own step. Otherwise they share one, whose rows are stored. */
  readonly isRepeatable: boolean;
  /** Whether its rows are sorted. */
  readonly isOrdered: boolean;
  /** Plans the work that gives at least the columns `wanted`. If those are all, it gives exactly these. */
  plan(wanted: Schema, conditions: readonly Condition[]): Draft | Promise<Draft>;
}

/** A use of a relation. */
export interface Read {
  readonly relation: Relation;
  /** Names that the reader may use as its columns. */
  readonly columns: readonly string[];
  readonly conditions: readonly Condition[];
}

/** A step whose inputs are still to be planned. */
export interface Draft extends Pick<Step, "schema" | "name" | "description"> {
  readonly work: Work;
  readonly inputs: readonly Read[];
  /** Returns the step's approximate columns; see `common/comparison.ts`. */
  approximate(inputs: readonly Step[]): readonly string[];
}

/** A step, with the conditions that later steps put on all of its rows. */
export interface Filtered {
  readonly step: Step;
  readonly conditions: readonly Condition[];
}

/** The types whose values may depend on the order in which an aggregate takes its rows. */
const DEPENDS_ON_ORDER = /\b(?:FLOAT|DOUBLE|MAP)\b|\[/;

let ranks = 0;

/** Makes a relation. Those that it reads must have been made before. */
export function newRelation(properties: Omit<Relation, "rank">): Relation {
  return { ...properties, rank: ranks++ };
}

/** Returns the folded names of the columns that pass `test`, and whose type can be approximate. */
export function approximateIn(schema: Schema, test: (name: string) => boolean = () => true): string[] {
  return schema.filter(({ type }) => typeHas(type, DEPENDS_ON_ORDER)).map(({ name }) => folded(name))
    .filter(test);
}

/** The reads that one step answers. */
interface Demand {
  readonly relation: Relation;
  readonly reads: Read[];
}

/** Returns the steps that compute a relation, each after its inputs. */
export async function stepsOf(result: Relation): Promise<Filtered[]> {
  const [pending, shared] = [[] as Demand[], new Map<Relation, Demand>()];
  const demand = (read: Read): Demand => {
    const { relation } = read;
    const found = shared.get(relation) ?? { relation, reads: [] };
    if (found.reads.push(read) === 1) pending.push(found);
    if (!relation.isRepeatable) shared.set(relation, found);
    return found;
  };
  demand({ relation: result, columns: result.schema.map(({ name }) => name), conditions: [] });

  const planned: { own: Demand; draft: Draft; inputs: Demand[]; conditions: readonly Condition[] }[] = [];
  while (pending.length > 0) {
    const own = pending.sort((a, b) => a.relation.rank - b.relation.rank).pop() as Demand;
    const { relation, reads } = own;
    const names = new Set(reads.flatMap(({ columns }) => columns.map(folded)));
    const conditions = reads.length === 1 ? (reads[0] as Read).conditions : [];
    const draft = await relation.plan(
      relation.schema.filter(({ name }) => names.has(folded(name))),
      conditions,
    );
    planned.push({ own, draft, inputs: draft.inputs.map(demand), conditions });
  }

  const [steps, positions] = [[] as Filtered[], new Map<Demand, number>()];
  for (const { own, draft, inputs: demands, conditions } of planned.reverse()) {
    const { work, schema, name, description } = draft;
    const inputs = demands.map((input) => positions.get(input) as number);
    const approximate = draft.approximate(inputs.map((input) => (steps[input] as Filtered).step));
    const { node, isOrdered } = own.relation;
    const step = { ...work, node, isOrdered, inputs, schema, name, description, approximate };
    positions.set(own, steps.push({ step, conditions }) - 1);
  }
  return steps;
}
