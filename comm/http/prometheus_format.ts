/**
 * Writes metrics in the Prometheus text format. The JavaScript client libraries are avoided because they read
 * the environment and keep global registries, while the format itself takes only a few lines.
 */

import { printable } from "../../internal/escape_for_display.ts";

/** One labelled value of a metric. */
export interface Sample {
  /** Label values by label name. */
  readonly labels: Readonly<Record<string, string>>;
  /** The sample's value. */
  readonly value: number;
}

/** A metric with its current value. */
export interface Metric {
  /** Name, such as `dask_scheduler_workers`. Counters end with `_total`. */
  readonly name: string;
  /** Prometheus metric type. */
  readonly type: "gauge" | "counter";
  /** Description, for the `# HELP` line. */
  readonly help: string;
  /** A single value, or several labelled samples. */
  readonly value: number | readonly Sample[];
}

/** Media type of the format. */
export const EXPOSITION = "text/plain; version=0.0.4; charset=utf-8";

/** Creates metrics whose names share a prefix. */
export interface MetricMaker {
  /** Creates a gauge: a value that can go up and down. */
  gauge(name: string, help: string, value: Metric["value"]): Metric;
  /** Creates a counter: a value that only grows. `_total` is appended to `name`. */
  counter(name: string, help: string, value: Metric["value"]): Metric;
}

/** Returns a factory for metrics whose names start with `prefix`, such as `"dask_worker"`. */
export function metricsWith(prefix: string): MetricMaker {
  return {
    gauge: (name, help, value) => ({ name: `${prefix}_${name}`, type: "gauge", help, value }),
    counter: (name, help, value) => ({ name: `${prefix}_${name}_total`, type: "counter", help, value }),
  };
}

/** Returns one sample per entry of `values`, with the entry's key as the value of `label`. */
export function samplesBy(label: string, values: Readonly<Record<string, number>>): Sample[] {
  return Object.entries(values).map(([name, value]) => ({ labels: { [label]: name }, value }));
}

/** Formats metrics for Prometheus. `namespace` replaces the `dask` prefix of their names. */
export function exposition(metrics: readonly Metric[], namespace = "dask"): string {
  const prefix = namespace === "" ? "" : `${namespace}_`;
  return metrics.map(({ name: ownName, type, help, value }) => {
    const name = ownName.replace(/^dask_/, () => prefix);
    const lines = [`# HELP ${name} ${help.replace(/\\/g, "\\\\").replace(/\n/g, "\\n")}`];
    lines.push(`# TYPE ${name} ${type}`);
    const samples = typeof value === "number" ? [{ labels: {}, value }] : value;
    for (const sample of samples) {
      lines.push(`${name}${labelsText(sample.labels)} ${numberText(sample.value)}`);
    }
    return `${lines.join("\n")}\n`;
  }).join("");
}

function labelsText(labels: Sample["labels"]): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

function numberText(value: number): string {
  if (value === Infinity) return "+Inf";
  return value === -Infinity ? "-Inf" : String(value);
}

/**
 * Escapes a label's value. The format has no escape for control characters other than the line feed, so they
 * become visible text such as `\u001b`: a task's key must not control the terminal of whoever reads this.
 */
function escaped(text: string): string {
  return text.split("\n").map((line) => printable(line).replace(/[\\"]/g, "\\$&")).join("\\n");
}
