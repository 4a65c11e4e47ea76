/**
 * Builds the scheduler's shuffle replies to Python workers. They are pickles, because the workers expect
 * Dask's own objects.
 */

import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import { PyGlobal, PyObject, PyTuple } from "../../../protocol/pickle/decode.ts";
import { encodePickle } from "../../../protocol/pickle/encode.ts";
import { definedBy } from "../../../protocol/pickle/function_from_source.ts";
import { RUN_SPEC_PY } from "./embedded.generated.ts";

/** How a shuffle run assigns its output partitions to workers. */
export interface Distribution {
  /** Id of the run. */
  readonly runId: number;
  /** Pickle of the barrier task, whose spec lists the partitions. */
  readonly barrier: Uint8Array;
  /** Workers that can be assigned partitions. */
  readonly workers: readonly Address[];
  /** Ids of earlier runs with the same output tasks. Their assignments take precedence. */
  readonly others: readonly number[];
}

const RUN_OF = definedBy("run_of", RUN_SPEC_PY);

/**
 * Pickles the `ShuffleRunSpec` of the last run in `runs`. The earlier entries are the runs on which its
 * assignment of partitions to workers depends.
 */
export function pickleRun(runs: readonly Distribution[]): Uint8Array {
  const tuples = runs.map(({ runId, barrier, workers, others }) =>
    new PyTuple([runId, barrier, workers, others])
  );
  return encodePickle(new PyObject(RUN_OF, [tuples]));
}

const INCONSISTENT = new PyGlobal("distributed.shuffle._exceptions", "P2PConsistencyError");

/**
 * Returns a `P2PConsistencyError` reply for a worker whose shuffle run is stale, in the format of
 * `error_message` in `distributed/core.py`.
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
