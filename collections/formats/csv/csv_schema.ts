/** Gives the CSV files of one source the same columns, and lets each profit from what the others show. */

import { nameSearch, placesIn } from "../common/columns.ts";
import { type CsvColumn, type CsvLayout, textType } from "./csv_layout.ts";
import type { Split } from "../common/format.ts";
import { BadFileError, quoted } from "../common/reader.ts";

/**
 * Returns the splits with their final layouts.
 *
 * @throws {BadFileError} If neither a file nor a folder has a column that `columns` or `types` names.
 */
export function unifyCsv(splits: readonly Split[], folderColumns: readonly string[]): Split[] {
  const planned = [...new Set(splits.map(({ layout }) => layout as CsvLayout))];
  const [first] = splits;
  if (first === undefined) return [];
  const complete = first.options.columns === undefined ? withAllColumns(planned, first.options) : planned;
  checkPresent(first, complete, folderColumns);
  const withCommas = new Set(
    complete.flatMap(({ columns, delimiter }) =>
      columns.filter(({ numbers }) => numbers.decimal === ",").map(({ name }) => delimiter + name)
    ),
  );
  const final = new Map(complete.map((layout, i) => {
    // Where a column shows no separator, and the same column of a like file has commas, assume no points.
    const columns = layout.columns.map((column): CsvColumn =>
      column.numbers.basis === "assumed" && withCommas.has(layout.delimiter + column.name)
        ? { ...column, numbers: { decimal: ",", basis: "assumed" } }
        : column
    );
    return [planned[i], { ...layout, columns }];
  }));
  return splits.map((split) => ({ ...split, layout: final.get(split.layout as CsvLayout) }));
}

function checkPresent(
  { file }: Split,
  layouts: readonly CsvLayout[],
  folderColumns: readonly string[],
): void {
  const { columns = [], header = [] } = layouts[0] ?? {};
  const inFolders = nameSearch(folderColumns);
  const absent = columns.find(({ name }, i) =>
    inFolders(name).length === 0 && layouts.every(({ columns }) => columns[i]?.index === -1)
  );
  if (absent === undefined) return;
  const all = header.slice(0, 30).map(quoted).join(", ");
  throw new BadFileError(file, undefined, `the file has no column ${quoted(absent.name)}. It has ${all}.`);
}

/**
 * Adds the columns that only other files or the option `types` have, as empty ones. All get the spelling that
 * came first.
 */
function withAllColumns(layouts: readonly CsvLayout[], options: Split["options"]): CsvLayout[] {
  const all: { name: string }[] = [];
  const placed = layouts.map(({ columns }) =>
    new Map(
      placesIn(all, columns).map((place, i) => {
        const column = columns[i] as CsvColumn;
        return [place < 0 ? all.push({ name: column.name }) - 1 : place, column];
      }),
    )
  );
  const types = new Map(Object.entries(options.types ?? {}));
  for (const name of types.keys()) if (!all.some((column) => column.name === name)) all.push({ name });
  return layouts.map((layout, l) => ({
    ...layout,
    columns: all.map(({ name }, place): CsvColumn => ({
      index: -1,
      type: types.get(name) ?? textType(options),
      numbers: {},
      ...placed[l]?.get(place),
      name,
    })),
  }));
}
