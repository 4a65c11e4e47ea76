/**
 * Finds out which arguments a function of a module only reads. Its client has no source of it; this thread
 * has, as soon as the module is imported.
 *
 * @module
 */

import { isLent, ownValue } from "../../../protocol/lent_arrays.ts";

/** A function, as far as it matters here. */
type AnyFunction = (...args: unknown[]) => unknown;

/** Bytes of copies that take as long as the parser to load: until then, this thread copies. */
const PARSER_BYTES = 16 * 2 ** 20;
let copiedBytes = 0;

/** Longer functions are not looked at: that would take longer than copies. */
const TEXT_LENGTH_MAX = 100_000;

/** Which arguments a function of a module only reads. */
export class ReadArguments {
  #indices: readonly unknown[] | undefined;
  /** Whether {@linkcode settle} has to be called before the next call. */
  isWanted = false;

  /**
   * Whether an array may be lent as this argument. As long as that is not known it may: {@linkcode settle}
   * copies it then.
   */
  includes(argument: unknown): boolean {
    if (this.#indices !== undefined) return this.#indices.includes(argument);
    this.isWanted = true;
    return true;
  }

  /** Returns the arguments for a call of `fn`, with copies of lent arrays that it does not only read. */
  async settle(fn: AnyFunction, args: readonly unknown[]): Promise<readonly unknown[]> {
    this.isWanted = false;
    const lent = args.filter(isLent) as ArrayBufferView[];
    if (lent.length === 0) return args;
    if (copiedBytes < PARSER_BYTES) {
      for (const { byteLength } of lent) copiedBytes += byteLength;
    }
    const indices = copiedBytes < PARSER_BYTES ? [] : this.#indices ??= await readArgumentsOf(fn);
    // A result that stands in several places is one object in all of them.
    const copied = new Set(args.filter((arg, i) => isLent(arg) && !indices.includes(i)));
    const copies = new Map(Array.from(copied, (arg) => [arg, ownValue(arg)]));
    return args.map((arg) => copies.get(arg) ?? arg);
  }
}

/** Returns the indices of the arguments that a function only reads; none if its text does not tell. */
async function readArgumentsOf(fn: AnyFunction): Promise<readonly number[]> {
  const text = Function.prototype.toString.call(fn);
  if (text.length > TEXT_LENGTH_MAX) return [];
  try {
    const { parseFunction } = await import("../../../internal/syntax/parse_function.ts");
    const { findReadParameters } = await import("../../../internal/syntax/read_parameters.ts");
    const node = parseFunction(text)?.node;
    if (node === undefined || node.type === "ClassExpression" || node["generator"] === true) return [];
    return findReadParameters(node, NO_GLOBALS);
  } catch { // native code, or a parser that this process may not load
    return [];
  }
}

/** The module may have something of its own by any name. */
const NO_GLOBALS: ReadonlySet<string> = new Set();
