/**
 * Warns about large arguments that should be scattered instead. Dask warns about a large graph
 * (`distributed/client.py`, `_graph_to_futures`); here a graph is everything that user code submits before
 * its next `await`.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { bytesText } from "../../internal/units.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";

const logger = getLogger("distributed.client");

/**
 * Arguments below this size in bytes are not counted: scattering them gains nothing, and small tasks stay
 * fast.
 */
const COUNTED_BYTES = 1000;

const warned = new WeakSet<NamedFunctionBody>();

/** Tracks the sizes of the arguments that a client sends. */
export class LargeArguments {
  readonly #most: number;
  /** Total argument bytes of the current graph. */
  #bytes = 0;
  #hasWarnedOfGraph = false;
  /** The hash of the latest function whose values were counted. They are sent once for all its tasks. */
  #noted: string | undefined = undefined;

  /** @param most The warning threshold in bytes. */
  constructor(most: number) {
    this.#most = most;
  }

  /**
   * Records the arguments of a task. Warns once per function about a large task, and once about a large
   * graph.
   */
  note(fn: NamedFunctionBody, nbytes: number): void { // hot: per task
    if (fn.largest !== undefined && fn.hash !== this.#noted) this.#noteValues(fn);
    if (nbytes > this.#most) warnOfTask(fn, nbytes);
    else if (nbytes >= COUNTED_BYTES && !this.#hasWarnedOfGraph) this.#add(fn, nbytes);
  }

  #noteValues(fn: NamedFunctionBody): void {
    this.#noted = fn.hash;
    const nbytes = fn.body.byteLength;
    if (nbytes > this.#most) warnOfValues(fn);
    else if (!this.#hasWarnedOfGraph) this.#add(fn, nbytes);
  }

  #add(fn: NamedFunctionBody, nbytes: number): void {
    if (this.#bytes === 0) queueMicrotask(() => this.#bytes = 0);
    this.#bytes += nbytes;
    if (this.#bytes <= this.#most) return;
    this.#hasWarnedOfGraph = true;
    const variables = fn.largest === undefined ? "" : ` and outer variables, such as "${fn.largest}"`;
    logger.warning(
      `Tasks that are submitted together, such as those of "${fn.name}", have more than ` +
        `${bytesText(this.#most)} of arguments${variables}, which all go through the scheduler. Use ` +
        `client.scatter(value) once for each large value and pass its Future to the tasks, ` +
        `or let the tasks load the data themselves`,
    );
  }
}

function warnOfTask(fn: NamedFunctionBody, nbytes: number): void {
  if (warned.has(fn)) return;
  warned.add(fn);
  logger.warning(
    `Arguments of "${fn.name}" have ${bytesText(nbytes)}, which are sent with every task. Use ` +
      `client.scatter(value) once, and give the tasks its Future`,
  );
}

function warnOfValues(fn: NamedFunctionBody): void {
  if (warned.has(fn.code ?? fn)) return;
  warned.add(fn.code ?? fn);
  logger.warning(
    `Outer variables of "${fn.name}", above all "${fn.largest}", have ${
      bytesText(fn.body.byteLength)
    }, which ` +
      `are serialized at every submit and go through the scheduler. Use client.scatter(${fn.largest}) once, ` +
      "and give the tasks its Future",
  );
}
