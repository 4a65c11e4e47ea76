/**
 * What Python's workers are told about shuffles. It is pickled, because they expect objects of Dask's.
 *
 * @module
 */

import type { Address } from "../../../protocol/messages/types/common.ts";
import { PyGlobal, PyObject, PyTuple } from "../../../protocol/pickle/pickle.ts";
import { encodePickle } from "../../../protocol/pickle/pickle_encode.ts";
import { definedBy } from "../../../protocol/pickle/python_source.ts";
import { RUN_SPEC_PY } from "./embedded.generated.ts";

/** How a run distributes its output partitions. */
export interface Distribution {
  /** Number of the run. */
  readonly runId: number;
  /** Pickle of its barrier, which knows the partitions. */
  readonly barrier: Uint8Array;
  /** Workers among which it chooses. */
  readonly workers: readonly Address[];
  /** Earlier runs with the same output tasks: what they have assigned counts. */
  readonly others: readonly number[];
}

const RUN_OF = definedBy("run_of", RUN_SPEC_PY);

/** Pickles the last of some runs; the others are those on which its distribution depends. */
export function pickleRun(runs: readonly Distribution[]): Uint8Array {
  const tuples = runs.map(({ runId, barrier, workers, others }) =>
    new PyTuple([runId, barrier, workers, others])
  );
  return encodePickle(new PyObject(RUN_OF, [tuples]));
}

const INCONSISTENT = new PyGlobal("distributed.shuffle._exceptions", "P2PConsistencyError");

/**
 * Returns the answer to a worker that is behind the times, as `distributed/core.py` makes it
 * (`error_message`).
 */
export function inconsistent(text: string): Readonly<Record<string, unknown>> {
  const exception = encodePickle(new PyObject(INCONSISTENT, [text]));
  return {
    status: "error",
    exception,
    traceback: null,
    exception_text: text,
    traceback_text: "",
    message: text,
  };
}
