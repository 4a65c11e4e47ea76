import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { SchedulerInfo, TaskRun } from "../cluster_queries.ts";
import { type ReportData, reportPage, totalsOf } from "./report_page.ts";

const WORKER = "tls://10.0.0.2:1" as Address;
const START = 1_700_000_000_000;

/** A run that began `begin` milliseconds after the start. */
function run(key: string, begin: number, ms: number, more: Partial<TaskRun> = {}): TaskRun {
  const [start, stop] = [new Date(START + begin), new Date(START + begin + ms)];
  const startstops = [{ action: "compute", start, stop, seconds: ms / 1000 } as const];
  return {
    key: key as Key,
    worker: WORKER,
    status: "OK",
    thread: 1,
    start,
    stop,
    startstops,
    nbytes: 8,
    ...more,
  };
}

function facts(runs: readonly TaskRun[], name = "w"): ReportData {
  const worker = { name, nthreads: 2, memoryLimit: null, metrics: { memory: 2048 } };
  const cluster = { address: "tls://h:1", nWorkers: 1, totalThreads: 2, workers: { [WORKER]: worker } };
  return {
    cluster: cluster as unknown as SchedulerInfo,
    runs,
    start: START,
    stop: START + 10_000,
    memory: { process: [[START, 1024], [START + 5000, 2048]] },
    ofWorkers: new Map([[WORKER, [[START, 1024], [START + 5000, 4096]]]]),
  };
}

Deno.test("totalsOf adds up runs by prefix, the most expensive first", () => {
  const moved = { action: "transfer", start: new Date(START), stop: new Date(START), seconds: 0.5 } as const;
  const slow = run("load-2", 0, 300);
  const totals = totalsOf([
    run("add-1", 0, 10),
    run("load-1", 0, 100, { status: "error" }),
    { ...slow, startstops: [moved, ...slow.startstops] },
  ]);
  assertEquals(totals, [
    { prefix: "load", runs: 2, failed: 1, compute: 0.4, longest: 0.3, transfer: 0.5, nbytes: 16 },
    { prefix: "add", runs: 1, failed: 0, compute: 0.01, longest: 0.01, transfer: 0, nbytes: 8 },
  ]);
});

Deno.test("reportPage loads no external resources, and escapes names", () => {
  const evil = `"><script>alert(1)</script>`;
  const page = reportPage(facts([run(evil, 0, 5, { status: "error", exceptionText: evil })], evil));
  assert(!page.includes("<script"), "a name is markup");
  assert(!/\b(src|href)=|@import|url\(/.test(page), "something is loaded");
  assertStringIncludes(page, "&quot;&gt;&lt;script&gt;alert(1)");
  assertStringIncludes(page, "1 ran, 1 of them failed");
  assertStringIncludes(page, "4.0 KiB"); // the worker's peak memory
});

Deno.test("reportPage merges narrow neighbouring runs, so that a million runs fit", () => {
  const many = Array.from({ length: 50_000 }, (_, i) => run(`f-${i}`, i / 5, 0.2));
  const page = reportPage(facts(many));
  const marks = page.match(/<rect /g)?.length ?? 0;
  assert(marks > 1000 && marks < 5000, `${marks} marks`);
  assertMatch(page, /f-0: compute, 200 µs and \d+ more/);
  assert(page.length < 1_000_000, `${page.length} characters`);
  assertStringIncludes(reportPage(facts([])), "No task ended in this time");
});
