/** Replaces the bare specifiers in a function's source by what they mean in the client program. */

import { isStopPoints } from "../../../../protocol/messages/types/cancellation_points.ts";
import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import { allChecks, type Imported, type Located, prepareImport } from "./import_function.ts";
import { FunctionLoadError } from "./load_error.ts";

type Fields = Readonly<Record<string, unknown>>;

/**
 * An entry of the field `specifiers`: the offsets of a literal in the source, and the module that it names.
 */
type Specifier = readonly [start: number, end: number, target: Fields];

/**
 * Returns the fields of a body of kind `source`, with its `specifiers` applied to `source` and `stops`.
 *
 * @throws {FunctionLoadError} If the body is damaged, or a module can't be prepared.
 */
export async function withSpecifiers(
  fields: Fields,
): Promise<{ readonly fields: Fields } & Pick<Imported, "check">> {
  const { specifiers = [], source: given, stops: places } = fields;
  if (!Array.isArray(specifiers) || !specifiers.every(isSpecifier)) {
    throw new FunctionLoadError(`Cannot load a function: its field "specifiers" is damaged`);
  }
  if (typeof given !== "string") return { fields };
  let source = given;
  let stops = isStopPoints(places, source.length) ? places : [];
  const modules: Located[] = [];
  // Replace from the end, so that the earlier offsets stay valid.
  for (const [start, end, target] of specifiers.toReversed()) {
    const module = await prepareImport(target);
    modules.push(module);
    const literal = JSON.stringify(module.specifier);
    source = source.slice(0, start) + literal + source.slice(end);
    stops = stops.map((value, i) =>
      i % 2 === 0 && value >= end ? value + literal.length - (end - start) : value
    );
  }
  return { fields: { ...fields, source, stops }, check: allChecks(modules) };
}

function isSpecifier(entry: unknown): entry is Specifier {
  return Array.isArray(entry) && Number.isInteger(entry[0]) && Number.isInteger(entry[1]) &&
    isRecord(entry[2]);
}
