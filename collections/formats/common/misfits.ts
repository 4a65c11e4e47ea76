/** The errors for values that do not fit an inferred type, with the options that cure them. */

import { BadValue } from "./columns.ts";
import type { ParquetType } from "./parquet_columns.ts";
import { quoted } from "./reader.ts";
import { isUntyped, type Shape, typeOfShape } from "./shapes.ts";

/**
 * Returns the fault of a value that its column's inferred type does not hold.
 *
 * @param wider The union of the column's `shape` and that of the value.
 */
export function misfit(name: string, shape: Shape, wider: Shape): BadValue | undefined { // hot: per value
  if (wider === shape) return undefined;
  const [inferred, needed] = [typeOfShape(shape), typeOfShape(wider)];
  if (JSON.stringify(inferred) === JSON.stringify(needed)) return undefined;
  if (isUntyped(wider) && shape !== "null" && shape !== "string" && typeof inferred === "string") {
    return new BadValue(
      `does not fit the type ${nameOf(inferred)} of most values. To read the column as it is ` +
        `written, pass ${typesOption(name, needed)}. Or correct the value, or leave out such rows with ` +
        `${typesOption(name, inferred)} and { badRows: "skip" }.`,
      true,
    );
  }
  const reason = shape === "null"
    ? "may not be text, and a sample of the files had no value to show the type"
    : `does not fit the type ${typeof inferred === "string" ? `${nameOf(inferred)} ` : ""}` +
      "that was inferred from a sample of the files";
  return new BadValue(`${reason}. Pass ${typesOption(name, needed)}, or raise sampleSize.`, true);
}

/** Returns the option that gives a column a type, for a message. A nested type is advised as `"json"`. */
export function typesOption(name: string, type: ParquetType): string {
  return `{ types: { ${quoted(name)}: "${typeof type === "string" ? nameOf(type) : "json"}" } }`;
}

function nameOf(type: string): string {
  return type.replace("?", "");
}
