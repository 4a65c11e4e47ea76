/**
 * Prometheus' text format. Its clients for JavaScript read the environment and keep global registries; the
 * format itself is a few lines.
 *
 * @module
 */

/** One number of a metric that has several. */
export interface Sample {
  /** What tells it from the others, by the name of the label. */
  readonly labels: Readonly<Record<string, string>>;
  /** The number. */
  readonly value: number;
}

/** A metric, as it is now. */
export interface Metric {
  /** Name, such as `dask_scheduler_workers`. Counters end with `_total`. */
  readonly name: string;
  /** Kind. */
  readonly type: "gauge" | "counter";
  /** What it is. */
  readonly help: string;
  /** A number, or several with labels. */
  readonly value: number | readonly Sample[];
}

/** Media type of the format. */
export const EXPOSITION = "text/plain; version=0.0.4; charset=utf-8";

/** Makes metrics whose names begin alike. */
export interface MetricMaker {
  /** A number that goes up and down. */
  gauge(name: string, help: string, value: Metric["value"]): Metric;
  /** A number that grows until the role ends. `name` is without `_total`. */
  counter(name: string, help: string, value: Metric["value"]): Metric;
}

/** Returns a maker of metrics that begin with `prefix`, such as `"dask_worker"`. */
export function metricsWith(prefix: string): MetricMaker {
  return {
    gauge: (name, help, value) => ({ name: `${prefix}_${name}`, type: "gauge", help, value }),
    counter: (name, help, value) => ({ name: `${prefix}_${name}_total`, type: "counter", help, value }),
  };
}

/** Returns numbers that one label tells apart. */
export function samplesBy(label: string, values: Readonly<Record<string, number>>): Sample[] {
  return Object.entries(values).map(([name, value]) => ({ labels: { [label]: name }, value }));
}

/** Writes metrics. `namespace`: with what their names begin in place of `dask`. */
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

function escaped(text: string): string {
  return text.replace(/\\/g, "\\\\").replace(/"/g, '\\"').replace(/\n/g, "\\n");
}
