/** Gives the program the rows for which its functions have failed, with their errors and places. */

import { taskError } from "../../client/futures/task_error.ts";
import type { Split } from "../formats/common/format.ts";
import { type Origin, type Place, placeText } from "../formats/common/row_places.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import { displayUrl } from "../../storage/backend.ts";
import { commonTask } from "./task_functions.ts";
import { type Failures, type Pack, ROW_FIELDS } from "./tasks/contract.ts";
import { fromBytes, toBytes } from "./tasks/pieces.ts";
import type { Delayed } from "../../client/graph/delayed.ts";

/** A row that a step has left out, because its function failed. */
export interface FailedRow<T> {
  /** The row that the function was given. */
  readonly row: T;
  /** The error of the last attempt. */
  readonly error: Error;
  /** Where the row comes from, such as `/data/a.ndjson, line 7`. Undefined after a shuffle. */
  readonly source: string | undefined;
}

/** Gets the failed rows of a step. */
export type FailedRowHandler = (failed: FailedRow<unknown>) => unknown;

/** What {@linkcode FailedRows} needs from its job. */
interface Host {
  readonly packs: ReadonlyMap<string, Pack>;
  runQuietly<T>(task: Delayed<T>): Promise<T>;
}

/** The failed rows of one job. */
export class FailedRows {
  readonly #job: Host;
  readonly #handlers = new Map<string, FailedRowHandler>();
  /** The ids of all failures so far. One can arrive several times, as with the right side of a join. */
  readonly #seen = new Set<string>();
  #due: Failures[string][] = [];
  readonly #linesBefore = new Map<string, Promise<number>>();

  constructor(job: Host) {
    this.#job = job;
  }

  /** Whether a step of the job leaves out failed rows. */
  get areExpected(): boolean {
    return this.#handlers.size > 0;
  }

  /** The ids of the failed rows so far. */
  get ids(): ReadonlySet<string> {
    return this.#seen;
  }

  /** Counts the failed rows that an earlier job has reported. */
  inherit(ids: ReadonlySet<string>): void {
    for (const id of ids) this.#seen.add(id);
  }

  /** Returns the id under which tasks report to `handler`. It is random, so no other job shares those. */
  expect(handler: FailedRowHandler): string {
    const id = crypto.randomUUID();
    this.#handlers.set(id, handler);
    return id;
  }

  /** Notes the failures in a task's output. Those of persisted rows were reported by an earlier job. */
  add(failures: Failures): void {
    for (const [id, failure] of Object.entries(failures)) {
      if (this.#seen.has(id) || !this.#handlers.has(failure.handler)) continue;
      this.#seen.add(id);
      this.#due.push(failure);
    }
  }

  /** Calls the handlers for the failures since the last call, one at a time. */
  async report(): Promise<void> {
    for (const { handler, key, row, error, place } of this.#due.splice(0)) {
      const source = place && placeText(await this.#inWholeFile(place));
      const failed = { row: fromBytes(row), error: taskError(key, decodeError(error)), source };
      await this.#handlers.get(handler)?.(failed);
    }
  }

  /** Finishes the error of a task that a row has failed: gives it the row, and the line in the whole file. */
  async complete(error: Error): Promise<void> {
    const [row, place] = [take(error, ROW_FIELDS.row), take(error, ROW_FIELDS.place) as Place | undefined];
    // Not enumerable, so that printing the error does not print the user's data.
    if (row instanceof Uint8Array && !("row" in error)) {
      Object.defineProperty(error, "row", { value: fromBytes(row), configurable: true, writable: true });
    }
    if (place === undefined) return;
    const [inBlock, inFile] = [placeText(place), placeText(await this.#inWholeFile(place))];
    error.message = error.message.replace(inBlock, () => inFile);
    error.stack = error.stack?.replace(inBlock, () => inFile) ?? "";
  }

  /** A task does not know how many lines precede its block. They are counted only for blocks that fail. */
  async #inWholeFile(place: Place): Promise<Place> {
    const [{ offset, ...origin }, line] = place;
    if (origin.unit !== "line" || offset === undefined) return place;
    const id = `${offset} ${origin.path}`;
    if (!this.#linesBefore.has(id)) this.#linesBefore.set(id, this.#countLines(place[0], offset));
    // If the file can no longer be read, the place in the block must do.
    return await (this.#linesBefore.get(id) as Promise<number>)
      .then((before): Place => [origin, before + line], () => place);
  }

  async #countLines({ path }: Origin, offset: number): Promise<number> {
    const split = this.#job.packs.values().flatMap(({ splits }) => fromBytes(splits) as Set<Split>)
      .find(({ file }) => displayUrl(file.url) === path);
    const count = commonTask("countLines", {
      name: "countLines",
      shared: undefined,
      options: { pure: false },
    });
    return await this.#job.runQuietly(count({ split: toBytes(split, "split"), offset }));
  }
}

/** Removes a field of a task's error, and returns its value. */
function take(error: Error, name: string): unknown {
  const value: unknown = Reflect.get(error, name);
  Reflect.deleteProperty(error, name);
  Reflect.deleteProperty(Reflect.get(error, "remoteFields") ?? {}, name);
  return value;
}
