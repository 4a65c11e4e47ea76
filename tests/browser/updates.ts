/** Every view of the dashboard updates or says that it is stale, and keeps its state in the URL. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { DashboardProxy } from "../../comm/http/dashboard_proxy.ts";
import { Client, Security, Worker } from "../../mod.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import {
  abandoningClient,
  browser,
  column,
  drawn,
  openEmpty,
  openTab,
  pairOf,
  PATIENCE,
  shows,
  startScheduler,
} from "./page_checks.ts";

Deno.test("The dashboard follows processes that are killed, frozen and restarted", async (t) => {
  await using cluster = await ProcessCluster.start(2);
  const { client, certificates: { security } } = cluster;
  const commOptions = await loadCommOptions(security, "client");
  await using proxy = await DashboardProxy.start(cluster.address as Address, { commOptions });
  const good = client.with({ key: "good", workers: ["w0"] }).submit(() => 1);
  const bad = client.with({ key: "bad", workers: ["w1"] }).submit(() => Promise.reject(new Error("No")));
  await Promise.all([good.result(), assertRejects(() => bad.result())]);
  const { page } = await browser.open(`${proxy.link}#tasks?text=good`, undefined);
  const log = await page.context().newPage();
  await log.goto(`${proxy.link}#log`);

  await t.step("a worker is killed", async () => {
    await shows(page, column("List of tasks", 4), ["w0"]);
    await log.getByText("Register worker").first().waitFor();
    cluster.workers[0]?.kill("SIGKILL");
    await shows(page, column("List of tasks", 4), [""]);
    await log.getByText(/WARNING - Remove worker .* name: w0 \(its connection broke/).waitFor({
      timeout: PATIENCE,
    });
    await page.getByText(/^w0 died at .*killed or crashed/).waitFor({ timeout: PATIENCE });
    cluster.workers[1]?.kill("SIGTERM");
    await openTab(page, "Workers");
    await shows(page, "#workers-view .note", ["No workers are left"]);
    await shows(page, column("List of workers that left", 3), [
      /^left: it was/,
      /^died: its connection broke/,
    ]);
    client.submit(() => 2);
    await shows(page, "#warnings li", ["1 task can't run: there is no worker", /^w0 died/]);
    // The scheduler's stderr has all warnings, from whichever logger.
    const warnings = cluster.scheduler.stderr.split("\n").filter((line) => line.includes(" - WARNING - "));
    assert(warnings.some((line) => line.includes("distributed.security") && line.includes("expires in")));
    for (const line of warnings) await log.getByText(line).first().waitFor({ timeout: PATIENCE });
    await log.close();
  });

  await t.step("the scheduler freezes", async () => {
    await page.goto(`${proxy.link}#task/bad`);
    await shows(page, "#task-view .answer", ["erred: it failed"]);
    cluster.scheduler.kill("SIGSTOP");
    try {
      await page.goto(`${proxy.link}#task/good`);
      await shows(page, "#task-view .content", [/^Loading …$|^Can't load/]);
      await shows(page, "#status", [/^No answer since \d\d:/]);
      await shows(page, "#notice", [/frozen.*out of date/]);
    } finally {
      cluster.scheduler.kill("SIGCONT");
    }
    await shows(page, "#status", ["Live"]);
    await shows(page, "#task-view section:first-child h2", ["good"]);
    await shows(page, "aside p", ["", ""]);
  });

  await t.step("the scheduler is down for a while", async () => {
    await client.close({ cancel: true });
    cluster.scheduler.kill("SIGKILL");
    await cluster.scheduler.ended;
    await openTab(page, "Tasks");
    await shows(page, "#tasks-view .content", [/^Can't load this view/]);
    await shows(page, "#notice", [/^The scheduler can't be reached/]);
    const reloaded = await page.context().newPage();
    await reloaded.goto(`${proxy.link}#jobs`);
    assertMatch(await reloaded.locator("body").innerText(), /^Waiting for the scheduler/);
    cluster.launchScheduler();
    await shows(page, "#tasks-view .pager", ["0 tasks"]);
    await shows(page, "#status", ["Live"]);
    await reloaded.locator("#jobs-view .pager").waitFor({ timeout: PATIENCE });
  });
});

Deno.test("The dashboard keeps each view's state in the URL, and has pages for long lists", async (t) => {
  await using stack = new AsyncDisposableStack();
  const { page, problems, address, security, url } = await openEmpty(stack);
  const alice = stack.use(await Worker.start(address, { name: "alice", nthreads: 1, security }));
  for (const name of ["bob", "bobby"]) {
    stack.use(await Worker.start(address, { name, nthreads: 1, security }));
  }
  const client = await abandoningClient(stack, address, security);
  const nap = (i: number) => i;
  const keys = Array.from({ length: 250 }, (_, i) => `${i === 7 ? "Oslo" : "Lima"}${i}.jpg`);
  const futures = keys.map((key, i) => client.with({ key, workers: ["alice"] }).submit(nap, i));
  await client.gather(futures);

  await t.step("pages of tasks", async () => {
    await openTab(page, "Tasks");
    await page.getByLabel("Key or function").fill("NAP");
    for (let first = 0; first < keys.length; first += 100) {
      if (first > 0) await page.getByRole("link", { name: "Next" }).click();
      await shows(page, column("List of tasks", 1), keys.slice(first, first + 100));
    }
    await page.reload();
    await shows(page, "#tasks-view .pager > *", ["201–250 of 250 tasks", "Previous"]);
  });
  await t.step("the filter and order of workers", async () => {
    await openTab(page, "Workers");
    await page.getByLabel("Name or address").pressSequentially("BOB");
    await page.getByRole("link", { name: "Name" }).click();
    await page.reload();
    await shows(page, column("List of workers", 1), ["bobby", "bob"]);
    assertEquals(await page.getByLabel("Name or address").inputValue(), "BOB");
  });
  await t.step("a search keeps the filter for a worker", async () => {
    await page.getByRole("link", { name: "bobby" }).click();
    await page.getByLabel("Key or function").fill("oslo");
    await shows(page, "#tasks-view .pager", ["0 tasks"]);
    await page.getByRole("link", { name: "Remove this filter" }).click();
    await shows(page, column("List of tasks", 1), ["Oslo7.jpg"]);
  });
  await t.step("the source of the log", async () => {
    await openTab(page, "Log");
    await page.locator("#log-view select").selectOption({ label: "alice" });
    await page.reload();
    await page.getByText("distributed.worker - INFO").first().waitFor({ timeout: PATIENCE });
    assertEquals(await page.locator("#log-view select").inputValue(), `worker ${alice.address}`);
  });
  await t.step("an update keeps the focus", async () => {
    await page.goto(`${url}#tasks?text=oslo`);
    await page.getByRole("link", { name: "Oslo7.jpg" }).focus();
    futures.push(client.with({ key: "Oslo8.jpg" }).submit(nap, 8));
    await shows(page, column("List of tasks", 1), ["Oslo7.jpg", "Oslo8.jpg"]);
    await shows(page, ":focus", ["Oslo7.jpg"]);
    assertEquals(problems, []);
  });
  await t.step("a view whose requests fail says that it is stale", async () => {
    await page.route("**/tasks.json?*", (route) => route.abort());
    await shows(page, "#stale", [/^This view is from \d\d:\d\d:\d\d: There was no answer$/]);
    await page.unrouteAll();
    await shows(page, "#stale", [""]);
  });
});

Deno.test("The dashboard's graph shows pending tasks and functions, and works with the keyboard", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, address, security } = await openEmpty(stack);
  const client = await abandoningClient(stack, address, security);
  const load = (i: number) => i;
  const total = (all: number[]) => all.length;
  const loaded = client.map(load, Array.from({ length: 700 }, (_, i) => i));
  const sum = client.submit(total, loaded as unknown as number[]);
  await openTab(page, "Graph");
  await shows(page, "#graph-view .key", [`load ${loaded.length}`, "total 1"]);
  await drawn(page, "#graph-view canvas");
  const colouredTenths = await page.evaluate(`(() => {
    const canvas = document.querySelector("#graph-view canvas");
    const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    const tenths = new Set();
    for (let i = 0; i < data.length; i += 4) {
      if (data[i + 3] > 200 && data[i + 2] - data[i] > 100) tenths.add(Math.floor(10 * i / data.length));
    }
    return tenths.size;
  })()`);
  assertEquals(colouredTenths, 10, "the nodes have their function's blue from the top to the bottom");
  for (const key of ["ArrowDown", "ArrowRight"]) await page.locator("#graph-view canvas").press(key);
  await shows(page, "#graph-caption", [`${sum.key} (total): waiting`]);
  await page.keyboard.press("Enter");
  await page.getByRole("link", { name: "All 700" }).click();
  await shows(page, "#tasks-view .pager span", ["1–100 of 700 tasks"]);
});

Deno.test("The dashboard lists who was refused, when and why", async () => {
  await using stack = new AsyncDisposableStack();
  const rules = [{ cn: "scheduler", role: "scheduler" }, { cn: "worker", role: "worker" }, {
    cn: "client",
    role: "client",
    access: "administer",
  }] as const;
  const own = await Security.temporary();
  const { scheduler: { address }, url } = stack.use(
    await startScheduler({ ...own, authorization: { rules } }),
  );
  const { page } = await browser.open(`${url}#links`, pairOf(own));
  await page.getByText("No peer was refused").waitFor({ timeout: PATIENCE });

  const { tlsWorkerCert: cert = "", tlsWorkerKey: key = "" } = own;
  const [foreignCert, foreignKey] = pairOf(await Security.temporary());
  for (const [tlsClientCert, tlsClientKey] of [[foreignCert, foreignKey], [cert, key]] as const) {
    await assertRejects(() => Client.connect(address, { security: { ...own, tlsClientCert, tlsClientKey } }));
  }
  await assertRejects(() => Client.connect(address.replace("tls:", "tcp:"), { timeout: "1s" }));
  const rows = page.locator('[aria-label="List of refusals"] tbody tr');
  for (const reason of [/"CN=client.*"/, /"CN=worker.*"/, /plain|not speak TLS|unencrypted/i]) {
    const row = rows.filter({ hasText: reason }).first();
    await row.waitFor({ timeout: PATIENCE });
    assertMatch(await row.innerText(), /^\d\d:\d\d:\d\d\s+127\.0\.0\.1:\d+\s/);
  }
});
