/** What the dashboard still knows about a job after its program has ended. */

import { assertEquals, assertMatch } from "@std/assert";
import { Client, wait, Worker } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { browser, column, openEmpty, shows, unaccessible } from "./page_checks.ts";

Deno.test("The last page of a program has its errors, although no request is answered in time", async () => {
  await using client = await Client.connect(undefined, { dashboard: true, nWorkers: 1, name: "photos" });
  const link = await client.dashboardLink() ?? "";
  const { page } = await browser.open(link.replace(/status$/, "health"), undefined);
  const listening = page.waitForResponse(/\/ending\b/);
  await page.goto(link);
  await listening;
  await shows(page, "#status", ["Live"]);
  const ended = Promise.withResolvers<void>();
  await page.route("**/dashboard/*", (route) => ended.promise.then(() => route.continue()));

  const resize = () => Promise.reject(new TypeError("Not a photo"));
  await client.submit(resize).exception();
  const stream = await fetch(link.replace(/status$/, "ending"));
  await client.close();
  ended.resolve();
  // The response must be complete: a busy browser drops what it has not read of a broken one.
  assertMatch(await stream.text(), /^event: ending$[^]*Not a photo/m);
  await shows(page, "#status", ["Program ended"]);
  await page.locator("#progress li").getByRole("link", { name: "1 failed" }).click();
  await shows(page, "#failures-view pre", [/^TypeError: Not a photo/]);
});

Deno.test("The dashboard has the answers after a program has closed its client", async (t) => {
  await using stack = new AsyncDisposableStack();
  stack.use(new LogWatch());
  const { page, problems, address, security, url } = await openEmpty(stack);
  stack.use(await Worker.start(address, { nthreads: 1, security }));
  const open = (fragment: string) => page.goto(`${url}#${fragment}`);
  const fact = (view: string, name: string) => `#${view}-view dt:text-is("${name}") + dd`;
  const range = (length: number) => Array.from({ length }, (_, i) => i);

  await t.step("an error of each function, with its index, its line, and how to get the input", async () => {
    const client = await Client.connect(address, { security, name: "etl" });
    const load = (row: number) => Promise.reject(new Error(`Bad row ${row}`));
    await Promise.allSettled(client.map(load, range(130)).map((future) => future.result()));
    await client.gather(client.map((text: string) => JSON.parse(text), ["1"]));
    const parsed = client.map((text: string) => JSON.parse(text), ["1", ...Array(6).fill("{")]);
    await Promise.allSettled(parsed.map((future) => future.result()));
    await client.close();
    await open("job/etl");
    await shows(page, column("Counts by function", 6), ["130", "0", "6"]);
    await shows(page, "#job-view .failure pre", [
      ...Array(3).fill(/Bad row/),
      ...Array(3).fill(/^SyntaxError/),
    ]);
    await open(`task/${parsed[4]?.key}`);
    await shows(page, fact("task", "Index in its map"), ["4"]);
    await page.locator("#task-view").getByText("client.inputsOf(future)").waitFor();
  });

  await t.step("the index of a slow task", async () => {
    await using client = await Client.connect(address, { security, name: "naps" });
    const nap = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
    const naps = client.map(nap, [0, 0, 300]);
    await wait(naps);
    await client.close();
    await open("overview");
    await shows(page, `#slowest li:has-text("${naps[2]?.key}") small`, [/^index 2, on /]);
    await open("job/naps");
    const row = `[aria-label="List of the slowest runs"] tr:has-text("${naps[2]?.key}")`;
    await shows(page, `${row} td:nth-child(3)`, ["2"]);
    await page.locator(row).getByRole("link").click();
    await shows(page, fact("task", "Index in its map"), ["2"]);
    await page.locator("#task-view").getByText("in what was passed to map").waitFor();
  });

  await t.step("cache hits", async () => {
    using folder = new Folder();
    const square = (x: number) => x * x;
    for (const length of [3, 4]) {
      await using client = await Client.connect(address, { security, name: "squares" });
      await client.gather(client.with({ cache: folder.path, pure: true }).map(square, range(length)));
    }
    await open("job/squares");
    await shows(page, fact("job", "Tasks"), ["4 of 4 done, 3 from the cache"]);
    await shows(page, column("Counts by function", 10), ["3"]);
    assertEquals(await unaccessible(page), []);
  });

  await t.step("a job and a task that were cancelled", async () => {
    await using client = await Client.connect(address, { security, name: "training" });
    const future = client.with({ resources: { GPU: 1 } }).submit(() => 0);
    await open(`task/${future.key}`);
    await shows(page, "#task-view .answer", [/GPU/]);
    await future.cancel();
    await client.close();
    await shows(page, "#task-view .answer .state", ["cancelled"]);
    await open("job/training");
    await shows(page, "#job-view .answer", ["cancelled"]);
  });
  assertEquals(problems, []);
});
