/** Rewrites the advice that errors have for programs as the flags of `dask sql`. */

import type { Input } from "./inputs.ts";

const OPTIONS =
  "badRows|comment|dateFormat|decimal|delimiter|encoding|escape|header|nulls|quote|shortRows|skipLines";

/** An option of a reader with a value, such as `{ badRows: "skip" }`. */
const OPTION = new RegExp(
  String.raw`\{ (${OPTIONS}): (?:"([\w./-]+)"|(\w+)|'(")'|("[^"']+"|\["[^"']+"\])) \}`,
  "g",
);

/** The option `types` with one column. Its name is JSON. */
const TYPES = /\{ types: \{ ("(?:[^"\\]|\\.)*"): "([^"]+)" \} \}/g;

const PHRASES: readonly (readonly [RegExp, string])[] = [
  [/^(?:query|read(?:Csv|Ndjson|Parquet)): /, ""],
  [/Read files with readParquet.* to query/, "Name files with --table NAME=PATH"],
  [/\{ overwrite: true \}/, "--overwrite"],
  [/pass \{ singleFile: true \}/, "give it an ending such as .csv"],
  [/(?<=[Pp]ass )columns\b/, "--columns"],
  [/a Table, call its schema\(\)/, "a table, select typeof(columns(*)) from it"],
  [/call writeParquet on the result/, "add --output PATH"],
  [/Pass the value with sql`.*`/, "Write the value into the statement"],
  [/to pass a value, write sql`.*`/, "a statement can't have parameters. Write their values into it"],
];

/** Returns an error's message with flags in place of options and functions. */
export function inTermsOfFlags(message: string, inputs: readonly Input[]): string {
  const tables = tablesMeantBy(message, inputs);
  const forEach = (flag: string, rest: string) =>
    tables.map(({ name }) => `--${flag} ${forShell(name + rest)}`).join(" or ");
  return PHRASES.reduce((text, [phrase, flags]) => text.replace(phrase, flags), message)
    .replaceAll(
      OPTION,
      (_, option, word, plain, quote, json) =>
        forEach("option", `.${option}=${word ?? plain ?? quote ?? json}`),
    )
    .replaceAll(TYPES, (_, column, type) => forEach("types", `=${column.replaceAll('\\"', '""')} ${type}`))
    .replace(/(?<=raise )sampleSize/, () => forEach("option", ".sampleSize"));
}

/** Returns the tables with a path that fits the file in a message, or all if that shows none. */
function tablesMeantBy(message: string, inputs: readonly Input[]): readonly Input[] {
  const fits = (path: string): boolean =>
    path.replace(/^(?:\.\.?[/\\])+/, "").split(/[*?]|\[.*?\]|\{.*?\}/).every((part) =>
      message.includes(part)
    );
  const fitting = inputs.filter(({ paths }) => paths.some(fits));
  return fitting.length > 0 ? fitting : inputs;
}

function forShell(text: string): string {
  return /^[\w./=-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
