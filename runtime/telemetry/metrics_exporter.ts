/**
 * Exports a role's `/metrics` to OpenTelemetry under the same names, so that dashboards and alerts work with
 * either.
 */

import type { Attributes, BatchObservableResult, Meter, Observable } from "@opentelemetry/api";
import { meter } from "./opentelemetry_api.ts";

/** The current value of a metric, or one value per set of labels. */
export interface Reading {
  /** Name of the metric. */
  readonly name: string;
  /** A gauge can decrease; a counter can't. */
  readonly type: "gauge" | "counter";
  /** Description of the metric. */
  readonly help: string;
  /** The value, or the labelled values. */
  readonly value: number | readonly { readonly labels: Attributes; readonly value: number }[];
}

/** Exports metrics until it is disposed of. */
export class MetricsExporter implements Disposable {
  readonly #meter: Meter;
  readonly #read: () => readonly Reading[] | Promise<readonly Reading[]>;
  readonly #attributes: () => Attributes;
  readonly #observables = new Map<string, Observable>();
  readonly #callback = (result: BatchObservableResult): Promise<void> => this.#report(result);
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
   * Starts exporting. Returns undefined if metrics are disabled.
   *
   * @param read Called before each export.
   * @param attributes Distinguish these metrics from those of other roles in this process.
   */
  static open(
    read: () => readonly Reading[] | Promise<readonly Reading[]>,
    attributes: () => Attributes = () => ({}),
  ): MetricsExporter | undefined {
    const found = meter();
    if (found === undefined) return undefined;
    const exported = new MetricsExporter(found, read, attributes);
    void exported.#report();
    return exported;
  }

  /** Registers metrics not seen before. Some, such as those of certificates, appear after start-up. */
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

  /**
   * Reports the current values to `result`. Without a `result`, it only registers the metrics. Never throws,
   * because Deno ends the process if an export callback throws.
   */
  async #report(result?: BatchObservableResult): Promise<void> {
    let readings: readonly Reading[];
    try {
      readings = await this.#read();
    } catch {
      return; // skip this export: the scheduler or worker is closing
    }
    const own = this.#attributes();
    for (const { name, value } of readings) {
      const observable = this.#observables.get(name);
      if (observable === undefined) continue; // a new metric: reported from the next export on
      const samples = typeof value === "number" ? [{ labels: {}, value }] : value;
      for (const sample of samples) result?.observe(observable, sample.value, { ...own, ...sample.labels });
    }
    this.#observe(readings);
  }

  #stop(): void {
    this.#meter.removeBatchObservableCallback(this.#callback, [...this.#observables.values()]);
  }

  /** Stops exporting. */
  [Symbol.dispose](): void {
    this.#isEnded = true;
    this.#stop();
  }
}
