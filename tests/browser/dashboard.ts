/**
 * The dashboard in a real browser, on a cluster with mutual TLS. Run with `deno task test browser`.
 */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import axe from "axe-core/script" with { type: "text" };
import type { Page } from "playwright-core";
import { bytesText } from "../../internal/units.ts";
import { Client, type Future, LocalCluster, Security, Worker } from "../../mod.ts";
import { SchedulerServer } from "../../scheduler/scheduler_server.ts";
import { standardState } from "../../scheduler/driver/create_state_machine.ts";
import { machineOf, type SchedulerState } from "../../scheduler/state/scheduler_state.ts";
import type { WorkerState } from "../../scheduler/state/model/worker_state.ts";
import { TestBrowser } from "../support/browser.ts";

/** Milliseconds until something that a page should show counts as missing: for busy machines. */
const PATIENCE = 60_000;

interface Shown extends AsyncDisposable {
  readonly scheduler: SchedulerServer;
  readonly state: SchedulerState;
  readonly url: string;
}

/** A scheduler whose state can be compared with what the page shows. */
async function startScheduler(security: Security, port = 0, webPort = 0): Promise<Shown> {
  let state: SchedulerState | undefined;
  const scheduler = await SchedulerServer.start(
    { host: "127.0.0.1", port, security, dashboardAddress: `127.0.0.1:${webPort}` },
    { makeState: (options) => state = standardState(options) },
  );
  assert(state !== undefined && scheduler.dashboardLink !== undefined);
  return {
    scheduler,
    state,
    url: scheduler.dashboardLink,
    [Symbol.asyncDispose]: () => scheduler.close(),
  };
}

function pairOf({ tlsClientCert = "", tlsClientKey = "" }: Security): readonly [string, string] {
  return [tlsClientCert, tlsClientKey];
}

/** Waits until the elements have exactly these texts. */
async function shows(page: Page, selector: string, texts: readonly string[]): Promise<void> {
  for (const [i, text] of texts.entries()) {
    const exactly = new RegExp(`^\\s*${text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&")}\\s*$`);
    await page.locator(selector).nth(i).filter({ hasText: exactly }).waitFor({ timeout: PATIENCE }).catch(
      async (error: unknown) => {
        const seen = await page.locator(selector).allInnerTexts();
        throw new Error(`Expected "${text}" in ${selector}, and saw ${JSON.stringify(seen)}`, {
          cause: error,
        });
      },
    );
  }
  assertEquals(await page.locator(selector).count(), texts.length);
}

/** Rules of axe that a page breaks. */
async function unaccessible(page: Page): Promise<string[]> {
  await page.evaluate(axe);
  const found = await page.evaluate(`axe.run().then(({ violations }) =>
    violations.map(({ id, nodes }) => id + ": " + nodes.map(({ html }) => html.slice(0, 200)).join(" ")))`);
  return found as string[];
}

/** Waits until the canvas at `selector` is visible and has painted pixels. */
async function drawn(page: Page, selector: string): Promise<void> {
  await page.locator(selector).waitFor({ timeout: PATIENCE });
  const hasPaint = (canvas: { width: number; height: number; getContext(kind: string): Pixels }) =>
    canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height).data.some((value) => value > 0);
  const deadline = performance.now() + PATIENCE;
  while (!await page.locator(selector).evaluate(hasPaint)) {
    assert(performance.now() < deadline, `${selector} is blank`);
    await page.evaluate("new Promise(requestAnimationFrame)");
  }
}

/** The part of a canvas context that {@linkcode drawn} uses. */
interface Pixels {
  getImageData(x: number, y: number, width: number, height: number): { data: Uint8ClampedArray };
}

/** Returns the mean of red, green and blue (0 to 255) of a colour property of the page's body. */
async function brightness(page: Page, property: "color" | "backgroundColor"): Promise<number> {
  const colour = await page.evaluate(`getComputedStyle(document.body).${property}`) as string;
  const [, red, green, blue] = /^rgb\((\d+), (\d+), (\d+)\)$/.exec(colour) ?? [];
  return (Number(red) + Number(green) + Number(blue)) / 3;
}

const test = (name: string, run: (t: Deno.TestContext) => Promise<void>) => {
  // The browser's library keeps connections of its own.
  Deno.test({ name, fn: run, sanitizeOps: false, sanitizeResources: false });
};

/** Opens the page of a scheduler without workers. */
async function openEmpty(stack: AsyncDisposableStack) {
  const security = await Security.temporary();
  const { scheduler: { address }, url } = stack.use(await startScheduler(security));
  const browser = stack.use(await TestBrowser.start());
  return { ...await browser.open(url, pairOf(security)), address, security, url };
}

test("The dashboard shows the scheduler's state", async (t) => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const { scheduler: { address }, state, url } = stack.use(await startScheduler(security));
  for (const name of ["alice", "bob"]) {
    stack.use(await Worker.start(address, { name, nthreads: 1, security, memoryLimit: "1 GiB" }));
  }
  const client = stack.use(await Client.connect(address, { security }));
  const browser = stack.use(await TestBrowser.start());
  const { page, problems } = await browser.open(url, pairOf(security));
  await shows(page, "#link", ["Live"]);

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
    await shows(page, "#progress li a", [...byName.keys()]);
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
    assertEquals(listed.sort(), [...doubled, sum].map(({ key }) => key).sort());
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
    await page.getByRole("link", { name: "Workers" }).click();
    const { workers } = state.view.snapshot();
    await shows(page, "#workers tbody td:nth-child(1)", workers.map(({ name }) => name).sort());
    const results = new Map(workers.map(({ name, hasWhat }) => [name, String(hasWhat.length)]));
    await shows(page, "#workers tbody td:nth-child(8)", [
      results.get("alice") ?? "",
      results.get("bob") ?? "",
    ]);
    await shows(page, "#workers tbody td:nth-child(13)", workers.map(({ address }) => address));
  });
  await t.step("task list, and the error of a failed task", async () => {
    await page.getByRole("link", { name: "Tasks" }).click();
    await page.getByLabel("State").selectOption("erred");
    await page.getByRole("button", { name: "Find" }).click();
    await shows(page, "#found tbody td:nth-child(1)", [refused.key]);
    await page.getByRole("link", { name: refused.key }).click();
    await shows(page, "#task .answer", ["erred it failed"]);
    assertMatch(await page.locator("#task pre").innerText(), /RangeError: No room for 7/);
    await page.goto(`${url}#task/${encodeURIComponent(sum.key)}`);
    await page.getByRole("heading", { name: "Dependencies (8)" }).waitFor();
    assertEquals(await unaccessible(page), []);
  });
  await t.step("task graph", async () => {
    await page.getByRole("link", { name: "Graph" }).click();
    await page.getByText(`${state.view.snapshot().tasks.length} tasks. Filled: done`).waitFor();
  });
  await t.step("log and events", async () => {
    await page.getByRole("link", { name: "Log" }).click();
    await page.getByText("Register worker addr").first().waitFor();
    await page.locator("#log select").selectOption("topic all");
    await page.getByText("action: add-worker").first().waitFor();
  });
  await t.step("connections, and the expiry of their certificates", async () => {
    await page.getByRole("link", { name: "Connections" }).click();
    await page.getByRole("cell", { name: "trusted authority" }).waitFor();
    assert(await page.getByRole("cell", { name: "peer" }).count() >= 2);
  });
  await t.step(
    "each view that the manual has a screenshot of, in light mode, in dark mode and on a phone",
    async () => {
      const views = [
        {
          place: "overview",
          texts: ["#progress li a", ["double", "total", "refuse"]],
          charts: ["#stream canvas", "#memory canvas", "#processing canvas"],
        },
        { place: "workers", texts: ["#workers tbody td:nth-child(1)", ["alice", "bob"]], charts: [] },
        { place: "graph", texts: ["#graph h2", ["Graph"]], charts: ["#graph canvas"] },
        { place: `task/${refused.key}`, texts: ["#task .answer", ["erred it failed"]], charts: [] },
      ] as const;
      for (const [colorScheme, width] of [["dark", 1280], ["light", 390], ["light", 1280]] as const) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 800 });
        for (const { place, texts: [selector, texts], charts } of views) {
          await page.goto(`${url}#${place}`);
          await shows(page, `${selector}:visible`, texts);
          const shown = await page.locator("main:visible").evaluateAll((all) => all.map(({ id }) => id));
          assertEquals(shown, place.split("/", 1));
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
      for (const name of ["Overview", "Workers", "Tasks", "Graph", "Log", "Connections"]) {
        await page.getByRole("link", { name }).click();
        await page.locator("main:visible").waitFor();
        assertEquals([colorScheme, name, await unaccessible(page)], [colorScheme, name, []]);
      }
    }
  });
  assertEquals(problems, []);
});

test("The dashboard of a local cluster opens without a certificate, and shows earlier tasks", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, dashboard: true });
  await using client = await cluster.connectClient();
  const failed = client.with({ retries: 2 }).submit(() => Promise.reject(new RangeError("No room")));
  await assertRejects(() => failed.result());
  await using browser = await TestBrowser.start();
  const { page, problems } = await browser.open(cluster.dashboardLink ?? "", undefined);
  await shows(page, "#stream .note", ["1 thread, 3 failed attempts. Drag to zoom"]);
  await page.goto(`${cluster.dashboardLink}#task/${failed.key}`);
  await page.getByText("RangeError: No room").waitFor({ timeout: PATIENCE });
  assertEquals([problems, await page.context().cookies()], [[], []]);
  await cluster.close();
  await page.getByText("No answer since").waitFor({ timeout: PATIENCE });
});

test("The dashboard fits a phone: nothing is cut off, and no list scrolls inside the page", async () => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const { scheduler: { address }, url } = stack.use(await startScheduler(security));
  stack.use(await Worker.start(address, { name: "alice", nthreads: 1, security }));
  const client = stack.use(await Client.connect(address, { security }));
  const futures = Array.from({ length: 20 }, (_, i) => {
    const step = new Function("x", `return x + ${i}`) as (x: number) => number; // one bar for each function
    return client.with({ key: `step${i}-${"0123456789abcdef".repeat(3)}` }).submit(step, i);
  });
  await client.gather(futures);
  const browser = stack.use(await TestBrowser.start());
  const { page } = await browser.open(url, pairOf(security), { viewport: { width: 390, height: 844 } });
  await shows(page, "#progress li b", futures.map(() => "1 of 1"));
  const hidden = await page.locator("#progress ul").evaluate((list) => list.scrollHeight - list.clientHeight);
  assertEquals(hidden, 0, "pixels of the list that are out of sight");
  for (const name of ["Overview", "Workers", "Tasks", "Graph", "Log", "Connections"]) {
    await page.getByRole("link", { name, exact: true }).click();
    await page.locator("main:visible").waitFor();
    if (name === "Tasks") await page.getByRole("cell", { name: "memory" }).first().waitFor();
    if (name === "Log") await page.locator("#log option").first().waitFor({ state: "attached" });
    const beyond = await page.evaluate("document.documentElement.scrollWidth - innerWidth");
    assertEquals([name, beyond], [name, 0]);
    if (name !== "Tasks") continue;
    const cut = await page.locator("#found").evaluate((found) => found.scrollWidth - found.clientWidth);
    assertEquals(cut, 0, "keys are broken, so that states are in sight");
  }
});

/** Connects a client whose tasks never run. */
async function abandoningClient(stack: AsyncDisposableStack, address: string, security: Security) {
  return stack.adopt(await Client.connect(address, { security }), (client) => client.close({ cancel: true }));
}

test("The dashboard reconnects after a scheduler restart", async () => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const first = await startScheduler(security);
  const browser = stack.use(await TestBrowser.start());
  const { page } = await browser.open(first.url, pairOf(security));
  await shows(page, "#link", ["Live"]);
  await page.getByText(/^No task has run since \d\d:\d\d:\d\d$/).waitFor({ timeout: PATIENCE });
  const [port, webPort] = [first.scheduler.address, first.url].map((url) => Number(new URL(url).port));
  await first.scheduler.close();
  await page.getByText("No answer since").waitFor({ timeout: PATIENCE });
  const { scheduler } = stack.use(await startScheduler(security, port, webPort));
  stack.use(await Worker.start(scheduler.address, { name: "carol", nthreads: 1, security }));
  await shows(page, "#link", ["Live"]);
  await page.getByRole("link", { name: "Workers" }).click();
  await shows(page, "#workers tbody td:nth-child(1)", ["carol"]);
});

test("The dashboard shows no task information before the scheduler's first update", async () => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const { url } = stack.use(await startScheduler(security));
  const browser = stack.use(await TestBrowser.start());
  const { page } = await browser.open(url, pairOf(security));
  await page.route("**/events", (route) => route.abort());
  await page.reload();
  for (const part of ["Workers", "Overview"]) await page.getByRole("link", { name: part }).click();
  await page.locator("#overview").waitFor({ timeout: PATIENCE });
  assertEquals(await page.locator("#stream .note").innerText(), "");
});

test("The dashboard reports a rejected certificate", async () => {
  await using stack = new AsyncDisposableStack();
  const rules = [
    { cn: "scheduler", role: "scheduler" },
    { cn: "worker", role: "worker" },
    { cn: "client", role: "client", access: "observe" },
  ] as const;
  const security = { ...await Security.temporary(), authorization: { rules } };
  const { scheduler, url } = stack.use(await startScheduler(security));
  const browser = stack.use(await TestBrowser.start());
  // Mostly ERR_BAD_SSL_CLIENT_AUTH_CERT; sometimes Chromium notices only that the link has ended.
  await assertRejects(() => browser.open(url, undefined), Error, "net::ERR_");
  const worker = await browser.open(url, [security.tlsWorkerCert ?? "", security.tlsWorkerKey ?? ""]);
  assertMatch(
    await worker.page.locator("body").innerText(),
    /The certificate "CN=worker,.*" lacks the access level "observe"/,
  );

  const { page } = await browser.open(url, pairOf(security));
  await shows(page, "#link", ["Live"]);
  await page.getByRole("link", { name: "Log" }).click();
  await page.getByText('lacks the access level "administer"').waitFor({ timeout: PATIENCE });
  await scheduler.reloadSecurity({ ...security, authorization: { rules: rules.slice(0, 2) } });
  await page.getByText(/Refused|no longer accepts the certificate/).waitFor({ timeout: PATIENCE });
});

test("The dashboard draws task groups with cyclic dependencies", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, problems, address, security } = await openEmpty(stack);
  const client = await abandoningClient(stack, address, security);
  const fields = [1, 2, 3, 4].map((i) => new Function(`return ${i}`) as (...all: unknown[]) => number);
  const steps: Future<number>[][] = [];
  for (let i = 0; i < 1300; i++) steps.push(fields.map((f) => client.submit(f, i, ...steps.at(-1) ?? [])));
  await shows(page, "#progress .note", ["5,200 tasks of 1 function, 0 running"]);
  await page.getByRole("link", { name: "Graph" }).click();
  await page.getByText("Showing their 4 groups").waitFor({ timeout: PATIENCE });
  assertEquals([problems, steps.length], [[], 1300]);
});

test("The dashboard does not report a task as missing if the search was incomplete", async () => {
  await using stack = new AsyncDisposableStack();
  const { page } = await openEmpty(stack);
  await page.route("**/tasks.json?*", (route) => route.fulfill({ json: { tasks: [], isPart: true } }));
  await page.getByRole("link", { name: "Tasks" }).click();
  assertMatch(await page.locator("#found p").innerText(), /too many/);
});

test("The dashboard's other views update without opening the overview or the worker view", async (t) => {
  await using stack = new AsyncDisposableStack();
  const { page, problems, address, security, url } = await openEmpty(stack);
  stack.use(await Worker.start(address, { name: "alice", nthreads: 1, security }));
  const client = await abandoningClient(stack, address, security);
  await page.getByRole("link", { name: "Tasks" }).click();
  await shows(page, "#found p", ["No such task"]);
  await page.getByRole("button", { name: "Find" }).click();
  const future = client.with({ resources: { GPU: 1 } }).submit(() => 1);
  await t.step("tasks that can't run", async () => {
    await shows(page, "#waiting li", [`1 task can't run: no worker has the resources {"GPU":1}`]);
  });
  await t.step("repeating the same search", async () => {
    await page.getByRole("button", { name: "Find" }).click();
    await shows(page, "#found tbody td:nth-child(1)", [future.key]);
  });
  await t.step("the list of workers with logs, also when the page is opened at the log view", async () => {
    await page.goto(`${url}#log`);
    await page.reload();
    await page.locator("#log option", { hasText: "alice" }).waitFor({ state: "attached", timeout: PATIENCE });
  });
  assertEquals(problems, []);
});

test("The dashboard reports when it omits task groups", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, address, security } = await openEmpty(stack);
  const client = await abandoningClient(stack, address, security);
  const futures = Array.from({ length: 501 }, (_, i) => {
    return client.map(new Function(`return ${i}`) as (x: number) => number, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });
  await page.getByText(/^5,010 tasks of/).waitFor({ timeout: PATIENCE });
  await page.getByRole("link", { name: "Graph" }).click();
  const note = await page.getByText("too many to draw").innerText();
  assertMatch(note, new RegExp(`Showing the first 500 of their ${futures.length} groups`));
});

test("The dashboard's charts keep updating between updates of the worker table", async () => {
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

test("The dashboard works in more tabs than the browser's connection limit per host", async () => {
  await using stack = new AsyncDisposableStack();
  const { page, url } = await openEmpty(stack);
  // Without a screen no tab is hidden.
  const hide = (is: boolean) =>
    `Object.defineProperty(document, "hidden", { value: ${is}, configurable: true });
     document.dispatchEvent(new Event("visibilitychange"))`;
  let tab = page;
  for (let i = 0; i < 7; i++) {
    await tab.evaluate(hide(true));
    tab = await page.context().newPage();
    await tab.goto(`${url}#task/100%`, { timeout: PATIENCE });
    await shows(tab, "#link", ["Live"]);
  }
  await tab.getByText("Can't load this view").waitFor({ timeout: PATIENCE });
  await tab.evaluate(hide(true));
  await shows(tab, "#link", ["Connecting …"]);
  await tab.evaluate(hide(false));
  await shows(tab, "#link", ["Live"]);
});

test("The dashboard reports when its table omits workers", async () => {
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
  await shows(page, "#workers .note", ["1 worker among the first 1 of 1,200"]);
});
