/** Every view of the dashboard updates or says that it is stale, and keeps its state in the URL. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Client, Security, Worker } from "../../mod.ts";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import { launchWorker } from "../support/clusters/role_processes.ts";
import { startRole } from "../support/processes.ts";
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
  TABS,
} from "./page_checks.ts";

Deno.test("The dashboard follows processes that are killed, frozen and restarted", async (t) => {
  await using cluster = await ProcessCluster.start(2);
  const { client, certificates } = cluster;
  await using command = startRole("client.ts", [
    "dashboard",
    cluster.address,
    ...certificates.flags("client"),
  ]);
  const [, link = ""] = await command.line(/^Dashboard: (http:\S+)$/m, { stream: "stdout" });
  const good = client.with({ key: "good", workers: ["w0"] }).submit(() => 1);
  const bad = client.with({ key: "bad", workers: ["w1"] }).submit(() => Promise.reject(new Error("No")));
  await Promise.all([good.result(), assertRejects(() => bad.result())]);
  const { page } = await browser.open(`${link}#tasks?text=good`, undefined);
  const log = await page.context().newPage();
  await log.goto(`${link}#log`);

  await t.step("a worker freezes", async () => {
    await log.goto(`${link}#workers`);
    await shows(log, column("List of workers", 2), ["running", "running"]);
    cluster.workers[1]?.kill("SIGSTOP");
    try {
      await shows(log, column("List of workers", 2), ["running", "silent"]);
    } finally {
      cluster.workers[1]?.kill("SIGCONT");
    }
    await shows(log, column("List of workers", 2), ["running", "running"]);
  });

  await t.step("a worker is killed", async () => {
    await shows(page, column("List of tasks", 4), ["w0"]);
    await openTab(log, "Log");
    await log.locator("#log-view select").selectOption({ label: "w0" });
    await log.getByText("Registered to:").waitFor({ timeout: PATIENCE });
    cluster.workers[0]?.kill("SIGKILL");
    await shows(page, column("List of tasks", 4), [""]);
    await shows(log, "#log-view .note", [/^The worker is not in the cluster\. .* lines that it sent last/]);
    await log.reload();
    await log.getByText("Registered to:").waitFor({ timeout: PATIENCE });
    await shows(log, "#log-view option:checked", ["w0 (left)"]);
    await openTab(log, "Log");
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
    await page.getByRole("link", { name: "w1", exact: true }).click(); // whose log was never shown
    await page.getByText(/Remove worker .* name: w1 \(it was/).waitFor({ timeout: PATIENCE });
    assertEquals(await page.getByText("name: w0").count(), 0);
    client.submit(() => 2);
    await shows(page, "#warnings li", [/^1 task can't run: there is no worker\. Job/, /^w0 died/]);
    // The scheduler's stderr has all warnings, from whichever logger.
    const warnings = cluster.scheduler.stderr.split("\n").filter((line) => line.includes(" - WARNING - "));
    assert(warnings.some((line) => line.includes("distributed.security") && line.includes("expires in")));
    for (const line of warnings) await log.getByText(line).first().waitFor({ timeout: PATIENCE });
    await log.close();
  });

  await t.step("the only worker has no room for more results", async () => {
    const { folder, security } = certificates;
    await Deno.writeTextFile(`${folder}/full.yaml`, "distributed: {worker: {memory: {max-spill: 50MiB}}}\n");
    const flags = [
      "--memory-limit",
      "500MiB",
      "--config",
      `${folder}/full.yaml`,
      "--local-directory",
      folder,
    ];
    await using _worker = launchWorker(cluster.address, certificates, flags, [`--allow-write=${folder}`]);
    await using stack = new AsyncDisposableStack();
    const other = stack.adopt(
      await Client.connect(cluster.address, { security, name: "frames" }),
      (client) => client.close({ cancel: true }),
    );
    const render = (_: number) => {
      const noise = new Uint8Array(20 * 2 ** 20); // which spilling can't compress
      for (let at = 0; at < noise.length; at += 65_536) {
        crypto.getRandomValues(noise.subarray(at, at + 65_536));
      }
      return noise;
    };
    const frames = other.map(render, Array(30).keys());
    const banner = /^\d+ tasks can't run: its workers are paused because their memory is nearly full\. Job/;
    await page.locator("#warnings li", { hasText: banner }).getByRole("link", { name: "frames" })
      .click({ timeout: PATIENCE });
    await shows(page, "#job-view section:first-child h2", ["frames"]);
    await openTab(page, "Overview");
    await shows(page, "#figures section:nth-child(1) :is(strong, span)", ["–", "not known yet"]);
    assert(frames.some(({ status }) => status === "pending"));
  });

  await t.step("the scheduler freezes", async () => {
    await page.goto(`${link}#task/bad`);
    await shows(page, "#task-view .answer", ["failed"]);
    cluster.scheduler.kill("SIGSTOP");
    try {
      await page.goto(`${link}#task/good`);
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
    await reloaded.goto(`${link}#jobs`);
    assertMatch(await reloaded.locator("body").innerText(), /^Waiting for the scheduler/);
    cluster.launchScheduler();
    await shows(page, "#tasks-view .pager", ["0 tasks"]);
    await shows(page, "#status", ["Live"]);
    await reloaded.locator("#jobs-view .pager").waitFor({ timeout: PATIENCE });
  });

  await t.step("the command gets Ctrl-C", async () => {
    command.kill("SIGINT");
    await shows(page, "#status", ["Dashboard stopped"]);
    await shows(page, "#notice", [/^"dask dashboard" was stopped at \d\d:.*, which ends no job/]);
    await openTab(page, "Graph");
    await shows(page, "#graph-view .content", [/^The dashboard was stopped, and this view was not kept/]);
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
  await t.step("Back and Forward restore the place, and each view has its own title", async () => {
    const titled = (title: string) => shows(page, "head title", [`${title} · Dask ${address}`]);
    await page.goto(`${url}#tasks`);
    const row = page.getByRole("link", { name: "Lima80.jpg" });
    await row.scrollIntoViewIfNeeded();
    const place = await page.evaluate("scrollY") as number;
    assert(place > 1000);
    await row.click();
    await titled("Lima80.jpg · Task");
    await page.goBack();
    await row.waitFor();
    assertEquals(await page.evaluate("scrollY"), place);
    await page.goForward();
    await page.getByRole("heading", { name: "History" }).waitFor();
    assertEquals(await page.evaluate("scrollY"), 0);
    for (const name of TABS) {
      await openTab(page, name);
      await titled(name);
    }
  });
  await t.step("the filter and order of workers", async () => {
    await openTab(page, "Workers");
    await page.getByLabel("Name, address or id").pressSequentially("BOB");
    await page.getByRole("link", { name: "Name" }).click();
    await page.reload();
    await shows(page, column("List of workers", 1), ["bobby", "bob"]);
    assertEquals(await page.getByLabel("Name, address or id").inputValue(), "BOB");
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
  await shows(page, "#graph-caption", [`${sum.key} (total): pending`]);
  await page.keyboard.press("Enter");
  await page.getByRole("link", { name: "All 700" }).click();
  await shows(page, "#tasks-view .pager span", ["1–100 of 700 tasks"]);
});

Deno.test("The dashboard lists who was refused, when and why", async () => {
  await using stack = new AsyncDisposableStack();
  const rules = [
    { cn: "scheduler", role: "scheduler" },
    { cn: "worker", role: "worker" },
    { cn: "client", role: "client", access: "administer" },
  ] as const;
  const own = await Security.temporary();
  const { scheduler: { address }, url } = stack.use(
    await startScheduler({ ...own, authorization: { rules } }),
  );
  const { page } = await browser.open(`${url}#links`, pairOf(own));
  await page.getByText(/^Refused since .*: none$/).waitFor({ timeout: PATIENCE });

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
