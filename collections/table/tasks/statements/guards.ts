/**
 * Lets only a `SELECT` over Tables pass. It works on the syntax alone, because DuckDB opens the files of a
 * statement as soon as it binds it. What it does not know, it refuses.
 */

import { quoted } from "../../../formats/common/reader.ts";
import type { Formula } from "../common/contract.ts";
import { folded, RESERVED } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import { calledBy, loadFunctions, TABLE_FUNCTIONS, touchesState } from "./functions.ts";
import {
  type Cte,
  type From,
  isExpression,
  isFrom,
  isQuery,
  mapChildren,
  nodesOf,
  parseStatements,
  type Part,
  partsOf,
  type Query,
  Refusal,
  type Tree,
} from "./syntax.ts";

const QUERIES = /^(?:SELECT|SET_OPERATION|RECURSIVE_CTE)_NODE$/;
const SOURCES = /^(?:BASE_TABLE|SUBQUERY|JOIN|TABLE_FUNCTION|EXPRESSION_LIST|PIVOT|EMPTY)$/;
const READ_A_TABLE = "Read files with readParquet, readCsv or readNdjson, and pass that Table to query";
/** In {@linkcode TableNames}, this stands for `recurring.`, by which a recursion reads its rows so far. */
const RECURRING = `${RESERVED}recurring.`;

/** The unique name of each table, by the folded name that a statement has for it. */
export type TableNames = ReadonlyMap<string, string>;

/**
 * Parses a statement, and checks all but the names of its tables.
 *
 * @throws {Refusal} If it is not one `SELECT`, or could read anything but tables.
 */
export async function parseSelect(session: Session, { text, parameters }: Formula): Promise<Query> {
  await loadFunctions(session);
  const statements = await parseStatements(session, text);
  const [query] = statements;
  if (query === undefined || statements.length > 1) {
    throw new Refusal(`it takes one SELECT statement, and this text has ${statements.length}`);
  }
  for (const part of partsOf(query)) checkPart(part);
  checkParameters(query, parameters);
  return query;
}

/** Throws unless a part has exactly these parameters. */
export function checkParameters(root: Part, parameters: readonly string[]): void {
  const seen = new Set(
    nodesOf(root).filter((node) => node.class === "PARAMETER").map((node) => node.identifier),
  );
  if (parameters.some((name) => !seen.has(name))) {
    throw new Refusal("a value of sql`…` must not be inside quotes or a comment");
  }
  if (seen.size > parameters.length) throw new Refusal("to pass a value, write sql`… ${value}`");
}

function checkPart(part: Part): void {
  if ((isQuery(part) && !QUERIES.test(part.type)) || (isFrom(part) && !SOURCES.test(part.type))) {
    throw new Refusal("only a SELECT statement can run. For the types of a Table, call its schema()");
  }
  if (isFrom(part) && part.function !== undefined && !TABLE_FUNCTIONS.includes(calledBy(part.function))) {
    throw new Refusal(
      `the table function ${calledBy(part.function)}() is not one of ${TABLE_FUNCTIONS.join(", ")}. ` +
        READ_A_TABLE,
    );
  }
  if (isExpression(part) && touchesState(part)) {
    throw new Refusal(
      `${calledBy(part)}() uses the settings or the state of one DuckDB, and each task has another. ` +
        "Pass the value with sql`… ${value}`",
    );
  }
  if (isExpression(part) && part.export_state) throw new Refusal("EXPORT_STATE is not supported");
  const { alias = "", column_names = [], column_name_alias = [] } = part as Partial<Tree & From>;
  if (
    [alias, ...column_names.slice(-1), ...column_name_alias].some((name) => folded(name).startsWith(RESERVED))
  ) {
    throw new Refusal(`names that begin with ${RESERVED} are reserved`);
  }
}

/**
 * Gives each table and common table expression of a statement a unique name, so that nothing else needs to
 * know their scopes. The old names stay as aliases.
 *
 * @param newName Returns a unique name.
 * @throws {Refusal} If it names any other table, which DuckDB might take for a file.
 */
export function withUniqueTables(query: Query, tables: TableNames, newName: () => string): Query {
  /** @param own For a recursion: its names, which only the query after its `UNION` sees. */
  const rename = <T extends Part>(part: T, outer: TableNames, own: TableNames = new Map()): T => {
    if (isFrom(part) && part.type === "BASE_TABLE") {
      return renamed(mapChildren(part, (child) => rename(child, outer)), outer) as T;
    }
    if (!isQuery(part)) return mapChildren(part, (child) => rename(child, outer));
    let scope = outer;
    const map = part.cte_map.map.map(({ key, value }): Cte => {
      const [name, before, body] = [newName(), scope, value.query_node];
      scope = new Map(scope).set(folded(key), name);
      if (body.type !== "RECURSIVE_CTE_NODE") return { key: name, value: rename(value, before) };
      const names = new Map([[folded(key), name], [RECURRING + folded(key), name]]);
      const query_node = rename({ ...body, cte_name: name }, before, names);
      return { key: name, value: { ...rename({ ...value, query_node: null }, before), query_node } };
    });
    const step = part.type === "RECURSIVE_CTE_NODE" ? part.right : undefined;
    const rest = mapChildren(
      { ...part, cte_map: null },
      (child) => rename(child, child === step ? new Map([...scope, ...own]) : scope),
    );
    return { ...rest, cte_map: { map } } as T;
  };
  return rename(query, tables);
}

function renamed(table: From, scope: TableNames): From {
  const path = table.qualified_name?.path ?? [];
  const given = table.table_name ?? "";
  const isRecurring = path.length === 2 && folded(path[0] ?? "") === "recurring";
  const name = scope.get((isRecurring ? RECURRING : "") + folded(given));
  if (name === undefined || (path.length !== 1 && !isRecurring)) {
    const known = [...scope.keys()].filter((name) => !name.startsWith(RESERVED)).map((name) => quoted(name));
    const others = known.length > 0 ? `, only ${known.join(", ")}` : "";
    throw new Refusal(`there is no table ${quoted(path.join("."))}${others}. ${READ_A_TABLE}`);
  }
  const qualified_name = { path: path.with(-1, name) };
  return { ...table, alias: table.alias || given, table_name: name, qualified_name };
}
