/**
 * Random statements over the tables of `awkward_tables.ts`. Each has one right set of rows, and computes
 * nothing that can overflow.
 */

/** Values of one kind can be compared. `integer` also compares with `number`. */
type Kind = "integer" | "number" | "text" | "time" | "list";

interface Value {
  readonly sql: string;
  readonly kind: Kind;
}

/** What can follow `FROM`, or a whole `SELECT`. Its first column is an integer. */
interface Relation {
  readonly sql: string;
  readonly columns: readonly Value[];
}

const KINDS: readonly [string, Kind][] = [
  ["k", "integer"],
  ["id", "integer"],
  ["g", "integer"],
  ["n", "integer"],
  ["d", "number"],
  ["f", "number"],
  ["s", "text"],
  ["t", "time"],
  ["m", "time"],
  ["l", "list"],
];

const CONSTANTS: Record<Kind, readonly string[]> = {
  integer: ["1", "0", "3", "20"],
  number: ["1", "0", "1.5"],
  text: ["'a'", "''", "'é'"],
  time: ["date '2024-02-29'", "timestamp '2024-02-29 00:00:00.000001'"],
  list: ["[1]", "[1, 2]"],
};

const integer = (sql: string): Value => ({ sql, kind: "integer" });
const familyOf = (kind: Kind) => kind === "number" ? "integer" : kind;
const listOf = (values: readonly Value[]) => values.map(({ sql }) => sql).join(", ");

/**
 * Returns a statement.
 *
 * @param below Chooses a whole number from 0 to `count - 1`.
 * @param widest The length that one of its lists of columns, aggregates or keys may have.
 */
export function randomStatement(below: (count: number) => number, widest: number): string {
  const pick = <T>(items: readonly T[]) => items[below(items.length)] as T;
  const oneOf = <T>(...makers: (() => T)[]) => pick(makers)();
  const rarely = (oneIn: number) => below(oneIn) === oneIn - 1;
  const some = <T>(most: number, make: () => T) => Array.from({ length: 1 + below(most) }, make);
  const ctes: (Relation & { name: string })[] = [];
  let [aliases, tablesLeft] = [0, 5];
  // They are slow, so a statement has at most one long list, and reads the table of many files at most once.
  let [hasLongList, hasManyFiles] = [false, false];

  const ofKind = (columns: readonly Value[], kind: Kind) => columns.filter((one) => one.kind === kind);
  const anInteger = (columns: readonly Value[]) => pick(ofKind(columns, "integer"));

  function aliased(sql: string, columns: readonly (readonly [string, Kind])[]): Relation {
    const alias = `t${aliases++}`;
    return {
      sql: `${sql} ${alias}`,
      columns: columns.map(([name, kind]) => ({ sql: `${alias}.${name}`, kind })),
    };
  }
  const named = (sql: string, { columns }: Relation) =>
    aliased(sql, columns.map(({ kind }, i) => [`c${i}`, kind]));

  function table(): Relation {
    tablesLeft--;
    if (ctes.length > 0 && rarely(2)) {
      const cte = pick(ctes);
      return named(cte.name, cte);
    }
    if (!hasManyFiles && rarely(40)) {
      hasManyFiles = true;
      return aliased("many", KINDS);
    }
    return aliased(rarely(30) ? pick(["one", "nothing"]) : pick(["a", "b", "c"]), KINDS);
  }

  function expression(columns: readonly Value[], of = pick(columns)): Value {
    if (!rarely(4)) return of;
    const sql = oneOf(
      () => `coalesce(${of.sql}, ${pick(CONSTANTS[of.kind])})`,
      () => `nullif(${of.sql}, ${pick(CONSTANTS[of.kind])})`,
      () => `case when ${filter(columns)} then ${of.sql} else ${pick(ofKind(columns, of.kind)).sql} end`,
      () => of.kind === "integer" ? `${of.sql} % 3` : of.kind === "text" ? `lower(${of.sql})` : of.sql,
    );
    return { sql, kind: of.kind };
  }

  /** Usually returns no values, and else up to `widest` different ones, which are often all of one kind. */
  function longList(columns: readonly Value[], oneIn: number): Value[] {
    if (hasLongList || !rarely(oneIn)) return [];
    hasLongList = true;
    const sources = rarely(2) ? columns : ofKind(columns, pick(columns).kind);
    return Array.from({ length: widest - below(Math.ceil(widest * pick([0.25, 1]))) }, (_, i) => {
      const { sql, kind } = pick(sources);
      return { sql: `case when ${anInteger(columns).sql} % ${i + 2} <> 1 then ${sql} end`, kind };
    });
  }

  function filter(columns: readonly Value[]): string {
    const { sql, kind } = pick(columns);
    return oneOf(
      () => `${sql} ${pick(["<=", ">=", "<>", "="])} ${pick(CONSTANTS[kind])}`,
      () => `${sql} is ${pick(["not null", "not null", "null"])}`,
      () => `${anInteger(columns).sql} % 3 <> 0`,
      () => `coalesce(${anInteger(columns).sql}, 0) < 3`,
      () => `${sql} ${pick(["in", "not in"])} (${CONSTANTS[kind].join(", ")})`,
      () => pair(columns, columns).join(pick([" <= ", " = ", " <> "])),
      () => `(${filter(columns)} or ${filter(columns)})`,
      () => `${sql} is distinct from ${pick(CONSTANTS[kind])}`,
    );
  }

  /** Returns a value of each side, which can be compared. */
  function pair(left: readonly Value[], right: readonly Value[]): [string, string] {
    const matches = ({ kind }: Value) => right.filter((one) => familyOf(one.kind) === familyOf(kind));
    const isAny = rarely(3);
    const first = isAny ? pick(left.filter((one) => matches(one).length > 0)) : anInteger(left);
    const second = isAny ? pick(matches(first)) : anInteger(right);
    return rarely(5) ? [expression(left, first).sql, expression(right, second).sql] : [first.sql, second.sql];
  }

  function link(left: readonly Value[], right: readonly Value[]): string {
    const equality = () => pair(left, right).join(" = ");
    if (!rarely(4)) return equality();
    return oneOf(
      () => `${equality()} and ${equality()}`,
      () =>
        [
          equality(),
          ...longList(ofKind(left, "integer"), 8).map(({ sql }) =>
            `${sql} is not distinct from ${anInteger(right).sql}`
          ),
        ]
          .join(" and "),
      () => pair(left, right).join(" is not distinct from "),
      () => `(${equality()} or ${equality()})`,
      () => pair(left, right).join(" < "),
    );
  }

  function source(depth: number): Relation {
    if (depth === 0 || tablesLeft <= 0 || !rarely(3)) return table();
    const inner = select(depth - 1);
    return named(`(${inner.sql})`, inner);
  }

  function from(depth: number): Relation {
    let left = source(depth);
    for (let joins = below(3); joins > 0 && tablesLeft > 0; joins--) {
      const right = depth > 0 && rarely(8) ? from(depth - 1) : source(depth);
      const how = pick(["inner", "left", "inner", "left", "right", "full", "semi", "anti"]);
      const both = [...left.columns, ...right.columns];
      const on = link(left.columns, right.columns) + (rarely(3) ? ` and ${filter(both)}` : "");
      left = {
        sql: `(${left.sql} ${how} join ${right.sql} on ${on})`,
        columns: how === "semi" || how === "anti" ? left.columns : both,
      };
    }
    return left;
  }

  /** Returns the `FROM` and `WHERE` of a subquery, which may use the columns `outer`. */
  function correlated(depth: number, outer: readonly Value[]): Relation {
    const { sql, columns } = rarely(4) ? from(depth) : source(depth);
    const conditions = [rarely(3) ? "true" : link(columns, outer), ...where(depth, columns)];
    return { sql: `from ${sql} where ${conditions.join(" and ")}`, columns };
  }

  function scalar(depth: number, outer: readonly Value[]): Value {
    const { sql, columns } = correlated(depth, outer);
    const value = anInteger(columns).sql;
    return integer(pick([
      `(select count(*) ${sql})`,
      `(select max(${value}) ${sql})`,
      `(select ${value} ${sql} order by 1 limit 1)`,
    ]));
  }

  function subqueryCondition(depth: number, outer: readonly Value[]): string {
    if (rarely(5)) return `${anInteger(outer).sql} ${pick(["<=", "=", ">"])} ${scalar(depth, outer).sql}`;
    const { sql, columns } = correlated(depth, outer);
    if (!rarely(2)) return `${pick(["exists", "not exists"])} (${sql})`;
    const [ours, theirs] = pair(outer, columns);
    return `(${ours}) ${pick(["in", "not in", "in", "not in", ">= all", "< any"])} (select ${theirs} ${sql})`;
  }

  function where(depth: number, columns: readonly Value[]): string[] {
    const conditions = rarely(3) ? [filter(columns)] : [];
    if (depth === 0 || tablesLeft <= 0 || !rarely(3)) return conditions;
    const condition = subqueryCondition(depth - 1, columns);
    return [...conditions, rarely(4) ? `(${condition} or ${filter(columns)})` : condition];
  }

  /** Returns the `FROM` and `WHERE` of a block. */
  function rows(depth: number): Relation {
    let { sql, columns } = from(depth);
    const conditions = [];
    if (tablesLeft > 0 && rarely(5)) {
      const other = source(depth);
      conditions.push(link(columns, other.columns));
      [sql, columns] = [`${sql}, ${other.sql}`, [...columns, ...other.columns]];
    }
    if (tablesLeft > 0 && rarely(15)) {
      const inner = correlated(0, columns);
      const other = aliased(`lateral (select ${anInteger(inner.columns).sql} as v ${inner.sql})`, [
        ["v", "integer"],
      ]);
      [sql, columns] = [`${sql}, ${other.sql}`, [...columns, ...other.columns]];
    }
    conditions.push(...where(depth, columns));
    return {
      sql: `from ${sql}${conditions.length > 0 ? ` where ${conditions.join(" and ")}` : ""}`,
      columns,
    };
  }

  /**
   * @param kinds The number of aggregates to choose from: with 1 all are distinct, with 6 all can be split.
   */
  function aggregate(columns: readonly Value[], { sql, kind } = expression(columns), kinds = 8): Value {
    const only = () => rarely(5) ? ` filter (where ${filter(columns)})` : "";
    const makers: (() => Value)[] = [
      () => integer(`count(distinct ${sql})${only()}`),
      () => integer(`count(*)${only()}`),
      () => integer(`count(${sql})`),
      () => integer(`sum(${anInteger(columns).sql})${only()}`),
      () => ({ sql: `${pick(["min", "max"])}(${sql})${only()}`, kind }),
      () => integer(`sum(distinct ${anInteger(columns).sql})`),
      () => ({ sql: `quantile_disc(${sql}, 0.5)`, kind }),
      () => ({ sql: `first(${sql} order by ${sql} desc)`, kind }),
    ];
    return oneOf(...makers.slice(0, kinds));
  }

  function window(columns: readonly Value[], shared: Value): Value {
    const keys = oneOf(
      () => [shared],
      () => [shared, pick(columns), ...longList(columns, 20)],
      () => [expression(columns)],
      () => [],
    );
    const partition = keys.length > 0 ? `partition by ${listOf(keys)}` : "";
    const call = pick(["count(*)", "rank()", "dense_rank()", `sum(${anInteger(columns).sql})`]);
    return integer(`${call} over (${partition}${rarely(2) ? ` order by ${pick(columns).sql}` : ""})`);
  }

  function block(items: readonly Value[], rest: string, modifier = ""): Relation {
    const list = items.map(({ sql }, i) => `${sql} as c${i}`).join(", ");
    return { sql: `select ${modifier}${list} ${rest}`, columns: items };
  }

  const direction = () => pick(["", " desc", " nulls first", " desc nulls first"]);
  const limit = () => ` limit ${pick([5, 1, 20, 9])}${rarely(3) ? ` offset ${pick([1, 3])}` : ""}`;

  function grouped({ sql, columns }: Relation): Relation {
    const [values, kinds] = [longList(columns, 16), pick([1, 1, 6, 8])];
    const totals = [
      integer("count(*)"),
      ...some(2, () => aggregate(columns, undefined, values.length > 0 ? 6 : 8)),
      ...values.map((value) => aggregate(columns, value, kinds)),
    ];
    const having = rarely(4) ? ` having count(*) ${pick(["> 1", "< 3"])}` : "";
    if (rarely(4)) return block(totals, sql + having);
    const keys = [expression(columns, anInteger(columns)), ...rarely(2) ? [expression(columns)] : []];
    if (rarely(8)) keys.push(pick(keys));
    const hasSubquery = tablesLeft > 0 && rarely(8);
    if (hasSubquery) keys.push(integer(`(${anInteger(columns).sql} < ${scalar(0, columns).sql})::integer`));
    keys.push(...longList(columns, 30));
    const isHidden = columns.some(({ sql }) => /\.c\d/.test(sql)); // a column hides an alias
    const terms = keys.map(({ sql }, i) => !rarely(4) ? sql : isHidden || rarely(2) ? `${i + 1}` : `c${i}`);
    // The keys after the second are rolled up together, or there would be too many sets.
    const levels = [...terms.slice(0, 2), ...terms.length > 2 ? [`(${terms.slice(2).join(", ")})`] : []];
    const by = rarely(4)
      ? `${pick(["rollup", "cube"])} (${levels.join(", ")})`
      : hasSubquery || rarely(2)
      ? terms.join(", ")
      : "all";
    return block([...keys, ...totals.slice(below(2))], `${sql} group by ${by}${having}`);
  }

  function combined(depth: number): Relation {
    const [left, right] = [rows(depth), rows(depth)];
    const pairs = [[anInteger(left.columns), anInteger(right.columns)] as const];
    const second = pick(left.columns);
    const others = right.columns.filter(({ kind }) => familyOf(kind) === familyOf(second.kind));
    if (others.length > 0 && rarely(2)) pairs.push([second, pick(others)]);
    const how = pick([
      "union all",
      "union all",
      "union",
      "except",
      "intersect",
      "except all",
      "intersect all",
    ]);
    const sides = [left, right].map(({ sql }, i) => block(pairs.map((both) => both[i] as Value), sql).sql);
    return {
      sql: sides.join(` ${how} `),
      columns: pairs.map(([a, b]) => a.kind === b.kind ? a : { ...a, kind: "number" }),
    };
  }

  function select(depth: number, isOutermost = false): Relation {
    const plain = (modifier: string, more = (_: readonly Value[], __: Value): Value[] => []) => {
      const { sql, columns } = rows(depth);
      const first = expression(columns, anInteger(columns));
      const others = [...some(3, () => expression(columns)), ...longList(columns, 50)];
      return block([first, ...others, ...more(columns, first)], sql, modifier);
    };
    const inner = oneOf(
      () => plain(""),
      () => plain(""),
      () => grouped(rows(depth)),
      () => grouped(rows(depth)),
      () => plain("distinct "),
      () => {
        const windowed = plain("", (columns, first) => some(2, () => window(columns, first)));
        const qualify = rarely(3) ? ` qualify ${windowed.columns.at(-1)?.sql} <= 5` : "";
        return { ...windowed, sql: windowed.sql + qualify };
      },
      () => combined(depth),
      () => plain("", (columns) => [scalar(0, columns)]),
      () => plain("", (columns) => [integer(`(${subqueryCondition(0, columns)})::integer`)]),
    );
    if (!rarely(isOutermost ? 2 : 6)) return inner;
    // Inside of a statement, a limit must not choose among ties.
    const positions = isOutermost ? some(2, () => below(inner.columns.length)) : [...inner.columns.keys()];
    const order = positions.map((i) => `${pick([`c${i}`, i + 1])}${direction()}`).join(", ");
    return { ...inner, sql: `${inner.sql} order by ${order}${isOutermost && !rarely(2) ? "" : limit()}` };
  }

  /** Its floats depend on the order of the rows, so nothing may compare or sort them. */
  function summary(): string {
    const { sql, columns } = rows(2);
    const value = () => pick(columns.filter(({ kind }) => familyOf(kind) === "integer")).sql;
    const small = `${anInteger(columns).sql} % 100`;
    const totals = `avg(abs(${value()})), sum(abs(${value()})), stddev(${small}), median(${small})`;
    return `select ${rarely(2) ? `${pick(columns).sql}, ` : ""}${totals} ${sql} group by all`;
  }

  const definitions = Array.from({ length: pick([0, 0, 0, 1, 1, 2]) }, (_, i) => {
    tablesLeft = 2;
    const cte = { ...select(1), name: `w${i}` };
    ctes.push(cte);
    return `${cte.name} as ${pick(["", "", "materialized ", "not materialized "])}(${cte.sql})`;
  });
  tablesLeft = definitions.length > 0 ? 3 : 4;
  const main = rarely(12) ? summary() : select(2, true).sql;
  return definitions.length > 0 ? `with ${definitions.join(", ")} ${main}` : main;
}
