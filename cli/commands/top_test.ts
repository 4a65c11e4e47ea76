import { assertMatch } from "@std/assert";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { type Sample, topText } from "./top.ts";

const WORKER = "tls://10.0.0.2:1" as Address;

function busy(now: number, done: number): Sample {
  const worker = { name: "w", status: "running", nthreads: 2, memoryLimit: null, metrics: { cpu: 99.6 } };
  const identity = { address: "tls://h:1", started: 0, totalThreads: 2, workers: { [WORKER]: worker } };
  const took = { count: done, sum: 1, median: 0.5, p95: 2, ranges: [] };
  return {
    status: {
      identity,
      tasks: { load: { processing: 2, queued: 3 }, idle: {} },
      now,
    } as unknown as Sample["status"],
    durations: { load: { run: took, wait: took } },
    running: {
      [WORKER]: { "load-1": ["load, attempt 1, since 3.2 s"], "load-2": ["load, attempt 1, since 70.0 s"] },
    },
  };
}

Deno.test("topText shows rates since the previous sample, and the longest tasks first", () => {
  const text = topText(busy(102, 30), busy(100, 10));
  assertMatch(text, /^tls:\/\/h:1, up 1 min: 2 of 2 threads run tasks, 10\.0 tasks done a second$/m);
  assertMatch(text, /^load +2 +3 +0 +10\.0 +0\.5 s +2\.0 s +0\.5 s\nidle/m);
  assertMatch(text, /^w +100 % +- +- +- +- +running$/m);
  assertMatch(text, /^load-2 +w +1 min\nload-1 +w +3\.2 s$/m);
  assertMatch(topText(busy(100, 10), undefined), /: 2 of 2 threads run tasks\n/);
});
