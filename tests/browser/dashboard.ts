/**
 * The dashboard in a real browser, on a cluster with mutual TLS: its views, and their layouts. Run with
 * `deno task test browser`.
 */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { bytesText } from "../../internal/units.ts";
import { Client, type Future, LocalCluster, Security, Worker } from "../../mod.ts";
import { machineOf } from "../../scheduler/state/scheduler_state.ts";
import type { WorkerState } from "../../scheduler/state/model/records/worker_state.ts";
import {
  abandoningClient,
  brightness,
  browser,
  column,
  drawn,
  openEmpty,
  openTab,
  pairOf,
  PATIENCE,
  setHidden,
  shows,
  startScheduler,
  TABS,
  unaccessible,
} from "./page_checks.ts";

Deno.test("The dashboard shows the scheduler's state", async (t) => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const { scheduler: { address }, state, url } = stack.use(await startScheduler(security));
  for (const name of ["alice", "bob"]) {
    stack.use(await Worker.start(address, { name, nthreads: 1, security, memoryLimit: "1 GiB" }));
  }
  const client = stack.use(await Client.connect(address, { security }));
  const { page, problems } = await browser.open(url, pairOf(security));
  await shows(page, "#status", ["Live"]);

  const double = (x: number) => 2 * x;
  const total = (all: number[]) => all.length;
  const refuse = (x: number) => {
    throw new RangeError(`No room for ${x}`);
  };
  const doubled = client.map(double, [1, 2, 3, 4, 5, 6, 7, 8]);
  const sum = client.submit(total, doubled as unknown as number[]);
  assertEquals(await sum.result(), 8);
  const refused: Future<never> = client.submit(refuse, 7); // last, as colours follow the order of the runs
  await assertRejects(() => refused.result());

  await t.step("progress bars", async () => {
    const { tasks } = state.view.snapshot();
    const byName = Map.groupBy(tasks, ({ key }) => key.split("-")[0] ?? "");
    const expected = [...byName.values()].map((all) =>
      `${all.filter((task) => task.state === "memory").length} of ${all.length}`
    );
    assertEquals(expected, ["8 of 8", "1 of 1", "0 of 1"]);
    await shows(page, "#progress li > a", [...byName.keys()]);
    await shows(page, "#progress li b", expected);
  });
  await t.step("summary figures", async () => {
    const workers = [...machineOf(state).workers.values()];
    const sum = (valueOf: (ws: WorkerState) => number) => workers.reduce((all, ws) => all + valueOf(ws), 0);
    await shows(page, "#figures span", [
      "nothing to do",
      `on ${workers.length} workers`,
      `of ${sum((ws) => ws.nthreads)} threads`,
      `of ${bytesText(sum((ws) => ws.memoryLimit))}`,
      `${bytesText(sum((ws) => ws.fetchedBytes))} in total`,
    ]);
    await shows(page, "#figures section:nth-child(1) strong", ["–"]);
  });
  await t.step("task stream, with one colour per function", async () => {
    await shows(page, "#stream .note", ["2 threads, 1 failed attempt. Drag to zoom"]);
    const colours = await page.evaluate(`(() => {
      const canvas = document.querySelector("#stream canvas");
      const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
      const seen = new Set();
      for (let i = 0; i < data.length; i += 4) if (data[i + 3] > 250) seen.add(data.slice(i, i + 3).join());
      return [...seen];
    })()`) as string[];
    assert(colours.includes("217,45,58"), "the failure is red");
    assert(colours.includes("74,143,221"), "the first function is blue");
    const { x = 0, y = 0 } = await page.locator("#stream .u-over").boundingBox() ?? {};
    await page.mouse.move(x + 20, y + 20);
    await page.mouse.down();
    await page.mouse.move(x + 200, y + 20, { steps: 3 });
    await page.mouse.up();
    await page.mouse.move(0, 0);
    await shows(page, "#stream .note", ["Zoomed in and paused. Double-click to go back"]);
    await page.mouse.dblclick(x + 20, y + 20);
    await page.mouse.move(0, 0);
    await shows(page, "#stream .note", ["2 threads, 1 failed attempt. Drag to zoom"]);
  });
  await t.step("slowest tasks", async () => {
    const listed = await page.locator("#slowest a").allTextContents();
    assertEquals(listed.sort(), [...doubled, sum, refused].map(({ key }) => key).sort());
  });
  await t.step("memory and per-worker tasks, shown on hover", async () => {
    const { workers } = state.view.snapshot();
    const [first] = workers;
    await shows(page, "#figures section:nth-child(4) span", ["of 2.0 GiB"]);
    await page.locator("#memory .u-over").hover({ position: { x: 20, y: 20 } });
    await page.getByText(`${first?.name}: ${first?.nbytes} B results`).waitFor({ timeout: PATIENCE });
    await page.locator("#processing .u-over").hover({ position: { x: 20, y: 20 } });
    await page.getByText(`${first?.name}: 0 running`).waitFor({ timeout: PATIENCE });
  });
  await t.step("worker table", async () => {
    await openTab(page, "Workers");
    const { workers } = state.view.snapshot();
    await shows(page, column("List of workers", 1), workers.map(({ name }) => name).sort());
    const results = new Map(workers.map(({ name, hasWhat }) => [name, String(hasWhat.length)]));
    await shows(page, column("List of workers", 8), [
      results.get("alice") ?? "",
      results.get("bob") ?? "",
    ]);
    await shows(page, column("List of workers", 13), workers.map(({ address }) => address));
  });
  await t.step("task list, and the error of a failed task", async () => {
    await openTab(page, "Tasks");
    await page.locator("#tasks-view").getByLabel("State").selectOption("failed");
    await shows(page, column("List of tasks", 5), ["RangeError: No room for 7"]);
    await shows(page, column("List of tasks", 1), [refused.key]);
    await page.getByRole("link", { name: refused.key }).click();
    await shows(page, "#task-view .answer", ["failed"]);
    await shows(page, "#task-view pre", [/RangeError: No room for 7/, /7/]);
    await page.goto(`${url}#task/${encodeURIComponent(sum.key)}`);
    await page.getByRole("heading", { name: "Dependencies (8)" }).waitFor();
    assertEquals(await unaccessible(page), []);
  });
  await t.step("task graph", async () => {
    await openTab(page, "Graph");
    await page.getByText(`${state.view.snapshot().tasks.length} tasks. Filled: done`).waitFor();
  });
  await t.step("log and events", async () => {
    await openTab(page, "Log");
    await page.getByText("Register worker addr").first().waitFor();
    await page.locator("#log-view select").selectOption("topic all");
    await page.getByText("action: add-worker").first().waitFor();
  });
  await t.step("connections, and the expiry of their certificates", async () => {
    await openTab(page, "Connections");
    await page.getByRole("cell", { name: "trusted authority" }).waitFor();
    assert(await page.getByRole("cell", { name: "peer" }).count() >= 2);
  });
  await t.step(
    "each view that the manual has a screenshot of, in light mode, in dark mode and on a phone",
    async () => {
      const views = [
        {
          place: "overview",
          texts: ["#progress li > a", ["double", "total", "refuse"]],
          charts: ["#stream canvas", "#memory canvas", "#processing canvas"],
        },
        { place: "jobs", texts: [column("List of jobs", 3), ["9 of 10 done, 1 failed"]], charts: [] },
        { place: "workers", texts: [column("List of workers", 1), ["alice", "bob"]], charts: [] },
        { place: "graph", texts: ["#graph-view h2", ["Graph"]], charts: ["#graph-view canvas"] },
        { place: `task/${refused.key}`, texts: ["#task-view .answer", ["failed"]], charts: [] },
      ] as const;
      for (const [colorScheme, width] of [["dark", 1280], ["light", 390], ["light", 1280]] as const) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 800 });
        for (const { place, texts: [selector, texts], charts } of views) {
          await page.goto(`${url}#${place}`);
          await shows(page, selector, texts);
          const shown = await page.locator("main:visible").evaluateAll((all) => all.map(({ id }) => id));
          assertEquals(shown, [`${place.split("/")[0]}-view`]);
          for (const chart of charts) await drawn(page, chart);
        }
        const [text, background] = [
          await brightness(page, "color"),
          await brightness(page, "backgroundColor"),
        ];
        const contrast = colorScheme === "dark" ? text - background : background - text;
        assert(contrast > 128, `In ${colorScheme}, text has brightness ${text} on ${background}`);
      }
    },
  );
  await t.step("accessibility: axe finds no violations in light or dark mode", async () => {
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      for (const name of TABS) {
        await openTab(page, name);
        await page.locator("main:visible:not(.unloaded)").waitFor();
        assertEquals([colorScheme, name, await unaccessible(page)], [colorScheme, name, []]);
      }
    }
  });
  assertEquals(problems, []);
});

Deno.test("The dashboard of a local cluster opens without a certificate, and shows earlier tasks", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, dashboard: true });
  await using client = await cluster.connectClient();
  const failed = client.with({ retries: 2 }).submit(() => Promise.reject(new RangeError("No room")));
  await assertRejects(() => failed.result());
  const { page, problems } = await browser.open(cluster.dashboardLink ?? "", undefined);
  await shows(page, "#stream .note", ["1 thread, 3 failed attempts. Drag to zoom"]);
  await page.goto(`${cluster.dashboardLink}#task/${failed.key}`);
  await page.locator("#task-view").getByText("RangeError: No room").waitFor({ timeout: PATIENCE });
  assertEquals([problems, await page.context().cookies()], [[], []]);
  await cluster.close();
  await shows(page, "#status", ["Program ended"]);
  await shows(page, "#task-view pre", [/RangeError: No room/]);
});

Deno.test("The dashboard fits a phone: nothing is cut off or too small to touch, and no list scrolls inside the page", async () => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const { scheduler: { address }, url } = stack.use(await startScheduler(security));
  stack.use(await Worker.start(address, { name: "alice", nthreads: 1, security }));
  const client = stack.use(await Client.connect(address, { security }));
  const futures = Array.from({ length: 20 }, (_, i) => {
    const key = `step${String.fromCharCode(65 + i)}${"_long".repeat(9)}`; // one bar for each name
    return client.with({ key }).map((x: number) => x, [i]);
  }).flat();
  await client.gather(futures);
  const viewport = { width: 390, height: 844 };
  const { page } = await browser.open(`${url}#overview`, pairOf(security), { viewport });
  await shows(page, "#progress li b", futures.map(() => "1 of 1"));
  assertEquals(await page.evaluate("scrollY"), 0, "the navigation is in sight");
  const hidden = await page.locator("#progress .content").evaluate((list) =>
    list.scrollHeight - list.clientHeight
  );
  assertEquals(hidden, 0, "pixels of the list that are out of sight");
  for (const tab of await page.locator("nav a").all()) {
    const { x = 0, width = 0, height = 0 } = await tab.boundingBox() ?? {};
    assert(height >= 44 && x + width <= viewport.width, `${await tab.innerText()} is cut off, or too small`);
  }
  const checkWidths = async (name: string) => {
    await page.locator("main:visible:not(.unloaded)").waitFor();
    const cut = await page.locator("html, .scroll:visible, #slowest b:visible").evaluateAll((all) =>
      all.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.outerHTML.slice(0, 100))
    );
    assertEquals([name, cut], [name, []]);
    const low = await page.locator(":is(a, button, input, select):visible").evaluateAll((all) =>
      all.filter((one) => one.getBoundingClientRect().height < 24).map((one) => one.outerHTML.slice(0, 100))
    );
    assertEquals([name, low], [name, []], "touch targets below 24 px");
  };
  await page.evaluate("document.body.style.letterSpacing = '1px'"); // as with a wide font
  for (const name of TABS) {
    await openTab(page, name);
    await page.locator(`nav [aria-current]`, { hasText: name }).waitFor();
    await checkWidths(name);
  }
  await page.goto(`${url}#task/${futures[0]?.key}`);
  await page.getByRole("heading", { name: "History" }).waitFor();
  await checkWidths("task");
  await openTab(page, "Jobs");
  await page.locator(`${column("List of jobs", 1)} a`).click();
  await page.getByRole("heading", { name: "Slowest runs" }).waitFor();
  await checkWidths("job");
});

Deno.test("The dashboard reconnects after a scheduler restart, and says since when it knows", async () => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const first = await startScheduler(security);
  const { page } = await browser.open(first.url, pairOf(security));
  await shows(page, "#status", ["Live"]);
  await page.getByText(/^No task has run since \d\d:\d\d:\d\d$/).waitFor({ timeout: PATIENCE });
  const [port, webPort] = [first.scheduler.address, first.url].map((url) => Number(new URL(url).port));
  await first.scheduler.close();
  await page.getByText("No answer since").waitFor({ timeout: PATIENCE });
  const { scheduler } = stack.use(await startScheduler(security, port, webPort));
  stack.use(await Worker.start(scheduler.address, { name: "carol", nthreads: 1, security }));
  await shows(page, "#status", ["Live"]);
  await openTab(page, "Workers");
  await shows(page, column("List of workers", 1), ["carol"]);
  const started = await page.evaluate(
    `new Date(${scheduler.identity().started * 1000}).toLocaleTimeString("en-GB")`,
  );
  const since = (text: string) => new RegExp(`^${text} since the scheduler started at .*${started}`);
  await shows(page, "#workers-view .note", [since("No worker has left")]);
  await openTab(page, "Connections");
  await shows(page, "#links-view .note", [since("Refused")]);
  await openTab(page, "Jobs");
  await shows(page, "#jobs-view .pager", [since("0 jobs")]);
  await openTab(page, "Overview");
  await shows(page, "#progress .note", [since("No job")]);
});

Deno.test("The dashboard shows no task information before the scheduler's first update", async () => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const { url } = stack.use(await startScheduler(security));
  const { page } = await browser.open(url, pairOf(security));
  await page.route("**/events", (route) => route.abort());
  await page.reload();
  for (const part of ["Workers", "Overview"]) await openTab(page, part);
  await page.locator("#overview-view").waitFor({ timeout: PATIENCE });
  assertEquals(await page.locator("#stream .note").innerText(), "");
});

Deno.test("The dashboard reports a rejected certificate", async () => {
  await using stack = new AsyncDisposableStack();
  const rules = [
    { cn: "scheduler", role: "scheduler" },
    { cn: "worker", role: "worker" },
    { cn: "client", role: "client", access: "observe" },
  ] as const;
  const security = { ...await Security.temporary(), authorization: { rules } };
  const { scheduler, url } = stack.use(await startScheduler(security));
  // Mostly ERR_BAD_SSL_CLIENT_AUTH_CERT; sometimes Chromium notices only that the link has ended.
  await assertRejects(() => browser.open(url, undefined), Error, "net::ERR_");
  const worker = await browser.open(url, [security.tlsWorkerCert ?? "", security.tlsWorkerKey ?? ""]);
  assertMatch(
    await worker.page.locator("body").innerText(),
    /the certificate "CN=worker,.*" is a worker, and this needs a client that may observe/,
  );

  const { page } = await browser.open(url, pairOf(security));
  await shows(page, "#status", ["Live"]);
  await openTab(page, "Log");
  await page.getByText("needs a client that may administer").waitFor({ timeout: PATIENCE });
  await scheduler.reloadSecurity({ ...security, authorization: { rules: rules.slice(0, 2) } });
  await page.getByText(/Refused|no longer accepts the certificate/).waitFor({ timeout: PATIENCE });
});

Deno.test("The dashboard draws task groups with cyclic dependencies", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, problems, address, security } = await openEmpty(stack);
  const client = await abandoningClient(stack, address, security);
  const fields = [1, 2, 3, 4].map((i) => new Function(`return ${i}`) as (...all: unknown[]) => number);
  const steps: Future<number>[][] = [];
  for (let i = 0; i < 1300; i++) steps.push(fields.map((f) => client.submit(f, i, ...steps.at(-1) ?? [])));
  await shows(page, "#progress .note", ["0 of 5,200 tasks done"]);
  await openTab(page, "Graph");
  await page.getByText("Showing their 4 groups").waitFor({ timeout: PATIENCE });
  assertEquals([problems, steps.length], [[], 1300]);
});

Deno.test("The dashboard does not report a task as missing if the search was incomplete", async () => {
  await using stack = new AsyncDisposableStack();
  const { page } = await openEmpty(stack);
  await page.route(
    "**/tasks.json?*",
    (route) => route.fulfill({ json: { tasks: [], total: 0, isPart: true } }),
  );
  await openTab(page, "Tasks");
  await shows(page, "#tasks-view .content p", ["0 tasks found so far", /too many/]);
});

Deno.test("The dashboard's other views update without opening the overview or the worker view", async (t) => {
  await using stack = new AsyncDisposableStack();
  const { page, problems, address, security, url } = await openEmpty(stack);
  stack.use(await Worker.start(address, { name: "alice", nthreads: 1, security }));
  const client = await abandoningClient(stack, address, security);
  await openTab(page, "Tasks");
  await shows(page, "#tasks-view .pager", ["0 tasks"]);
  const future = client.with({ resources: { GPU: 1 } }).submit(() => 1);
  await t.step("tasks that can't run", async () => {
    await shows(page, "#warnings li", [/^1 task can't run: no worker has the resources {"GPU":1}\. Job: \S/]);
  });
  await t.step("the list of tasks", async () => {
    await shows(page, column("List of tasks", 1), [future.key]);
  });
  await t.step("the list of workers with logs, also when the page is opened at the log view", async () => {
    await page.goto(`${url}#log`);
    await page.reload();
    await page.locator("#log-view option", { hasText: "alice" }).waitFor({
      state: "attached",
      timeout: PATIENCE,
    });
  });
  assertEquals(problems, []);
});

Deno.test("The dashboard reports when it omits task groups", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, address, security } = await openEmpty(stack);
  const client = await abandoningClient(stack, address, security);
  const futures = Array.from({ length: 501 }, (_, i) => {
    return client.map(new Function(`return ${i}`) as (x: number) => number, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });
  await page.getByText("0 of 5,010 tasks done").waitFor({ timeout: PATIENCE });
  await openTab(page, "Graph");
  const note = await page.getByText("too many to draw").innerText();
  assertMatch(note, new RegExp(`Showing the first 500 of their ${futures.length} groups`));
});

Deno.test("The dashboard's charts keep updating between updates of the worker table", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, url } = await openEmpty(stack);
  const moment = await page.evaluate(`new Promise((done) => {
    new EventSource("events").addEventListener("moment", ({ data }) => done(data));
  })`);
  const headers = { "content-type": "text/event-stream" };
  await page.route(
    "**/events",
    (route) => route.fulfill({ headers, body: `event: moment\ndata: ${moment}\n\n` }),
  );
  await page.goto(url);
  await shows(page, "#figures section:nth-child(2) span", ["on 0 workers"]);
});

Deno.test("The dashboard works in more tabs than the browser's connection limit per host", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, url } = await openEmpty(stack);
  let tab = page;
  for (let i = 0; i < 7; i++) {
    await setHidden(tab, true);
    tab = await page.context().newPage();
    await tab.goto(`${url}#task/100%`, { timeout: PATIENCE });
    await shows(tab, "#status", ["Live"]);
  }
  await shows(tab, "#task-view h2", ["100%"]);
  await setHidden(tab, true);
  await shows(tab, "#status", ["Connecting …"]);
  await setHidden(tab, false);
  await shows(tab, "#status", ["Live"]);
});

Deno.test("The dashboard reports when its table omits workers", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, url, address, security } = await openEmpty(stack);
  stack.use(await Worker.start(address, { name: "alice", nthreads: 1, security }));
  const present = await page.evaluate(`new Promise((done) => {
    new EventSource("events").addEventListener("present", ({ data }) => data.includes("alice") && done(data));
  })`);
  const more = String(present).replace('"workerCount":1', '"workerCount":1200');
  const headers = { "content-type": "text/event-stream" };
  await page.route(
    "**/events",
    (route) => route.fulfill({ headers, body: `event: present\ndata: ${more}\n\n` }),
  );
  await page.goto(`${url}#workers`);
  await page.reload();
  await shows(page, "#workers-view .pager", ["1 worker among the first 1 of 1,200"]);
});
