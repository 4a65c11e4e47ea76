/**
 * Prometheus metrics that all roles have: process statistics, event-loop lag, and certificates. The process
 * metrics have the same names as in Prometheus' own client libraries.
 */

import { cpuUsage } from "node:process";
import type { Clock } from "../../internal/async/clock.ts";
import type { SecurityFacts } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { Metric, MetricMaker } from "./prometheus_format.ts";
import { samplesBy } from "./prometheus_format.ts";

/** Interval in milliseconds of the timer that measures event-loop lag. */
const TICK_MS = 100;

/** Measures event-loop lag with a periodic timer, like Dask's `tick_duration`. */
export class Ticks implements Disposable {
  readonly #clock: Clock;
  readonly #stop: () => void;
  #last: number;
  #count = 0;
  #longest = 0;

  /** Starts the timer. */
  constructor(clock: Clock) {
    this.#clock = clock;
    this.#last = clock.now();
    this.#stop = clock.every(TICK_MS, () => {
      const now = clock.now();
      this.#longest = Math.max(this.#longest, now - this.#last);
      this.#last = now;
      this.#count++;
    });
  }

  /** Returns the metrics, and resets the maximum tick duration. */
  metrics({ gauge, counter }: MetricMaker): Metric[] {
    const longest = Math.max(this.#longest, this.#clock.now() - this.#last) / 1000;
    this.#longest = 0;
    return [
      gauge(
        "tick_duration_maximum_seconds",
        "Longest interval between two ticks of a 0.1 s timer on the main thread since the metrics " +
          "were last read",
        longest,
      ),
      counter("tick_count", "Number of ticks of the 0.1 s timer on the main thread", this.#count),
    ];
  }

  /** Stops the timer. */
  [Symbol.dispose](): void {
    this.#stop();
  }
}

/** Metrics of this process. */
export function processMetrics(): Metric[] {
  const { user, system } = cpuUsage();
  return [
    {
      name: "process_resident_memory_bytes",
      type: "gauge",
      help: "Resident memory size in bytes.",
      value: Deno.memoryUsage().rss,
    },
    {
      name: "process_start_time_seconds",
      type: "gauge",
      help: "Start time of the process since unix epoch in seconds.",
      value: performance.timeOrigin / 1000,
    },
    {
      name: "process_cpu_seconds_total",
      type: "counter",
      help: "Total user and system CPU time spent in seconds.",
      value: (user + system) / 1e6,
    },
  ];
}

/** Metrics of certificates and refusals; none without TLS. */
export function securityMetrics(
  { gauge, counter }: MetricMaker,
  facts: SecurityFacts | undefined,
): Metric[] {
  if (facts === undefined) return [];
  const { certificate, ca, refused, reloads } = facts;
  const end = (of: string, { name, valid_to }: typeof certificate) => {
    return { labels: { certificate: of, name }, value: Date.parse(valid_to) / 1000 };
  };
  return [
    gauge(
      "certificate_expiry_timestamp_seconds",
      "When certificates expire: the role's own, and those of the CAs that it trusts",
      // A joined worker's certificate always expires within days, so it would only set off alerts.
      [...certificate.auto_renewed ? [] : [end("own", certificate)], ...ca.map((one) => end("ca", one))],
    ),
    counter("certificate_reloads", "Number of times that certificates were read again", reloads),
    counter("refused_peers", "Peers that were refused", samplesBy("reason", { ...refused })),
  ];
}
