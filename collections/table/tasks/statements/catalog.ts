/** The relations of one statement. DuckDB binds its parts against empty tables that stand in for them. */

import type { Clause, Schema, Work } from "../common/contract.ts";
import { applied, columnOf, emptyQuery, RESERVED, withTables } from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { approximateIn, type Draft, newRelation, type Read, type Relation } from "./relations.ts";
import {
  aliased,
  type From,
  isFrom,
  partsOf,
  printQuery,
  type Query,
  reference,
  rewritten,
  type Select,
  selectOf,
  tableOf,
  type Tree,
} from "./syntax.ts";

/** A query is valid, but the planner can't be sure how to divide it. The message completes "because …". */
export class Unsplittable extends Error {}

/** Gives relations the names by which a syntax tree reads them. */
export class Catalog {
  readonly session: Session;
  /** The expression that each column of the planner's own stands for. */
  readonly meanings: Map<string, Tree> = new Map();
  /** The position of the statement's operator. */
  readonly node: number;
  readonly #relations: Map<string, Relation>;
  #names = 0;

  /** @param relations Those of the whole job by their names, since a statement may have views of others. */
  constructor(session: Session, node: number, relations: Map<string, Relation>) {
    this.session = session;
    this.node = node;
    this.#relations = relations;
  }

  /** Returns a name that nothing else in the job has. Later operators don't change it, nor a cache's keys. */
  newName(): string {
    return `${RESERVED}n${this.node}_${this.#names++}`;
  }

  /** Returns what reads a relation in `FROM`. */
  add(relation: Relation): From {
    const name = this.newName();
    this.#relations.set(name, relation);
    return { ...tableOf(name), names: relation.schema.map(({ name }) => name) };
  }

  /** Returns the relation that a part of `FROM` names, if it is one. */
  relationOf({ type, table_name = "" }: From): Relation | undefined {
    return type === "BASE_TABLE" ? this.#relations.get(table_name) : undefined;
  }

  /** Whether a part of `FROM` gives sorted rows. */
  isOrdered(source: From): boolean {
    if (source.ignoresOrder) return false;
    if (source.isView) return this.isOrdered((source.subquery?.node as Select).from_table);
    return this.relationOf(source)?.isOrdered === true;
  }

  /** Returns some expressions as `explain` shows them. */
  async shown(trees: readonly Tree[]): Promise<string> {
    const expand = (tree: Tree): Tree =>
      rewritten(tree, ({ column_names: path }) => {
        const meaning = this.meanings.get(path?.at(-1) ?? "");
        return meaning ? expand(meaning) : path && reference(...path.slice(-1));
      });
    if (trees.length === 0) return "";
    const items = trees.map((tree) => aliased(expand(tree), ""));
    return (await printQuery(this.session, selectOf(items))).replace(/^SELECT /, "");
  }

  /** Makes a relation of this statement. */
  newRelation(schema: Schema, plan: Relation["plan"], isOrdered = false): Relation {
    return newRelation({ schema, plan, isOrdered, node: this.node, isRepeatable: false });
  }

  /** Returns the read of all that a step gives. */
  read(draft: Draft): Read {
    const relation = this.newRelation(draft.schema, () => draft);
    return { relation, columns: draft.schema.map(({ name }) => name), conditions: [] };
  }

  /** Returns what reads the rows of a step in `FROM`. */
  tableOf(draft: Draft): From {
    return this.add(this.read(draft).relation);
  }

  /** Returns a step with one input. Its new columns are those of aggregates or window functions. */
  after(input: Draft, step: Pick<Draft, "name" | "description"> & { work: Work; schema?: Schema }): Draft {
    const { schema = input.schema } = step;
    return {
      ...step,
      schema,
      inputs: [this.read(input)],
      approximate: ([before]) =>
        approximateIn(
          schema,
          (name) => !columnOf(input.schema, name) || !!before?.approximate.includes(name),
        ),
    };
  }

  /** Returns the columns that some clauses make of the columns `input`. */
  describeClauses(input: Schema, ...clauses: readonly Clause[]): Promise<Schema> {
    return this.session.describe(applied(emptyQuery(input), ...clauses));
  }

  /**
   * Returns the columns of a query, or `undefined` if it does not bind alone, as a correlated one does not.
   */
  async describe(query: Query): Promise<Schema | undefined> {
    const standIns = new Map(
      partsOf(query).filter(isFrom).flatMap((table) => {
        const relation = this.relationOf(table);
        return relation === undefined
          ? []
          : [[table.table_name as string, emptyQuery(relation.schema)] as const];
      }),
    );
    return await unlessRefused(async () =>
      await this.session.describe(withTables([...standIns], await printQuery(this.session, query)))
    );
  }
}

/** Returns the result of `attempt`, or `undefined` if DuckDB or the planner refuses what it tries. */
export async function unlessRefused<T>(attempt: () => T | Promise<T>): Promise<T | undefined> {
  try {
    return await attempt();
  } catch (error) {
    if (error instanceof QueryError || error instanceof Unsplittable) return undefined;
    throw error;
  }
}

/** Whether two lists of columns have the same types. */
export function haveSameTypes(a: Schema, b: Schema | undefined): boolean {
  return a.length === b?.length && a.every(({ type }, i) => type === b[i]?.type);
}
