/**
 * Outcomes that an executor thread has not reported yet.
 *
 * @module
 */

import { encodeFailure } from "../../../protocol/values/remote_error.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { Job } from "./loading/job.ts";
import { OutcomeKind, type PackedOutcome, Packer, type ThreadReport } from "../channel/packing.ts";
import { cleanStack } from "./loading/positions.ts";
import { intoSpares, sparesOf } from "./inputs/spare_memory.ts";

/** Collects outcomes for one report. */
export class OutcomeBatch<Large> {
  readonly #packer: Packer<Large>;
  #rows: PackedOutcome[] = [];
  #since = 0;

  /** `large` makes of a large frame what is sent. */
  constructor(large: (frame: Uint8Array) => Large) {
    this.#packer = new Packer(large);
  }

  /** Whether there are large results: they may still be in the hands of their tasks. */
  get hasLarge(): boolean {
    return this.#packer.hasLarge;
  }

  /** Outcomes gathered. */
  get size(): number {
    return this.#rows.length;
  }

  /** Milliseconds since the first of them ended. */
  age(now: number): number {
    return this.#rows.length === 0 ? 0 : now - this.#since;
  }

  /**
   * Adds the result of a task, whose function ended at `ended`. If its name or frames can't be packed, it
   * throws and adds nothing.
   */
  // hot: per task
  success(job: Job, ended: number, stop: number, typename: string, result: Serialized): void {
    const { slot, start, called, waited } = job;
    const spares = sparesOf(job);
    this.#add(
      slot,
      spares === undefined ? OutcomeKind.success : OutcomeKind.selfContained,
      start,
      stop,
      typename,
      "",
      spares === undefined ? result : intoSpares(spares, result),
      called - start,
      waited,
      stop - ended,
    );
  }

  /** Adds the failure of a task. */
  failure(slot: number, start: number, stop: number, error: unknown): void {
    const [payload, text, traceback] = encodeFailure(error, cleanStack);
    this.#add(slot, OutcomeKind.failure, start, stop, text, traceback, payload);
  }

  /** Adds a task without a result: one that did not begin, or that asks to be assigned anew. */
  empty(slot: number, kind: typeof OutcomeKind["skipped" | "declined" | "rescheduled"]): void {
    this.#rows.push([slot, kind, 0, 0, "", "", 0, 0, 0, 0]);
  }

  /** The report. Begins the next batch. */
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
    payload: Serialized,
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
    row[9] = this.#packer.payload(payload, row);
    if (this.#rows.length === 0) this.#since = stop;
    this.#rows.push(row);
  }
}
