/**
 * Makes the plans of a Table's methods. Each function checks the user's arguments, copies them, and says
 * which operator a worker gets. `table.ts` documents them.
 */

import { PARTITIONS } from "../../bag/bag.ts";
import {
  type Declared,
  declaredFields,
  PARQUET_COLUMNS,
  type ParquetColumns,
  type ParquetType,
} from "../../formats/common/parquet_columns.ts";
import { wrongArgument } from "../../../internal/errors.ts";
import {
  BOOLEAN,
  either,
  listOf,
  oneOf,
  type Validator,
  whole,
} from "../../../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../../../runtime/options/options.ts";
import {
  assignmentsOf,
  COLUMNS,
  type Expressions,
  JOIN_KEYS,
  type JoinKeys,
  type Key,
  KEYS,
  NAMES,
  ORDER,
  pairsOf,
  recordOf,
  type SortOrder,
  termOf,
  termsOf,
} from "./arguments.ts";
import type {
  AsofOptions,
  DistinctOptions,
  ExplodeOptions,
  JoinOptions,
  PartitionOptions,
  SampleOptions,
  SetOptions,
  SortOptions,
  UnpivotOptions,
} from "./options.ts";
import type { Plan } from "./plans.ts";
import { EXPRESSION, type Expression, NAME, partsOf } from "./sql.ts";
import type { Derived } from "../tasks/common/contract.ts";
import { sqlTypeOf } from "../tasks/common/sql_text.ts";

const PARTITION_OPTIONS: Validators<PartitionOptions> = { partitions: PARTITIONS };
const SUFFIX: Validator = { ...NAME, wanted: 'a text such as "_right"' };
const JOIN_OPTIONS: Validators<JoinOptions> = {
  ...PARTITION_OPTIONS,
  how: oneOf("inner", "left", "right", "full", "semi", "anti", "cross"),
  where: EXPRESSION,
  suffix: SUFFIX,
};
const ASOF_OPTIONS: Validators<AsofOptions> = {
  ...PARTITION_OPTIONS,
  by: JOIN_KEYS,
  how: oneOf("left", "inner"),
  direction: oneOf("backward", "forward"),
  suffix: SUFFIX,
};
const SORT_OPTIONS: Validators<SortOptions> = { ...PARTITION_OPTIONS, limit: whole(0) };
const DISTINCT_OPTIONS: Validators<DistinctOptions> = { ...PARTITION_OPTIONS, order: ORDER };
const ARGUMENTS = listOf("expressions", EXPRESSION, 0, 1000);
const NEW_NAMES = recordOf('an object such as { old_name: "new_name" }', NAME, 0);
const SAMPLE_SIZE: Validator = {
  wanted: "a fraction from 0 to 1, or a number of rows such as { rows: 100 }",
  accepts: (value) => typeof value === "number" ? value >= 0 && value <= 1 : isOnly(value, "rows", whole(0)),
};
const UNPIVOTED: Validator = {
  wanted: 'a list of at least one name, or those to leave, as in { except: ["id"] }',
  accepts: (value) => NAMES.accepts(value) ? (value as string[]).length > 0 : isOnly(value, "except", NAMES),
};

/** Returns the plan of a method. */
export function planned(
  method: string,
  inputs: readonly Plan[],
  origin: Plan["origin"],
  { partitions }: PartitionOptions = {},
): Plan {
  return { method: `Table.${method}`, inputs, origin, partitions };
}

/** Plans `filter`. */
export function filter(input: Plan, condition: Expression): Plan {
  checkArgument("Table.filter", "condition", condition, EXPRESSION);
  return planned(
    "filter",
    [input],
    (formulaOf) => ({ kind: "filter", condition: formulaOf(partsOf(condition)) }),
  );
}

/** Plans `select`. */
export function select(input: Plan, columns: readonly (string | Expressions)[]): Plan {
  const assignments = assignmentsOf("Table.select", columns, { allowsNames: true });
  if (columns.every((one) => typeof one !== "string" && Object.keys(one).length === 0)) {
    throw wrongArgument("Table.select needs at least one column");
  }
  return planned(
    "select",
    [input],
    (formulaOf) => ({ kind: "select", columns: assignments(formulaOf), keepsOthers: false }),
  );
}

/** Plans `withColumns`. */
export function withColumns(input: Plan, columns: Expressions): Plan {
  const assignments = assignmentsOf("Table.withColumns", [columns]);
  return planned(
    "withColumns",
    [input],
    (formulaOf) => ({ kind: "select", columns: assignments(formulaOf), keepsOthers: true }),
  );
}

/** Plans `rename`. */
export function rename(input: Plan, given: Readonly<Record<string, string>>): Plan {
  checkArgument("Table.rename", "names", given, NEW_NAMES);
  const names = Object.entries(given);
  return planned("rename", [input], () => ({ kind: "rename", names }));
}

/** Plans `drop`. */
export function drop(input: Plan, names: readonly string[]): Plan {
  for (const name of names) checkArgument("Table.drop", "names", name, NAME);
  return planned("drop", [input], () => ({ kind: "drop", names }));
}

/** Plans `as`. */
export function as(input: Plan, columns: ParquetColumns): Plan {
  checkArgument("Table.as", "columns", columns, PARQUET_COLUMNS);
  const fields = declaredFields(columns);
  for (const { type } of fields) sqlTypeOf(type); // throws for a decimal that is too wide
  return planned("as", [input], () => ({ kind: "as", fields }));
}

/** Plans `derive`. */
export function derive(
  input: Plan,
  name: string,
  type: ParquetType,
  inputs: readonly Expression[],
  fn: Derived["fn"],
): Plan {
  const what = "Table.derive";
  checkArgument(what, "name", name, NAME);
  checkArgument(what, "type", type, PARQUET_COLUMNS.parts as Validator);
  checkArgument(what, "inputs", inputs, ARGUMENTS);
  const [declared, expressions] = [declaredFields({ type })[0]?.type as Declared, [...inputs]];
  const column = { name, type: sqlTypeOf(declared) };
  const plan = planned(
    "derive",
    [input],
    (formulaOf) => ({ kind: "derive", column, inputs: expressions.map(partsOf).map(formulaOf) }),
  );
  return { ...plan, derived: { type: declared, fn } };
}

/** Plans `aggregate`. */
export function aggregate(
  input: Plan,
  by: readonly (string | Expressions)[],
  columns: Expressions,
  options: PartitionOptions = {},
): Plan {
  const what = "Table.aggregate";
  checkArgument(what, "by", by, COLUMNS);
  const [keys, assignments] = [
    assignmentsOf(what, by, { allowsNames: true }),
    assignmentsOf(what, [columns]),
  ];
  if ([...by, columns].every((one) => typeof one !== "string" && Object.keys(one).length === 0)) {
    throw wrongArgument(`${what} needs at least one column`);
  }
  checkOptions(what, options, PARTITION_OPTIONS);
  return planned(
    "aggregate",
    [input],
    (formulaOf) => ({ kind: "aggregate", by: keys(formulaOf), columns: assignments(formulaOf) }),
    options,
  );
}

/** Plans `window`. */
export function window(
  input: Plan,
  by: readonly Key[],
  columns: Expressions,
  options: PartitionOptions,
): Plan {
  const what = "Table.window";
  checkArgument(what, "by", by, KEYS);
  const [keys, assignments] = [[...by], assignmentsOf(what, [columns])];
  if (by.length + Object.keys(columns).length === 0) throw wrongArgument(`${what} needs at least one column`);
  checkOptions(what, options, PARTITION_OPTIONS);
  return planned("window", [input], (formulaOf) => ({
    kind: "window",
    by: keys.map((key) => termOf(key, formulaOf)),
    columns: assignments(formulaOf),
  }), options);
}

/** Plans `distinct` of whole rows. */
export function distinct(input: Plan, options: PartitionOptions = {}): Plan {
  checkOptions("Table.distinct", options, PARTITION_OPTIONS);
  return planned("distinct", [input], () => ({ kind: "distinct" }), options);
}

/** Plans `distinct` on some keys. */
export function distinctOn(input: Plan, by: Key | readonly Key[], options: DistinctOptions = {}): Plan {
  const [what, keys] = ["Table.distinct", [by].flat()];
  checkArgument(what, "by", keys, KEYS);
  if (keys.length === 0) throw wrongArgument(`${what} needs at least one key. For whole rows, pass none`);
  checkOptions(what, options, DISTINCT_OPTIONS);
  const order = options.order && termsOf(what, options.order);
  return planned("distinct", [input], (formulaOf) => ({
    kind: "distinctOn",
    by: keys.map((key) => termOf(key, formulaOf)),
    order: order?.(formulaOf) ?? [],
  }), options);
}

/** Plans `join`. */
export function join(left: Plan, right: Plan, keys: JoinKeys, options: JoinOptions): Plan {
  const what = "Table.join";
  const on = pairsOf(what, keys);
  checkOptions(what, options, JOIN_OPTIONS);
  const { how = "inner", where, suffix } = options;
  if (how === "cross" && on.length > 0) throw wrongArgument(`${what}: a cross join has no keys. Pass []`);
  if (how !== "cross" && on.length === 0 && where === undefined) {
    throw wrongArgument(`${what} needs a key, the option "where", or { how: "cross" }`);
  }
  return planned("join", [left, right], (formulaOf) => ({
    kind: "join",
    on,
    how: how === "cross" ? "inner" : how,
    suffix,
    where: where === undefined ? undefined : formulaOf(partsOf(where)),
  }), options);
}

/** Plans `joinAsof`. */
export function joinAsof(left: Plan, right: Plan, time: JoinKeys, options: AsofOptions): Plan {
  const what = "Table.joinAsof";
  checkArgument(what, "on", time, either(NAME, recordOf('an object such as { at: "since" }', NAME, 1)));
  const times = pairsOf(what, time);
  if (times.length > 1) {
    throw wrongArgument(`${what} compares one column. Pass equal keys as the option "by"`);
  }
  checkOptions(what, options, ASOF_OPTIONS);
  const { by = [], how = "left", direction = "backward", suffix } = options;
  const [on, asof] = [[...pairsOf(what, by), ...times], direction === "backward" ? ">=" : "<="] as const;
  return planned("joinAsof", [left, right], () => ({ kind: "join", on, how, suffix, asof }), options);
}

/** Plans `sort`. */
export function sort(input: Plan, order: SortOrder, options: SortOptions): Plan {
  const terms = termsOf("Table.sort", order);
  checkOptions("Table.sort", options, SORT_OPTIONS);
  const { limit, partitions } = options;
  if (limit !== undefined && partitions !== undefined) {
    throw wrongArgument('Table.sort takes the option "limit" or "partitions", not both');
  }
  return planned("sort", [input], (formulaOf) => ({ kind: "sort", order: terms(formulaOf), limit }), options);
}

/** Plans `limit` or `offset`. */
export function slice(kind: "limit" | "offset", input: Plan, count: number): Plan {
  checkArgument(`Table.${kind}`, "count", count, whole(0));
  return planned(kind, [input], () => ({ kind, count }));
}

/** Plans `sample`. Without a seed it picks one now, so that all jobs of the Table agree. */
export function sample(input: Plan, given: number | { readonly rows: number }, options: SampleOptions): Plan {
  checkArgument("Table.sample", "size", given, SAMPLE_SIZE);
  checkOptions("Table.sample", options, { seed: whole(0) });
  const { seed = Math.floor(Math.random() * Number.MAX_SAFE_INTEGER) } = options;
  const size = typeof given === "number" ? { fraction: given } : { rows: given.rows };
  return planned("sample", [input], () => ({ kind: "sample", size, seed }));
}

/** Plans `unpivot`. */
export function unpivot(
  input: Plan,
  columns: readonly string[] | { readonly except: readonly string[] },
  options: UnpivotOptions,
): Plan {
  checkArgument("Table.unpivot", "columns", columns, UNPIVOTED);
  checkOptions("Table.unpivot", options, { name: NAME, value: NAME });
  const { name = "name", value = "value" } = options;
  const [names, isExcept] = "except" in columns ? [[...columns.except], true] : [[...columns], false];
  return planned("unpivot", [input], () => ({ kind: "unpivot", names, isExcept, into: { name, value } }));
}

/** Plans `explode`. */
export function explode(input: Plan, name: string, options: ExplodeOptions): Plan {
  checkArgument("Table.explode", "name", name, NAME);
  checkOptions("Table.explode", options, { keepEmpty: BOOLEAN });
  const { keepEmpty = false } = options;
  return planned("explode", [input], () => ({ kind: "explode", name, keepsEmpty: keepEmpty }));
}

/** Plans `concat` or `union`. */
export function concat(method: "concat" | "union", inputs: readonly Plan[]): Plan {
  const all = planned(method, inputs, () => ({ kind: "concat" }));
  return method === "concat" ? all : planned(method, [all], () => ({ kind: "distinct" }));
}

/** Plans `intersect` or `except`. */
export function compared(kind: "intersect" | "except", left: Plan, right: Plan, options: SetOptions): Plan {
  checkOptions(`Table.${kind}`, options, { all: BOOLEAN });
  const { all = false } = options;
  return planned(kind, [left, right], () => ({ kind, all }));
}

/** Whether a value is an object with only this property. */
function isOnly(value: unknown, name: string, part: Validator): boolean {
  return recordOf("", part, 1).accepts(value) && Object.keys(value as object).join() === name;
}
