/** The dashboard's numbers, compared with what the tasks of a program really did. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Page } from "playwright-core";
import { from } from "../../bag.ts";
import { connect } from "../../comm/core/connect.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { Client, fireAndForget, type Security, Worker } from "../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { query } from "../../table.ts";
import { browser, column, openEmpty, openTab, setHidden, shows, unaccessible } from "./page_checks.ts";
import { Witness } from "./witness.ts";

/** Text that would change the page if it were taken for HTML. */
const MARKUP = `<img src=x onerror="document.title='x'"><b id="injected">`;

/**
 * Waits until a job's page has this row: name, then tasks, done, pending, failed, skipped, cancelled,
 * retries.
 */
async function showsFunction(page: Page, name: string, counts: readonly number[]): Promise<void> {
  const row =
    `[aria-label="Counts by function"] tr:has(td:first-child :text-is("${name}"), td:text-is("${name}"))`;
  await shows(page, `${row} td:nth-child(n+3):nth-child(-n+9)`, counts.map(String));
}

/** Parses a duration of the page into milliseconds. */
function milliseconds(text: string): number {
  const [, value, unit] = /([\d.]+) (ms|s)\b/.exec(text) ?? [];
  return Number(value) * (unit === "s" ? 1000 : 1);
}

Deno.test("The dashboard counts what the tasks of jobs really did", async (t) => {
  await using stack = new AsyncDisposableStack();
  const { page, problems, address, security, url } = await openEmpty(stack);
  stack.use(await Worker.start(address, { name: "alice", nthreads: 2, security, resources: { GPU: 1 } }));
  const witness = stack.use(new Witness());
  const startJob = async (name: string) =>
    stack.adopt(
      await Client.connect(address, { security, name }),
      (client) => client.close({ cancel: true }),
    );
  const range = (length: number) => Array.from({ length }, (_, i) => [witness.url, i] as const);
  const openJob = async (name: string) => {
    await openTab(page, "Jobs");
    await page.locator("#jobs-view").getByRole("link", { name }).click();
  };

  await t.step("cancelled tasks are not done, and the overview keeps the job", async () => {
    const client = await startJob("downloads");
    const download = async ([url, i]: readonly [string, number]) => {
      await fetch(`${url}${i < 20 ? "downloaded" : "stuck?hold"}`);
    };
    const futures = client.map(download, range(100).slice(0, 20));
    await client.gather(futures);
    const rest = client.map(download, range(100).slice(20));
    await witness.holds(2);
    const done = witness.calls("downloaded");
    await shows(page, "#progress li b", [`${done} of 100`]);
    await shows(page, "#progress li small", [new RegExp(`^${witness.held} running, \\d+ [mµ]s on average$`)]);
    await client.cancel(rest);
    await client.close();
    witness.release();
    await shows(page, "#progress h3", ["downloads finished"]);
    await shows(page, "#progress .note", [`${done} of 100 tasks done, ${100 - done} cancelled`]);
    await openJob("downloads");
    await showsFunction(page, "download", [100, done, 0, 0, 0, 100 - done, 0]);
  });

  await t.step("failures keep their errors after the program has ended, and text stays text", async () => {
    const client = await startJob(`orders ${MARKUP}`);
    const parse = async ([url, i]: readonly [string, number], markup: string) => {
      const fails = i % 70 === 69 && i > 100;
      await fetch(url + (fails ? "threw" : "parsed"));
      if (!fails) return i;
      // deno-lint-ignore no-console
      console.log(`row ${i} ${markup}`);
      await new Promise((resolve) => setTimeout(resolve, 1000));
      throw new RangeError(`Bad row ${i} ${markup}`);
    };
    const total = (all: number[]) => all.length;
    const parsed = range(300).map((row) =>
      client.with({ key: `${row[1]}${MARKUP}`, retries: 1 }).submit(parse, row, MARKUP)
    );
    const sum = client.submit(total, parsed as unknown as number[]);
    const ends = await Promise.allSettled([...parsed, sum].map((future) => future.result()));
    const bad = parsed.flatMap((_, i) => ends[i]?.status === "rejected" ? [i] : []);
    const [done, retries] = [witness.calls("parsed"), witness.calls("threw") - bad.length];
    assertEquals([done, bad.length, retries], [297, 3, 3]);
    const errors = bad.map((i) => `RangeError: Bad row ${i} ${MARKUP}`);
    const sorted = async (selector: string) => {
      await shows(page, selector, errors.map(() => /Bad row/));
      return (await page.locator(selector).allTextContents()).map((text) => text.split("\n")[0]).sort();
    };

    await page.goto(`${url}#task/${encodeURIComponent(`${bad[0]}${MARKUP}`)}`);
    await shows(page, "#task-view pre", [/Bad row 139/, /139.*onerror/s]);
    const taskUrl = page.url();
    await client.close();
    await shows(page, "#task-view .answer", [/^failed: it was released/]);
    await page.goto(`${url}#overview`);
    await shows(page, "#progress li b", [`${done} of 300`, "0 of 1"]);
    await page.locator("#slowest li small", { hasText: "failed on alice" }).first().waitFor();
    await page.locator("#progress li").getByRole("link", { name: `${bad.length} failed` }).click();
    assertEquals(await sorted("#failures-view pre"), errors);
    await page.goto(`${url}#tasks?state=failed`);
    assertEquals(await sorted(column("List of tasks", 5)), errors);
    await page.goto(taskUrl);
    await page.reload();
    await shows(page, "#task-view pre", [/Bad row 139/]);
    assert(milliseconds(await page.locator("#task-view dt:text-is('Duration') + dd").innerText()) >= 290);

    await openJob("orders");
    await shows(page, "#job-view section:first-child h2", [`orders ${MARKUP}`]);
    await shows(page, "#job-view .answer", ["failed"]);
    await showsFunction(page, "parse", [300, done, 0, bad.length, 0, 0, retries]);
    await showsFunction(page, "total", [1, 0, 0, 0, 1, 0, 0]);
    assertEquals(await sorted("#job-view pre"), errors);
    await shows(page, ".output code", Array(witness.calls("threw")).fill(/^row \d+ <img src=x/));
    assertEquals([await page.locator("img, #injected").count(), await unaccessible(page)], [0, []]);
  });

  await t.step("each inline function has its own mean", async () => {
    const client = await startJob("naps");
    const quick = client.map(async (ms: number) => {
      const start = performance.now();
      await new Promise((resolve) => setTimeout(resolve, ms));
      return performance.now() - start;
    }, [10, 11, 12, 13, 14, 15, 16, 17, 18, 300]);
    const slow = client.map(async (ms: number) => {
      const start = performance.now();
      await new Promise((resolve) => setTimeout(resolve, 2 * ms));
      return performance.now() - start;
    }, [150, 250]);
    const times = [await client.gather(quick), await client.gather(slow)];
    await openTab(page, "Overview");
    await shows(page, "#progress li > a", [/^jobs\.ts:\d+$/, /^jobs\.ts:\d+$/]);
    await shows(page, "#progress li b", times.map(({ length }) => `${length} of ${length}`));
    const shown = (await page.locator("#progress li small").allTextContents()).map(milliseconds);
    for (const [i, all] of times.entries()) {
      const mean = all.reduce((sum, time) => sum + time) / all.length;
      assert(Math.abs((shown[i] ?? 0) - mean) < 0.25 * mean + 20, `${shown[i]} ms is not ${mean} ms`);
    }
    await client.close();
  });

  await t.step("resources limit what runs, and a job that can't end has no time left", async () => {
    const client = await startJob("training");
    const train = async ([url]: readonly [string, number]) => void await fetch(`${url}train?hold`);
    const futures = client.with({ resources: { GPU: 1 } }).map(train, range(12));
    await witness.holds(1);
    witness.release();
    await witness.holds(1);
    const missing = client.with({ resources: { TPU: 1 } }).submit(train, [witness.url, 12]);
    await shows(page, "#progress li b", [
      `${witness.calls("train") - witness.held} of ${futures.length + 1}`,
    ]);
    await shows(page, "#progress li small", [new RegExp(`^${witness.held} running,`)]);
    await shows(page, "#warnings li", [/^1 task can't run: .*TPU/]);
    await shows(page, "#figures section:nth-child(1) strong", ["–"]);
    await openTab(page, "Workers");
    await shows(page, column("List of workers", 4), [new RegExp(`^${witness.held} running`)]);
    await cancelJob(address, security, "training");
    await assertRejects(() => missing.result());
    witness.release();
  });

  await t.step("the list of jobs", async () => {
    await openTab(page, "Jobs");
    await shows(page, column("List of jobs", 2), ["cancelled", "finished", "failed", "finished"]);
    await shows(page, column("List of jobs", 3), [
      "1 of 13 done, 12 cancelled",
      "12 of 12 done",
      "297 of 301 done, 3 failed, 1 skipped, 3 attempts retried",
      "20 of 100 done, 80 cancelled",
    ]);
    await page.locator("#jobs-view select").selectOption("failed");
    await shows(page, column("List of jobs", 2), ["failed"]);
    await page.goto(`${url}#job/nothing`);
    await page.getByText("The scheduler has no such job").waitFor();
  });
  assertEquals(problems, []);
});

async function cancelJob(address: string, security: Security, job: string): Promise<void> {
  await using comm = await connect(address, await loadCommOptions(security, "client"));
  await call(comm, SCHEDULER_OPERATIONS.cancel_job, { job });
}

Deno.test("The dashboard shows the rows of a Bag's steps, in the overview and on the job's page", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, problems, address, security } = await openEmpty(stack);
  stack.use(await Worker.start(address, { nthreads: 1, security }));
  await using client = await Client.connect(address, { security, name: "summaries" });
  const summarise = (x: number) => x % 100 === 0 ? Promise.reject(new Error("no")) : x;
  await from(client, Array(1500).keys()).map(summarise, { concurrency: 9, onFailedRow() {} }).count();
  const cells = (view: string) => `${view} [aria-label="Rows by step"] td:nth-child(-n+3)`;
  await shows(page, cells("#progress"), ["summarise", "1,485", "15"]);
  await page.locator("#progress").getByRole("link", { name: "summaries" }).click();
  await shows(page, cells("#job-view"), ["summarise", "1,485", "15"]);
  assertEquals([await unaccessible(page), problems], [[], []]);
});

Deno.test("The dashboard shows the rows and time of a Table's stages, under the names in explain()", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, problems, address, security } = await openEmpty(stack);
  stack.use(await Worker.start(address, { nthreads: 1, security }));
  const client = stack.use(await Client.connect(address, { security, name: "report" }));
  const table = query(client, "from range(1500)").derive("slow", "number", ["range"], (n: bigint) => {
    if (n === 0n) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
    return 1;
  });
  const [step] = /^#\d+ derive/.exec(await table.explain()) ?? [];
  await table.toArray();
  await client.close();
  const cells = (view: string) => `${view} [aria-label="Rows by step"] td:nth-child(-n+4)`;
  const row = [`${step}: rows`, "1,500", "0", /^[1-9][\d.]* s$/];
  await shows(page, cells("#progress"), row);
  await page.locator("#progress").getByRole("link", { name: "report" }).click();
  await shows(page, cells("#job-view"), row);
  assertEquals([await unaccessible(page), problems], [[], []]);
});

Deno.test("The dashboard shows the final state of a local program, also in a hidden tab", async () => {
  await using witness = new Witness();
  await using client = await Client.connect(undefined, { dashboard: true, nWorkers: 2, name: "photos" });
  const link = await client.dashboardLink() ?? "";
  const { page: hidden } = await browser.open(link, undefined);
  await shows(hidden, "#status", ["Live"]);
  await setHidden(hidden, true);
  const page = await hidden.context().newPage();
  await page.goto(`${link}#log`);
  await shows(page, "#log-view .note", ["This scheduler logs only problems"]);
  await page.locator("#log-view select").selectOption({ label: "worker 1" });
  await shows(page, "#log-view .note", [/share this log: worker \d, worker \d$/]);
  await openTab(page, "Overview");

  const resize = async (url: string) => {
    await fetch(url);
    if (url.includes("broken")) throw new TypeError("Not a photo");
  };
  const urls = Array.from({ length: 15 }, (_, i) => witness.url + (i === 3 ? "broken" : "resized"));
  await Promise.allSettled(client.map(resize, urls).map((future) => future.result()));
  const late = client.submit(resize, `${witness.url}resized?hold`);
  fireAndForget(late);
  await witness.holds(1);
  await shows(page, "#progress li small", [/^1 running/]);
  const closed = client.close();
  witness.release();
  await closed;

  await setHidden(hidden, false);
  for (const tab of [page, hidden]) {
    await shows(tab, "#status", ["Program ended"]);
    await shows(tab, "#progress li b", [`${witness.calls("resized")} of 16`]);
    await shows(tab, "#progress li small", [
      new RegExp(`^${witness.calls("broken")} failed, .* on average$`),
    ]);
    await shows(tab, "#progress h3", ["photos failed"]);
    await shows(tab, "#figures section:nth-child(1) span", ["nothing to do"]);
    assertMatch(
      await tab.locator("aside").innerText(),
      /^The program that served this page ended at .* final state/,
    );
    await tab.locator("#progress li").getByRole("link", { name: "1 failed" }).click();
    await shows(tab, "#failures-view pre", [/^TypeError: Not a photo/]);
  }
  await openTab(page, "Graph");
  await shows(page, "#graph-view .content", [/^The program has ended, and this view was not kept/]);
});
