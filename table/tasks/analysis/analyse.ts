/**
 * Checks a query without reading a row. It goes forwards to find the columns of each node, and then backwards
 * to find those that are needed, and the conditions that can rule out files. Only the readers depend on the
 * files; the rest depends on their columns, and so is cached.
 */

import { createHash } from "node:crypto";
import { toBytes } from "../../../collection/tasks/pieces.ts";
import { quoted } from "../../../formats/common/reader.ts";
import type { Analysis, Query, QueryNode, Schema, Step, Use } from "../common/contract.ts";
import type { Compared } from "../common/comparison.ts";
import { columnOf, folded, typeHas } from "../common/sql_text.ts";
import type { Type } from "../engine/duckdb.ts";
import { QueryError, type Session, withSession } from "../engine/session.ts";
import { toJavaScript } from "../engine/to_javascript.ts";
import { checkAggregate } from "./aggregates.ts";
import { approximateColumns } from "./approximate.ts";
import { type Checked, checkNames, columnsNamed, type Condition, describe, plainNames } from "./checked.ts";
import { checkConcat, checkJoin, checkLimit } from "./combinations.ts";
import { Refusal } from "../statements/syntax.ts";
import { checkStatement } from "./statement.ts";
import { checkDerive, checkFilter, checkSelect, checkWindow } from "./projections.ts";
import { checkSort } from "./sorting.ts";
import { checkFiles } from "./sources.ts";

/** The types whose values DuckDB would change in a Parquet file, or that other programs could not read. */
const NOT_IN_PARQUET = /\b(?:INTERVAL|UNION|TUPLE|BIT|BIGNUM|TIME WITH TIME ZONE)\b/;
/** The types whose values can name a folder. */
const IN_FOLDERS = /^(?:VARCHAR|BOOLEAN|DATE|DOUBLE|UUID|ENUM\(.*\)|U?(?:(?:TINY|SMALL|BIG)INT|INTEGER))$/;

/** The number of queries whose steps a thread keeps. */
const CACHED_QUERIES = 32;

/** A step, with the conditions that later steps put on all of its rows. */
interface Filtered {
  readonly step: Step;
  readonly conditions: readonly Condition[];
}

/** The steps of recent queries, by the hash of their text, values and columns. The last was used last. */
const cache = new Map<string, readonly Filtered[]>();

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
    nodes[index] = { method, inputs: [], operator: { kind: "given", schema: reader.schema } };
  }
  const steps: Step[] = [];
  for (const { step, conditions } of await cachedSteps(session, { ...query, nodes })) {
    const planned = await readers.get(steps.length)?.plan(step.schema, conditions);
    steps.push(planned ? { ...step, ...planned.work, description: planned.description } : step);
  }
  return steps;
}

/** Returns the steps of a query that reads no files. */
async function cachedSteps(session: Session, query: Query): Promise<readonly Filtered[]> {
  const key = createHash("sha256").update(toBytes(query, "query")).digest("hex");
  const steps = cache.get(key) ?? await stepsOf(session, query);
  cache.delete(key);
  cache.set(key, steps);
  if (cache.size > CACHED_QUERIES) cache.delete(cache.keys().next().value as string);
  return steps;
}

async function stepsOf(session: Session, { nodes, use }: Query): Promise<Filtered[]> {
  const checked: Checked[] = [];
  for (const node of nodes) {
    const inputs = node.inputs.map((index) => (checked[index] as Checked).schema);
    checked.push(await blaming(node.method, () => check(session, node, inputs, checked.length)));
  }
  await checkUse(session, use, (checked.at(-1) as Checked).schema);
  return await plan(nodes, checked);
}

async function check(
  session: Session,
  { operator }: QueryNode,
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
    case "query":
      return await checkStatement(session, operator, inputs);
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

async function plan(nodes: readonly QueryNode[], checked: readonly Checked[]): Promise<Filtered[]> {
  const needs = nodes.map(() => new Set<string>());
  /** For each node: the conditions of each node that reads it. */
  const conditions = nodes.map((): (readonly Condition[])[] => []);
  const compared: Compared[] = [];
  for (const [index, { operator, inputs }] of nodes.entries()) {
    const [own, ofInputs] = [checked[index] as Checked, inputs.map((input) => compared[input] as Compared)];
    compared.push({ schema: own.schema, approximate: await approximateColumns(operator, own, ofInputs) });
  }
  const steps: Filtered[] = [];
  for (let index = nodes.length - 1; index >= 0; index--) {
    const { schema, passes, conditions: own = [], plan } = checked[index] as Checked;
    const wanted = schema.filter(({ name }) => index === nodes.length - 1 || needs[index]?.has(folded(name)));
    const [first = [], second] = conditions[index] ?? [];
    const later = second === undefined ? first : [];
    const planned = await plan(wanted, later);
    const step = {
      ...planned.work,
      schema: wanted,
      approximate: compared[index]?.approximate ?? [],
      description: planned.description,
    };
    steps[index] = { step, conditions: later };
    nodes[index]?.inputs.forEach((input, side) => {
      for (const name of planned.needs[side] ?? []) needs[input]?.add(folded(name));
      const mayPass = ({ columns }: Condition) =>
        columns.length > 0 && columns.every((name) => columnOf(passes[side] ?? [], name));
      conditions[input]?.push([...own, ...later].filter(mayPass));
    });
  }
  return steps;
}
