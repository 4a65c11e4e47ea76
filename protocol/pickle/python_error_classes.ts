/**
 * The classes that errors of JavaScript have in Python.
 *
 * @module
 */

import { PyGlobal } from "./pickle.ts";

/** Dask's class for a link that ended. Programs catch it, or Python's `OSError`, of which it is one. */
const COMM_CLOSED = new PyGlobal("distributed.comm.core", "CommClosedError");

/** Python's class for each JavaScript class; others become `RuntimeError`. */
export const PYTHON_CLASS: Readonly<Record<string, string | PyGlobal>> = {
  CommAuthError: COMM_CLOSED,
  CommClosed: COMM_CLOSED,
  CommTimeoutError: "TimeoutError",
  KeyError: "KeyError",
  MemoryError: "MemoryError",
  NotImplementedError: "NotImplementedError",
  OSError: "OSError",
  PermissionError: "PermissionError",
  RangeError: "ValueError",
  ReferenceError: "NameError",
  SyntaxError: "SyntaxError",
  TaskTimeoutError: "TimeoutError",
  TimeoutError: "TimeoutError",
  TypeError: "TypeError",
  ValueError: "ValueError",
};
