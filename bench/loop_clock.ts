/**
 * A module that a worker loads first (`--preload`). It looks at the clock each millisecond, and prints how
 * late it was at each `SIGUSR2`; and, as the machine may have other things to do, how much processor time the
 * thread took between two looks. Only for Linux.
 *
 * @module
 */

/** Milliseconds that don't count: the worker starts. */
const START_MS = 1000;

const late: number[] = [];
const busy: number[] = [];
const begun = performance.now();
let last = begun;
let lastBusy = processorTime();
const timer = setInterval(() => {
  const [now, nowBusy] = [performance.now(), processorTime()];
  if (last > begun + START_MS) {
    late.push(Math.max(0, now - last - 1));
    busy.push(nowBusy - lastBusy);
  }
  [last, lastBusy] = [now, nowBusy];
}, 1);

/** Milliseconds that this thread had so far. */
function processorTime(): number {
  return parseInt(Deno.readTextFileSync("/proc/thread-self/schedstat")) / 1e6;
}

/** Milliseconds, by the name of their quantile. */
export type Quantiles = Readonly<Record<"median" | "p99" | "p99.9" | "worst", number>>;

function quantiles(values: number[]): Quantiles {
  values.sort((a, b) => a - b);
  const at = (part: number) => values[Math.floor(part * values.length)] ?? 0;
  return { "median": at(0.5), "p99": at(0.99), "p99.9": at(0.999), "worst": at(1 - 1e-9) };
}

/** What the timer saw in some time. */
export interface Delays {
  /** How late it was. */
  readonly late: Quantiles;
  /** Processor time of its thread between two looks. */
  readonly busy: Quantiles;
}

let reports = 0;

/** Prints the delays since the last report. */
function report(): void {
  const delays: Delays = { late: quantiles(late.splice(0)), busy: quantiles(busy.splice(0)) };
  // deno-lint-ignore no-console -- what it is for
  console.error(`delays ${++reports}: ${JSON.stringify(delays)}`);
  [last, lastBusy] = [performance.now(), processorTime()];
}

Deno.addSignalListener("SIGUSR2", report);

/** Looks no more. */
export function daskTeardown(): void {
  clearInterval(timer);
  Deno.removeSignalListener("SIGUSR2", report);
}
