/** Rewrites the advice that errors have for programs as the flags of `dask sql`. */

const OPTIONS = "badRows|comment|dateFormat|decimal|delimiter|encoding|escape|quote|shortRows|skipLines";

/** An option of a reader with a value, such as `{ badRows: "skip" }`. */
const OPTION = new RegExp(String.raw`\{ (${OPTIONS}): (?:"([\w./-]+)"|(\w+|'"')|("[^"']+")) \}`, "g");

/** Returns an error's message with flags in place of options and functions. */
export function inTermsOfFlags(message: string): string {
  return message.replace(/^query: /, "")
    .replace(/Read files with readParquet.* to query/, "Name files with --table NAME=PATH")
    .replaceAll("{ overwrite: true }", "--overwrite")
    .replaceAll(
      OPTION,
      (_, name, word, plain, json) => `--option NAME.${name}=${word ?? plain ?? `'${json}'`}`,
    );
}
