/** Maps JavaScript error classes to Python exception classes. */

import { PyGlobal } from "../../pickle/decode.ts";

/** Dask's exception for a closed connection. User code catches it, or its base class `OSError`. */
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
