/** Cuts a `SELECT` in two: a block computes some of its expressions, and the rest reads them as columns. */

import { planBlock } from "./blocks.ts";
import type { Catalog } from "./catalog.ts";
import { isByRow } from "./normal_form.ts";
import type { Draft } from "./relations.ts";
import { aliased, type From, identityOf, reference, rewritten, selectOf, type Tree, TRUE } from "./syntax.ts";

/** What remains to be planned of a `SELECT`. */
export interface Rows {
  readonly from: From;
  readonly where: Tree | null;
  /** The expressions that its last steps need. */
  readonly values: readonly Tree[];
  readonly qualify: Tree | null;
}

/** Named expressions, each of which is computed once. */
export class Projection {
  readonly items: Tree[] = [];
  readonly #catalog: Catalog;
  readonly #names = new Map<string, string>();

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
  }

  /** Returns the name of the column that has an expression. With `name`, that is a new column. */
  add(tree: Tree, name?: string): string {
    const identity = identityOf(tree);
    const known = this.#names.get(identity);
    if (known !== undefined && name === undefined) return known;
    const own = name ?? this.#catalog.newName();
    if (name === undefined) this.#catalog.meanings.set(own, tree);
    this.#names.set(identity, known ?? own);
    this.items.push(aliased(tree, own));
    return own;
  }

  /**
   * Adds the columns and subqueries of an expression, and returns the expression that reads them from here.
   */
  lift(tree: Tree): Tree {
    return rewritten(tree, (node) => {
      const isInput = node.subquery ? isByRow(node) : node.column_names !== undefined && !node.isParameter;
      return isInput ? reference(this.add(node)) : undefined;
    });
  }

  /** Returns the block that computes the expressions for some rows. */
  plan({ from, where }: Pick<Rows, "from" | "where">): Promise<Draft> {
    if (this.items.length === 0) this.add(TRUE);
    return planBlock(this.#catalog, selectOf(this.items, from, where));
  }
}
