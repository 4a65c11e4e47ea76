/**
 * Checks a query without reading a row. Each operator is checked alone, so that an error names its method,
 * and becomes a statement for the planner in `statements/`. Only the readers depend on the files; the rest
 * depends on their columns, and so is cached.
 */

import { createHash } from "node:crypto";
import { toBytes } from "../../../common/tasks/pieces.ts";
import { quoted } from "../../../formats/common/reader.ts";
import type { Analysis, Operator, Query, QueryNode, Schema, Step, Use } from "../common/contract.ts";
import { NOW, typeHas } from "../common/sql_text.ts";
import type { Type } from "../engine/duckdb.ts";
import { loadFlechette } from "../engine/flechette.ts";
import { Memo } from "../engine/memo.ts";
import { QueryError, type Session, withSession } from "../engine/session.ts";
import { toArrow } from "../engine/to_arrow.ts";
import { toJavaScript } from "../engine/to_javascript.ts";
import { Catalog } from "../statements/catalog.ts";
import { type Filtered, newRelation, type Relation, stepsOf } from "../statements/relations.ts";
import { checkStatement } from "../statements/statement.ts";
import { Refusal } from "../statements/syntax.ts";
import { checkNames, columnsNamed, type Compiled, compiled, describe, plainNames } from "./checked.ts";
import { compared, concatenated } from "./combinations.ts";
import { checkAs } from "./declarations.ts";
import { joined } from "./joins.ts";
import { nested, type Operand } from "./nesting.ts";
import { checkSort, distinctOn, sampled } from "./ordering.ts";
import { checkAggregate, checkDerive, checkFilter, checkSelect, checkWindow } from "./projections.ts";
import { checkCells, checkDrop, checkExplode, checkRename, checkSpread, checkUnpivot } from "./reshaping.ts";
import { checkFiles, type Reader } from "./sources.ts";
import { statisticsOf } from "./statistics.ts";

/** The types whose values DuckDB would change in a Parquet file, or that other programs could not read. */
const NOT_IN_PARQUET = /\b(?:INTERVAL|UNION|TUPLE|BIT|BIGNUM|TIME WITH TIME ZONE)\b/;
/** The types whose values can name a folder. */
const IN_FOLDERS = /^(?:VARCHAR|BOOLEAN|DATE|DOUBLE|UUID|ENUM\(.*\)|U?(?:(?:TINY|SMALL|BIG)INT|INTEGER))$/;

/** The operators that turn each row into the same rows, in the same order, whenever they run. */
const BY_ROW = /^(?:filter|select|rename|drop|as|explode|unpivot)$/;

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
  const readers = new Map<number, Reader>();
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
  return await cache.get(key, async () => {
    const { relation, forms } = await resultOf(session, query);
    const steps = await stepsOf(relation);
    const { step, conditions } = steps.at(-1) as Filtered;
    return steps.with(-1, { step: { ...step, forms }, conditions });
  });
}

async function resultOf(session: Session, { nodes, use }: Query): Promise<Operand> {
  const readers = Map.groupBy(nodes.flatMap(({ inputs }) => inputs), (index) => index);
  const [operands, tables] = [[] as Operand[], new Map<string, Relation>()];
  for (const [index, node] of nodes.entries()) {
    const inputs = node.inputs.map((input) => operands[input] as Operand);
    const catalog = new Catalog(session, index, tables);
    const { relation, view, forms } = await blaming(node.method, () => operandOf(catalog, node, inputs));
    // Files are cheaper to read again, with the columns and folders of each use, than to store.
    const isRepeatable = relation.isRepeatable ||
      (BY_ROW.test(node.operator.kind) && inputs[0]?.relation.isRepeatable === true);
    const isShared = !isRepeatable && (readers.get(index)?.length ?? 0) > 1;
    operands.push({ relation: { ...relation, isRepeatable }, view: isShared ? undefined : view, forms });
  }
  const result = operands.at(-1) as Operand;
  await checkUse(session, use, result.relation.schema);
  return result;
}

async function operandOf(
  catalog: Catalog,
  { method, operator, hasPartitions = false }: QueryNode,
  inputs: readonly Operand[],
): Promise<Operand> {
  const { session, node } = catalog;
  const relations = inputs.map(({ relation }) => relation);
  const [first, second] = inputs as readonly [Operand, Operand];
  const input = relations[0]?.schema ?? [];
  const of = (checked: Compiled) => nested(catalog, checked, inputs, hasPartitions);
  switch (operator.kind) {
    case "files":
      throw new Error("A reader is checked before the other steps");
    case "given":
      return { relation: await checkGiven(catalog, operator, method), forms: operator.forms ?? [] };
    case "query":
      return { relation: await checkStatement(catalog, operator, relations), forms: [] };
    case "describe":
      return { relation: await checkStatement(catalog, statisticsOf(input), relations), forms: [] };
    case "derive":
      return await checkDerive(session, operator, first, node);
    case "filter":
      return await of(await checkFilter(session, operator, input));
    case "select":
      return await of(await checkSelect(session, operator, input));
    case "rename":
      return await of(await checkRename(session, operator, input));
    case "drop":
      return await of(await checkDrop(session, operator, input));
    case "as":
      return await of(await checkAs(session, operator, input));
    case "explode":
      return await of(await checkExplode(session, operator, input, first.forms));
    case "unpivot":
      return await of(await checkUnpivot(session, operator, input));
    case "cells":
      return await of(await checkCells(session, operator, input));
    case "spread":
      return await of(await checkSpread(session, operator, input));
    case "aggregate":
      return await of(await checkAggregate(session, operator, input));
    case "distinct":
      return await of(compiled(input, "select distinct *"));
    case "distinctOn":
      return await distinctOn(catalog, operator, first, hasPartitions);
    case "window":
      return await of(await checkWindow(session, operator, input));
    case "join":
      return await joined(catalog, operator, [first, second], hasPartitions);
    case "sort":
      return await of(await checkSort(session, operator, input));
    case "limit":
    case "offset":
      return await of(compiled(input, `${operator.kind} ${operator.count}`));
    case "sample":
      return await sampled(catalog, operator, first);
    case "concat":
      return await concatenated(catalog, inputs);
    case "intersect":
    case "except":
      return await compared(catalog, operator, [first, second]);
  }
}

/** Checks rows that come from files, a Bag or `persist`. */
async function checkGiven(
  { session, node }: Catalog,
  { schema, approximate = [], isFiles = false, isOrdered = false }: Operator & { readonly kind: "given" },
  name: string,
): Promise<Relation> {
  checkNames(schema, "Choose another");
  return newRelation({
    schema: await describe(session, schema, "select *"),
    node,
    isRepeatable: isFiles,
    isOrdered,
    plan: (wanted) => ({
      work: { kind: "given" },
      schema: wanted,
      name,
      description: plainNames(wanted).join(", "),
      inputs: [],
      approximate: () => approximate,
    }),
  });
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
  } else if (use.kind === "arrow") {
    const [arrow, types] = [await loadFlechette(), await session.typesOf(schema.map(({ type }) => type))];
    schema.forEach(({ name }, i) => toArrow(session.duckdb, arrow, name, types[i] as Type));
  } else if (use.kind !== "table") {
    const types = await session.typesOf(schema.map(({ type }) => type));
    const form = use.kind === "files" ? "text" : "values";
    schema.forEach(({ name }, i) => toJavaScript(session.duckdb, name, types[i] as Type, form));
  }
}
