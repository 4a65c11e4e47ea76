/** Buffers the task outcomes of an executor thread until they are reported as a batch. */

import { encodeFailure } from "../../../protocol/values/errors/remote_error.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { type SlicedFrame, SlicedPayload } from "../../../protocol/msgpack/sliced_payload.ts";
import type { TaskRun } from "./task/task_run.ts";
import type { ThreadReport } from "../channel/messages.ts";
import { OutcomeField, OutcomeKind, type PackedOutcome, Packer } from "../channel/batch_format.ts";
import { packResultFrames } from "../channel/packed_files.ts";
import { FilePayload } from "../../../runtime/memory/file_frames.ts";
import { cleanStack } from "./functions/stack_positions.ts";
import { freeArrays, intoSpares, sparesOf } from "./inputs/spare_buffers.ts";

/** Collects outcomes for one report. */
export class OutcomeBatch<Large> {
  readonly #packer: Packer<Large>;
  #rows: PackedOutcome[] = [];
  #since = 0;

  /**
   * @param large Converts a large frame for sending.
   * @param sliced Converts a sliced frame for sending. Default: it is joined first.
   */
  constructor(large: (frame: Uint8Array) => Large, sliced?: (frame: SlicedFrame) => Large) {
    this.#packer = new Packer(large, undefined, sliced);
  }

  /** Whether the batch has a large result, whose memory its task may still be able to modify. */
  get hasLarge(): boolean {
    return this.#packer.hasLarge;
  }

  /** Number of buffered outcomes. */
  get size(): number {
    return this.#rows.length;
  }

  /** Milliseconds since the first buffered task finished. */
  age(now: number): number {
    return this.#rows.length === 0 ? 0 : now - this.#since;
  }

  /**
   * Adds the result of a task whose function returned at the time `ended`. Throws, and adds nothing, if the
   * result can't be packed.
   */
  // hot: per task
  success(
    run: TaskRun,
    ended: number,
    stop: number,
    typename: string,
    result: Serialized | SlicedPayload,
  ): void {
    const { slot, start, called, waited } = run;
    const spares = sparesOf(run);
    const own = spares === undefined || result instanceof SlicedPayload
      ? undefined
      : intoSpares(spares, result);
    const kind = own === undefined ? OutcomeKind.success : OutcomeKind.selfContained;
    this.#add(
      slot,
      run.isCacheHit ? OutcomeKind.cacheHit : kind,
      start,
      stop,
      typename,
      result instanceof FilePayload ? packResultFrames(result.frames) : "",
      own ?? result,
      called - start,
      waited,
      stop - ended,
    );
    if (run.ownsResult && own !== undefined) freeArrays(result as Serialized);
  }

  /** Adds the failure of a task. */
  failure(slot: number, start: number, stop: number, error: unknown): void {
    const [payload, text, traceback] = encodeFailure(error, cleanStack);
    this.#add(slot, OutcomeKind.failure, start, stop, text, traceback, payload);
  }

  /** Adds an outcome without a payload: the task did not start, or threw `Reschedule`. */
  empty(
    slot: number,
    kind: typeof OutcomeKind["skipped" | "declined" | "rescheduled" | "foreign"],
    detail = "",
  ): void {
    this.#rows.push([slot, kind, 0, 0, "", detail, 0, 0, 0, 0]);
  }

  /** Returns the report, and starts a new batch. */
  take(): ThreadReport<Large> {
    const report = { op: "outcomes", text: JSON.stringify(this.#rows), bytes: this.#packer.take() } as const;
    this.#rows = [];
    return report;
  }

  #add(
    slot: number,
    kind: number,
    start: number,
    stop: number,
    name: string,
    detail: string,
    payload: Serialized | SlicedPayload,
    deserialize = 0,
    waited = 0,
    serialize = 0,
  ): void {
    const row: PackedOutcome = [
      slot,
      kind,
      Math.round(start * 1000),
      Math.round(stop * 1000),
      name,
      detail,
      Math.round(deserialize * 1000),
      Math.round(waited * 1000),
      Math.round(serialize * 1000),
      0,
    ];
    row[OutcomeField.header] = payload instanceof FilePayload
      ? this.#packer.header(payload)
      : this.#packer.payload(payload, row);
    if (this.#rows.length === 0) this.#since = stop;
    this.#rows.push(row);
  }
}
