/**
 * Warnings about arguments that are better scattered. Dask warns of a large graph (`distributed/client.py`,
 * `_graph_to_futures`); here the graph is all that a program submits before it awaits something.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { bytesText } from "../../internal/units.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";

const logger = getLogger("distributed.client");

/** Smaller arguments don't add up: scattering them would gain nothing, and small tasks stay free of this. */
const COUNTED_BYTES = 1000;

const warned = new WeakSet<NamedFunctionBody>();

/** The sizes of the arguments that a client sends. */
export class LargeArguments {
  readonly #most: number;
  /** Bytes of the present graph. */
  #bytes = 0;
  #hasWarnedOfGraph = false;

  /** @param most More bytes are warned about. */
  constructor(most: number) {
    this.#most = most;
  }

  /** Notes the arguments of a task. Warns once per function of a large task, and once of a large graph. */
  note(fn: NamedFunctionBody, nbytes: number): void { // hot: per task
    if (nbytes > this.#most) warnOfTask(fn, nbytes);
    else if (nbytes >= COUNTED_BYTES && !this.#hasWarnedOfGraph) this.#add(fn, nbytes);
  }

  #add(fn: NamedFunctionBody, nbytes: number): void {
    if (this.#bytes === 0) queueMicrotask(() => this.#bytes = 0);
    this.#bytes += nbytes;
    if (this.#bytes <= this.#most) return;
    this.#hasWarnedOfGraph = true;
    logger.warning(
      `Tasks that are submitted together, such as those of "${fn.name}", have more than ` +
        `${bytesText(this.#most)} of arguments, which all go through the scheduler. Use ` +
        `client.scatter(value) once for each large value and give the tasks its Future, or let them read it`,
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
