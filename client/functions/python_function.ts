/** Functions for Python workers, given as an importable name or as source code. */

import { shortName } from "../../internal/short_names.ts";
import { PyGlobal, PyObject } from "../../protocol/pickle/decode.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { definedBy, EVAL } from "../../protocol/pickle/function_from_source.ts";
import { valueForPython } from "../../protocol/values/python/convert.ts";
import { bodyHash } from "./common/body_hash.ts";
import { MAKE_FUNCTION_PY } from "./embedded.generated.ts";
import type { NamedFunctionBody } from "./function_source.ts";

/** A serialized Python function. */
export interface PythonFunctionBody extends NamedFunctionBody {
  /** The expression that creates the function on a worker; see `protocol/pickle/decode.ts`. */
  readonly callable: PyGlobal | PyObject;
}

/** Matches `module:function`, but not `lambda:x`, which has the same shape. */
const REFERENCE = /^(?!lambda:)([\w.]+):([\w.]+)$/u;
const DEFINITION = /^(?:async\s+)?def\s+(\w+)/gmu;

const PARTIAL = new PyObject(EVAL, ["lambda f, names: __import__('functools').partial(f, **names)"]);

/** The Python function that turns source into a function. */
const MAKER = definedBy("make", MAKE_FUNCTION_PY);

/**
 * Serializes a Python function.
 *
 * @param text `module:function`, or source whose last statement defines a function or evaluates to one.
 * @param keywords Keyword arguments for all calls.
 * @throws {SerializationError} If a keyword argument can't be passed to Python.
 */
export function pythonFunction(
  text: string,
  keywords: Readonly<Record<string, unknown>>,
): PythonFunctionBody {
  const [, module = "", path = ""] = REFERENCE.exec(text) ?? [];
  const isSource = module === "";
  const plain = isSource ? new PyObject(MAKER, [text]) : new PyGlobal(module, path);
  const hasKeywords = Object.keys(keywords).length > 0;
  const callable = hasKeywords ? new PyObject(PARTIAL, [plain, valueForPython(keywords, "keywords")]) : plain;
  const name = isSource ? [...text.matchAll(DEFINITION)].at(-1)?.[1] : path.split(".").at(-1);
  const body = encodePickle(callable);
  return { hash: bodyHash(body), body, name: shortName(name ?? "", "lambda"), callable };
}
