/** The function of kind `preview`, which describes the arguments of a task. It runs no code of the user. */

import { inspect } from "node:util";
import { shortened } from "../../../../internal/shortened.ts";
import { isolated } from "../../../../protocol/framing/payload_copies.ts";
import { type CallLayout, ownArguments } from "../../../../protocol/messages/functions/call_layout.ts";
import { payloadOf, type PreviewRequest } from "../../../../protocol/messages/functions/input_preview.ts";
import {
  nameInProgram,
  type ValueType,
  withClassesNamed,
} from "../../../../protocol/values/clone/value_types.ts";
import { deserializeArguments, deserializeValue } from "../../../../protocol/values/serialize.ts";
import { placeInputs } from "../../substitute_dependencies.ts";

/** Maximum number of characters of a preview. */
const PREVIEW_MAX = 2000;
const STYLE = { depth: 4, maxArrayLength: 10, maxStringLength: 200, breakLength: 100 };

/** Returns a task's arguments as `console.log` would print them, shortened. */
export function previewOf(request: PreviewRequest): string {
  return shortened(inspect(argumentsOf(request), STYLE), PREVIEW_MAX);
}

/** Decodes a task's arguments for display. Instances of the program's classes get empty classes. */
export function argumentsOf({ layout, args, positions, inputs }: PreviewRequest): unknown[] {
  return withClassesNamed(new Map(layout.classes.map(standInFor)), () => {
    const given = args instanceof Uint8Array ? args : isolated(payloadOf(args));
    const all = deserializeArguments(given, ({ key }) => shownAs(`actor "${key}"`));
    placeInputs(all, positions, (index) => {
      const input = inputs[index] ?? "";
      return typeof input === "string" ? shownAs(input) : deserializeValue(isolated(payloadOf(input)));
    });
    return ownArguments(layout, all);
  });
}

function shownAs(text: string): object {
  return { [inspect.custom]: () => `<${text}>` };
}

/**
 * Returns an empty class with the name of a registered one. With a codec, it shows what `encode` returned.
 */
function standInFor([name, hasCodec]: CallLayout["classes"][number]): [string, ValueType] {
  const Class = Object.defineProperty(class {}, "name", { value: nameInProgram(name) });
  const codec = { encode: String, decode: (encoded: unknown) => Object.assign(new Class(), { encoded }) };
  return [name, { name, Class, codec: hasCodec ? codec : undefined }];
}
