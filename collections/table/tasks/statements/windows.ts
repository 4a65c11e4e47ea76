/** Plans window functions. Those that can share a shuffle are computed in one step. */

import { named, select } from "../common/sql_text.ts";
import type { Catalog } from "./catalog.ts";
import { keysOf } from "./modifiers.ts";
import { Projection, type Rows } from "./projection.ts";
import {
  connected,
  identityOf,
  operandsOf,
  ownNodesOf,
  print,
  reference,
  rewritten,
  type Tree,
} from "./syntax.ts";

/**
 * Returns the same rows, with columns in place of window functions, and with `QUALIFY` as their condition.
 */
export async function planWindows(catalog: Catalog, rows: Rows): Promise<Rows> {
  const windows = ownNodesOf([rows.values, rows.qualify]).filter((node) => node.class === "WINDOW");
  if (windows.length === 0) {
    const where = connected("AND", [rows.where, rows.qualify].flatMap((tree) => operandsOf("AND", tree)));
    return { ...rows, where, qualify: null };
  }
  // The shortest list of keys suits the most functions. Those without keys need one task, and so come last.
  const [keys = []] = windows.map(({ partitions = [] }) => partitions).filter(({ length }) => length > 0)
    .sort((a, b) => a.length - b.length);
  const isDue = ({ class: kind, partitions = [] }: Tree) =>
    kind === "WINDOW" && keys.every((key) => partitions.map(identityOf).includes(identityOf(key)));

  const [before, calls] = [new Projection(catalog), new Projection(catalog)];
  const names = keys.map((key) => before.add(key));
  const results = new Map(
    windows.filter(isDue).map((node) => [identityOf(before.lift(node)), calls.add(before.lift(node))]),
  );
  const rest = (tree: Tree) =>
    rewritten(before.lift(tree), (node) => {
      const name = node.class === "WINDOW" ? results.get(identityOf(node)) : undefined;
      return name === undefined ? undefined : reference(name);
    });
  const [values, qualify] = [rows.values.map(rest), rows.qualify && rest(rows.qualify)];

  const input = await before.plan(rows);
  const items = ["*"];
  for (const call of calls.items) items.push(named(await print(catalog.session, call), call.alias as string));
  const clause = select(items);
  const draft = catalog.after(input, {
    work: { kind: "groups", keys: keysOf(input.schema, names), clause },
    schema: await catalog.describeClauses(input.schema, clause),
    name: "window",
    description: names.length > 0
      ? `by [${await catalog.shown(keys)}]; shuffles whole groups`
      : "of all rows; runs as one task, because it has no PARTITION BY",
  });
  return await planWindows(catalog, { from: catalog.tableOf(draft), where: null, values, qualify });
}
