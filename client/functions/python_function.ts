/**
 * Functions that Python workers run: a name to import, or source text.
 *
 * @module
 */

import { shortName } from "../../internal/short_names.ts";
import { PyGlobal, PyObject } from "../../protocol/pickle/pickle.ts";
import { encodePickle } from "../../protocol/pickle/pickle_encode.ts";
import { definedBy, EVAL } from "../../protocol/pickle/python_source.ts";
import { valueForPython } from "../../protocol/values/python_values.ts";
import { bodyHash } from "./body_hash.ts";
import type { NamedFunctionBody } from "./function_source.ts";

/** A function of Python, and the call that makes it on a worker. */
export interface PythonFunctionBody extends NamedFunctionBody {
  /** Description of the function; see `protocol/pickle/pickle.ts`. */
  readonly callable: PyGlobal | PyObject;
}

/** `module:function`. A lambda without arguments looks like it, too. */
const REFERENCE = /^(?!lambda:)([\w.]+):([\w.]+)$/u;
const DEFINITION = /^(?:async\s+)?def\s+(\w+)/gmu;

const PARTIAL = new PyObject(EVAL, ["lambda f, names: __import__('functools').partial(f, **names)"]);

/** Functions that each thread of Python keeps. The one that was used longest ago goes. */
const KEPT = 32;

/**
 * Runs source, and returns the function that its last statement defines or names. A thread runs it once: it
 * may be long, or load a model. Threads share nothing, so it may also open a connection.
 */
const MAKER = definedBy(
  "make",
  `
def make(source):
    import threading
    kept = vars(threading.current_thread()).setdefault("_dask_sources", {})
    kept[source] = kept.pop(source) if source in kept else define(source)
    if len(kept) > ${KEPT}:
        del kept[next(iter(kept))]
    return kept[source]

def define(source):
    import ast
    tree = ast.parse(source, "<task>")
    names = {"__name__": "__task__"}
    last = tree.body[-1] if tree.body else None
    if isinstance(last, ast.Expr):
        tree.body.pop()
    exec(compile(tree, "<task>", "exec"), names)
    if isinstance(last, ast.Expr):
        return eval(compile(ast.Expression(last.value), "<task>", "eval"), names)
    if not hasattr(last, "name"):
        raise TypeError("This source ends without a function: let its last statement make or name one")
    return names[last.name]
`,
);

/**
 * Returns the body of a Python function.
 *
 * @param text `module:function`, or source whose last statement is a function or an expression that is one.
 * @param keywords Keyword arguments of all its calls.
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
