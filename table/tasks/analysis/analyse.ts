/**
 * Checks a query without reading a row. It goes forwards to find the columns of each node, and then backwards
 * to find those that are needed, and the conditions that can rule out files. Only the readers depend on the
 * files; the rest depends on their columns, and so is cached.
 */

import { createHash } from "node:crypto";
import { toBytes } from "../../../collection/tasks/pieces.ts";
import { quoted } from "../../../formats/common/reader.ts";
import type { Analysis, Operator, Query, QueryNode, Schema, Step, Use } from "../common/contract.ts";
import { columnOf, NOW, typeHas } from "../common/sql_text.ts";
import type { Type } from "../engine/duckdb.ts";
import { Memo } from "../engine/memo.ts";
import { QueryError, type Session, withSession } from "../engine/session.ts";
import { toJavaScript } from "../engine/to_javascript.ts";
import { checkAggregate } from "./aggregates.ts";
import { approximateColumns } from "./approximate.ts";
import { type Checked, checkNames, columnsNamed, describe, plainNames } from "./checked.ts";
import { checkConcat, checkJoin, checkLimit, checkSort } from "./combinations.ts";
import { Refusal } from "../statements/syntax.ts";
import {
  type Condition,
  type Filtered,
  newRelation,
  type Relation,
  stepsOf,
} from "../statements/relations.ts";
import { checkStatement } from "../statements/statement.ts";
import { checkDerive, checkFilter, checkSelect, checkWindow } from "./projections.ts";
import { checkFiles } from "./sources.ts";

/** The types whose values DuckDB would change in a Parquet file, or that other programs could not read. */
const NOT_IN_PARQUET = /\b(?:INTERVAL|UNION|TUPLE|BIT|BIGNUM|TIME WITH TIME ZONE)\b/;
/** The types whose values can name a folder. */
const IN_FOLDERS = /^(?:VARCHAR|BOOLEAN|DATE|DOUBLE|UUID|ENUM\(.*\)|U?(?:(?:TINY|SMALL|BIG)INT|INTEGER))$/;

/** The steps of recent queries, by the hash of their text, values and columns. */
const cache = new Memo<readonly Filtered[]>(32);

/** Returns the steps of a query, or the reason why it can't run. */
export function checkQuery(method: string, query: Query): Promise<Analysis> {
  return withSession(query.values, async (session) => {
    try {
      return { steps: await blaming(method, () => analyse(session, query)) };
    } catch (error) {
      if (error instanceof RefusedMethod) return { refusal: error.message };
      throw error;
    }
  });
}

/** A refusal whose message begins with the method that the user has called. */
class RefusedMethod extends Error {}

async function blaming<T>(method: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof Refusal || error instanceof QueryError || error instanceof TypeError)) throw error;
    throw new RefusedMethod(`${method}: ${error.message}`);
  }
}

async function analyse(session: Session, query: Query): Promise<Step[]> {
  const readers = new Map<number, Checked>();
  const nodes = [...query.nodes];
  for (const [index, { method, operator }] of query.nodes.entries()) {
    if (operator.kind !== "files") continue;
    const reader = await blaming(method, () => checkFiles(session, operator));
    readers.set(index, reader);
    nodes[index] = { method, inputs: [], operator: { kind: "given", schema: reader.schema, isFiles: true } };
  }
  const steps: Step[] = [];
  for (const { step, conditions } of await cachedSteps(session, { ...query, nodes })) {
    const planned = await readers.get(step.node)?.plan(step.schema, conditions);
    steps.push(planned ? { ...step, ...planned.work, description: planned.description } : step);
  }
  return steps;
}

/** Returns the steps of a query that reads no files. */
async function cachedSteps(session: Session, query: Query): Promise<readonly Filtered[]> {
  const values = { ...query.values, [NOW]: null };
  const key = createHash("sha256").update(toBytes({ ...query, values }, "query")).digest("hex");
  return await cache.get(key, async () => await stepsOf(await resultOf(session, query)));
}

async function resultOf(session: Session, { nodes, use }: Query): Promise<Relation> {
  const relations: Relation[] = [];
  for (const [index, node] of nodes.entries()) {
    const [{ method, operator }, inputs] = [node, node.inputs.map((input) => relations[input] as Relation)];
    const relation = await blaming(method, async () => {
      if (operator.kind === "query") return await checkStatement(session, operator, inputs, index);
      const checked = await check(session, operator, inputs.map(({ schema }) => schema), index);
      return relationOf(node, index, checked, inputs);
    });
    relations.push(relation);
  }
  const result = relations.at(-1) as Relation;
  await checkUse(session, use, result.schema);
  return result;
}

async function check(
  session: Session,
  operator: Exclude<Operator, { kind: "query" }>,
  inputs: readonly Schema[],
  id: number,
): Promise<Checked> {
  const [input = [], right = []] = inputs;
  switch (operator.kind) {
    case "files":
      throw new Error("A reader is checked before the other steps");
    case "given":
      checkNames(operator.schema, "Choose another");
      return {
        schema: await describe(session, operator.schema, "select *"),
        passes: [],
        plan: (wanted) => ({
          work: { kind: "given" },
          description: plainNames(wanted).join(", "),
          needs: [],
        }),
      };
    case "filter":
      return await checkFilter(session, operator, input);
    case "select":
      return await checkSelect(session, operator, input);
    case "derive":
      return await checkDerive(session, operator, input, id);
    case "aggregate":
      return await checkAggregate(session, operator.by, operator.columns, input);
    case "distinct":
      return await checkAggregate(session, plainNames(input), [], input);
    case "window":
      return await checkWindow(session, operator, input);
    case "join":
      return await checkJoin(session, operator, input, right);
    case "sort":
      return await checkSort(session, operator, input);
    case "limit":
      return checkLimit(operator, input);
    case "concat":
      return await checkConcat(session, inputs);
  }
}

/** Throws if the result has a column that its use can't take. */
async function checkUse(session: Session, use: Use, schema: Schema): Promise<void> {
  if (use.kind === "files") {
    const folders = await columnsNamed(session, schema, use.partitionBy);
    for (const [i, { name, type }] of folders.entries()) {
      if (name !== use.partitionBy[i]) throw new Refusal(`in partitionBy, write the name as ${quoted(name)}`);
      if (!IN_FOLDERS.test(type)) {
        throw new Refusal(`a folder can't be named after ${quoted(name)}, a ${type}. Cast it`);
      }
    }
    if (new Set(folders).size === schema.length) {
      throw new Refusal("partitionBy must leave a column for the files");
    }
  }
  if (use.kind === "files" && use.format === "parquet") {
    const column = schema.find(({ type }) => typeHas(type, NOT_IN_PARQUET));
    if (column) {
      throw new Refusal(`Parquet can't hold the type ${column.type} of ${quoted(column.name)}. Cast it`);
    }
  } else if (use.kind !== "table") {
    const types = await session.typesOf(schema.map(({ type }) => type));
    const form = use.kind === "files" ? "text" : "values";
    schema.forEach(({ name }, i) => toJavaScript(session.duckdb, name, types[i] as Type, form));
  }
}

function relationOf(
  { method, operator }: QueryNode,
  node: number,
  checked: Checked,
  inputs: readonly Relation[],
): Relation {
  const { kind } = operator;
  const { schema, passes, conditions: own = [] } = checked;
  return newRelation({
    schema,
    node,
    // Files are cheaper to read again, with the columns and folders of each use, than to store.
    isRepeatable: kind === "given"
      ? operator.isFiles === true
      : /^(?:filter|select)$/.test(kind) && inputs.every(({ isRepeatable }) => isRepeatable),
    isOrdered: kind === "sort" || (kind === "given" && operator.isOrdered === true) ||
      (/^(?:filter|select|derive|limit)$/.test(kind) && inputs[0]?.isOrdered === true),
    async plan(wanted, later) {
      const { work, description, needs } = await checked.plan(wanted, later);
      const reads = inputs.map((relation, side) => {
        const mayPass = ({ columns }: Condition) =>
          columns.length > 0 && columns.every((name) => columnOf(passes[side] ?? [], name));
        return { relation, columns: needs[side] ?? [], conditions: [...own, ...later].filter(mayPass) };
      });
      return {
        work,
        schema: wanted,
        name: method.replace("Table.", ""),
        description,
        inputs: reads,
        approximate: (steps) => approximateColumns(operator, checked, steps),
      };
    },
  });
}
