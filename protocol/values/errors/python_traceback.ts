/** Reads the tracebacks of Python's exceptions, as `tblib` pickles them. */

import { PyObject } from "../../pickle/decode.ts";
import { pythonNameOf } from "../python/convert.ts";

/** Maximum number of frames read. A deep recursion has thousands. */
const FRAMES_MAX = 100;

/**
 * Finds the traceback among the arguments of a pickled exception, and formats it as a JavaScript stack trace,
 * innermost frame first. Returns undefined if there is none.
 */
export function tracebackIn(args: readonly unknown[]): string | undefined {
  const traceback = args.find((arg) =>
    arg instanceof PyObject && pythonNameOf(arg).endsWith(".unpickle_traceback")
  );
  const lines: string[] = [];
  for (let next = traceback; next instanceof PyObject && lines.length < FRAMES_MAX;) {
    const [frame, line, inner] = next.state instanceof Map
      ? ["tb_frame", "tb_lineno", "tb_next"].map((name) => fieldOf(next, name))
      : next.args;
    const code = fieldOf(frame, "f_code");
    lines.push(
      `    at ${textOf(fieldOf(code, "co_name"))} (${textOf(fieldOf(code, "co_filename"))}:${textOf(line)})`,
    );
    next = inner;
  }
  return lines.length === 0 ? undefined : lines.reverse().join("\n");
}

function fieldOf(value: unknown, name: string): unknown {
  return value instanceof PyObject && value.state instanceof Map
    ? value.state.get(name) as unknown
    : undefined;
}

function textOf(value: unknown): string {
  return typeof value === "string" || typeof value === "number" ? String(value) : "?";
}
