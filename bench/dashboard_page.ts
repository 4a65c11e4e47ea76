/**
 * Measures the dashboard in Chromium: the time until it shows live data, and whether its memory grows. It
 * simulates an hour of updates from 100 workers, as fast as the page can draw them.
 *
 * `deno task bench page [--minutes N]`
 */

import { wholeNumber } from "../cli/flags.ts";
import { setLogLevel } from "../runtime/config/logging.ts";
import { Scheduler } from "../mod.ts";
import { TestBrowser } from "../tests/support/browser.ts";
import { findChromium } from "../tools/setup/chromium.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import { quantile } from "./report.ts";

/** Number of page loads over which the median is taken. */
const LOADS = 5;
/** Browser script that simulates one minute: 60 updates, with 500 task runs each. */
const MINUTE = `(async () => {
  const { addMoment, drawMoments, drawPresent } = await import("./overview.js");
  const count = 100;
  const column = (value) => Array.from({ length: count }, (_, i) => value(i));
  const numbers = Object.fromEntries([
    "threads", "processing", "occupancy", "results", "managed", "unmanaged", "recent", "spilled", "limit", "cpu",
    "fetched", "returned", "silence",
  ].map((name) => [name, column(() => Math.random() * 1e9)]));
  const workers = { name: column((i) => "worker-" + i), address: column(String), status: column(() =>
  "running"), ...numbers }; const states = ["seconds", "waiting", "queued", "processing", "memory",
  "released", "erred"]; const names = Array.from({ length: 12 }, (_, i) => "function" + i); const prefixes = {
  name: names, ...Object.fromEntries(states.map((name) => [name, names.map(() => Math.random() * 100)])) };
  globalThis.simulated ??= Date.now() / 1000; for (let second = 0; second < 60; second++) {   const time =
  globalThis.simulated++;   const runs = Array.from({ length: 500 }, (_, i) => i);   const totals =
  Object.fromEntries(Object.keys(numbers).map((name) => [name, Math.random() * 1e9]));   addMoment({     time,
  seconds: 1, finished: 500, failed: 0, totals: { ...totals, workers: count },     runs: {       lanes:
  column((i) => "worker-" + i + " · 1"), names, hidden: 0,       lane: runs.map((i) => i % count), name:
  runs.map((i) => i % 12), start: runs.map(() => -1000 * Math.random()),       length: runs.map(() => 200),
  busy: runs.map(() => 100), count: runs.map(() => 3),     },   });   drawMoments();   drawPresent({ clients:
  1, tasks: 1e6, waiting: [], prefixCount: 12, prefixes, workers });   await new
  Promise(requestAnimationFrame); }
})()`;

const { text } = toolFlags(Deno.args, {
  minutes: { type: "string", value: "N", help: "Minutes that pass [60]" },
});
const minutes = wholeNumber("minutes", text["minutes"] ?? "60", 10, 10_000);

setLogLevel("distributed", "error");
await findChromium();
await using scheduler = await Scheduler.start({
  host: "127.0.0.1",
  port: 0,
  protocol: "tcp",
  dashboardAddress: ":0",
});
await using browser = await TestBrowser.start();
const loads: number[] = [];
for (let i = 0; i < LOADS; i++) {
  const { page } = await browser.open(scheduler.dashboardLink ?? "", undefined);
  await page.getByText("Live", { exact: true }).waitFor();
  loads.push(await page.evaluate("performance.now()") as number); // ms since navigation
  await page.context().close();
}
printLine(`live after ${quantile(loads).toFixed(0)} ms`);

const { page } = await browser.open(scheduler.dashboardLink ?? "", undefined);
const tools = await page.context().newCDPSession(page);
const begin = performance.now();
for (let minute = 1; minute <= minutes; minute++) {
  await page.evaluate(MINUTE);
  if (minute % 10 !== 0) continue;
  await tools.send("HeapProfiler.collectGarbage");
  const { usedSize } = await tools.send("Runtime.getHeapUsage");
  const each = (performance.now() - begin) / minute / 60;
  printLine(`${minute} minutes: ${(usedSize / 1e6).toFixed(1)} MB, ${each.toFixed(0)} ms for each picture`);
}
