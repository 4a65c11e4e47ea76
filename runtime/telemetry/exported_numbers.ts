/**
 * The numbers of a role's `/metrics`, under the same names, for OpenTelemetry: boards and alerts for the one
 * do for the other.
 *
 * @module
 */

import { type Attributes, type BatchResult, type Meter, meter, type Observable } from "./api.ts";

/** A number, or several that labels tell apart, as it is now. */
export interface Reading {
  /** Name. */
  readonly name: string;
  /** Whether it can shrink. */
  readonly type: "gauge" | "counter";
  /** What it is. */
  readonly help: string;
  /** The number. */
  readonly value: number | readonly { readonly labels: Attributes; readonly value: number }[];
}

/** Exports numbers until it is disposed of. */
export class ExportedNumbers implements Disposable {
  readonly #meter: Meter;
  readonly #read: () => readonly Reading[] | Promise<readonly Reading[]>;
  readonly #attributes: () => Attributes;
  readonly #observables = new Map<string, Observable>();
  readonly #callback = (result: BatchResult): Promise<void> => this.#tell(result);
  #isEnded = false;

  private constructor(
    meter: Meter,
    read: () => readonly Reading[] | Promise<readonly Reading[]>,
    attributes: () => Attributes,
  ) {
    this.#meter = meter;
    this.#read = read;
    this.#attributes = attributes;
  }

  /**
   * Begins. Returns undefined if no numbers are wanted.
   *
   * @param read Called before each export.
   * @param attributes What tells these numbers from those of others in this process.
   */
  static open(
    read: () => readonly Reading[] | Promise<readonly Reading[]>,
    attributes: () => Attributes = () => ({}),
  ): ExportedNumbers | undefined {
    const found = meter();
    if (found === undefined) return undefined;
    const exported = new ExportedNumbers(found, read, attributes);
    void exported.#tell();
    return exported;
  }

  /** Numbers can come that were not there before, such as those of certificates. */
  #observe(readings: readonly Reading[]): void {
    const added = readings.filter(({ name }) => !this.#observables.has(name));
    if (added.length === 0 || this.#isEnded) return;
    this.#stop();
    for (const { name, type, help: description } of added) {
      const observable = type === "gauge"
        ? this.#meter.createObservableGauge(name, { description })
        : this.#meter.createObservableCounter(name, { description });
      this.#observables.set(name, observable);
    }
    this.#meter.addBatchObservableCallback(this.#callback, [...this.#observables.values()]);
  }

  /** Without a `result`, it finds out which numbers there are. Never throws: Deno would end the process. */
  async #tell(result?: BatchResult): Promise<void> {
    let readings: readonly Reading[];
    try {
      readings = await this.#read();
    } catch {
      return; // the role ends
    }
    const own = this.#attributes();
    for (const { name, value } of readings) {
      const observable = this.#observables.get(name);
      if (observable === undefined) continue; // from the next time on
      const samples = typeof value === "number" ? [{ labels: {}, value }] : value;
      for (const sample of samples) result?.observe(observable, sample.value, { ...own, ...sample.labels });
    }
    this.#observe(readings);
  }

  #stop(): void {
    this.#meter.removeBatchObservableCallback(this.#callback, [...this.#observables.values()]);
  }

  /** Ends it. */
  [Symbol.dispose](): void {
    this.#isEnded = true;
    this.#stop();
  }
}
