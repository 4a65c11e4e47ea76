/**
 * Writes the statement of `describe`, which has a row for each column of its input.
 *
 * Its quartiles are exact, yet no task gets a whole column, as it would with `quantile_cont`. One pass counts
 * the numbers in narrow ranges, which tells in which range each quartile is. A second sorts only those.
 * `approx_quantile` is no substitute: its third quartile of 1, 2, 3, 4 and 100 is 28.
 */

import type { Column, Operator, Schema } from "../common/contract.ts";
import { identifier, isNumeric, literal, RESERVED } from "../common/sql_text.ts";

const INPUT = `${RESERVED}described`;
const QUARTILES = { q25: 0.25, median: 0.5, q75: 0.75 };

/** The types whose least and greatest value say nothing. */
const UNORDERED = /^(?:STRUCT|TUPLE|MAP|UNION|VARIANT|GEOMETRY|JSON|BLOB)\b|\]$/;

/** Returns the operator that computes the statistics of these columns. */
export function statisticsOf(input: Schema): Operator & { readonly kind: "query" } {
  const text = `
    select name, type, count, nulls, min, max, mean, std, ${Object.keys(QUARTILES)}
    from (${totalsOf(input)}) left join (${quartilesOf(input)}) using (position) order by position`;
  return { kind: "query", statement: { text, parameters: [] }, tables: [INPUT] };
}

/**
 * Returns a query with the position, name and type of each column, and all but its quartiles.
 *
 * Planning takes long for each aggregate, so the columns of one type share theirs: the first column of each
 * type goes into the group with the `slot` 0, the second into the next, and so on.
 */
function totalsOf(input: Schema): string {
  const columns = input.map((column, position) => ({ ...column, position }));
  const kinds = [...Map.groupBy(columns, ({ type }) => UNORDERED.test(type) ? undefined : type)];
  const slots = Array.from({ length: Math.max(...kinds.map(([, { length }]) => length)) }, (_, slot) => slot);
  const values = kinds.map(([type, own], kind) => {
    const items = own.map(valueOf).map((value) => type ? value : `if(${value} is null, null, true)`);
    return `unnest([${items}]) as v${kind}`;
  });
  const forEachKind = (takes: (type: string | undefined) => boolean, of: (value: string) => string) =>
    `[${kinds.map(([type], kind) => takes(type) ? of(`v${kind}`) : "null")}]`;
  const hasNumbers = (type = "") => isNumeric(type);
  const groups = `
    select slot, count(*) as total, ${forEachKind(() => true, (v) => `count(${v})`)} as counts,
      ${forEachKind(Boolean, (v) => `min(${v})::varchar`)}::varchar[] as mins,
      ${forEachKind(Boolean, (v) => `max(${v})::varchar`)}::varchar[] as maxes,
      ${forEachKind(hasNumbers, (v) => `avg(${v})`)}::double[] as means,
      ${forEachKind(hasNumbers, (v) => `stddev(${v}::double)`)}::double[] as stds
    from (select unnest([${slots}]) as slot, ${values} from ${INPUT}) group by slot`;
  const rows = kinds.flatMap(([, own], kind) =>
    own.map(({ position, name, type }, slot) =>
      `(${[position, literal(name), literal(type), kind + 1, slot]})`
    )
  );
  return `
    select position, name, type, coalesce(counts[kind], 0) as count, coalesce(total - counts[kind], 0) as nulls,
      mins[kind] as min, maxes[kind] as max, means[kind] as mean, stds[kind] as std
    from (values ${rows}) as columns(position, name, type, kind, slot) left join (${groups}) using (slot)`;
}

function valueOf({ name }: Column): string {
  return `${INPUT}.${identifier(name)}`;
}

/** Returns a query with the position and the quartiles of each column that has numbers. */
function quartilesOf(input: Schema): string {
  const columns = [...input.entries()].filter(([, { type }]) => isNumeric(type));
  if (columns.length === 0) {
    return `select -1 as position, ${Object.keys(QUARTILES).map((name) => `null::double as ${name}`)}`;
  }
  const numbers = `
    select position, value, ${rangeOf("value")} as range from (
      select unnest([${columns.map(([position]) => position)}]) as position,
        unnest([${columns.map(([, column]) => `${valueOf(column)}::double`)}]) as value
      from ${INPUT}
    ) where value is not null`;
  // A quartile lies between the values at the two whole ranks around its own. Ranks count from 0.
  const ranks = Object.entries(QUARTILES).map(([name, share]) => (
    { name, rank: `(${share}::double * (total - 1))` }
  ));
  const ranges = `
    select position, range, total, upto - n as below from (
      select *, sum(n) over (partition by position) as total,
        sum(n) over (partition by position order by range) as upto
      from (select position, range, count(*) as n from (${numbers}) group by all)
    ) where ${ranks.map(({ rank }) => `upto > floor(${rank}) and upto - n <= ceil(${rank})`).join(" or ")}`;
  const values = `
    select position, total, value, below + sum(n) over (partition by position, range order by value) as upto
    from (
      select position, range, total, below, value, count(*) as n
      from (${numbers}) join (${ranges}) using (position, range) group by all
    )`;
  const quartiles = ranks.map(({ name, rank }) => {
    const [low, high] = ["floor", "ceil"].map((to) => `min(value) filter (upto > ${to}(${rank}))`);
    const part = `(${rank} - floor(${rank}))`;
    return `if(${low} = ${high}, ${low}, ${low} * (1 - ${part}) + ${high} * ${part}) as ${name}`;
  });
  return `select position, ${quartiles} from (${values}) group by position, total`;
}

/**
 * Returns the range of a number, as that number rounded to 12 significant bits (Veltkamp's splitting). Unlike
 * a logarithm, this never decreases and is the same on all machines.
 */
function rangeOf(value: string): string {
  const finite = `least(greatest(${value}, -1e290), 1e290)`; // so that the product does not overflow
  const scaled = `${finite} * ${2 ** 41 + 1}::double`;
  return `${scaled} - (${scaled} - ${finite})`;
}
