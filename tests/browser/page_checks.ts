/** What the dashboard's tests share: a scheduler with a page, and checks of what the page shows. */

import { assert, assertEquals } from "@std/assert";
import axe from "axe-core/script" with { type: "text" };
import type { Page } from "playwright-core";
import { Client, Security } from "../../mod.ts";
import { SchedulerServer } from "../../scheduler/scheduler_server.ts";
import { standardState } from "../../scheduler/driver/create_state_machine.ts";
import type { SchedulerState } from "../../scheduler/state/scheduler_state.ts";
import { type OpenPage, TestBrowser } from "../support/browser.ts";

/** The names of the tabs. */
export const TABS = ["Overview", "Jobs", "Workers", "Tasks", "Graph", "Log", "Connections"];

/** Milliseconds until something that a page should show counts as missing: for busy machines. */
export const PATIENCE = 60_000;

interface Shown extends AsyncDisposable {
  readonly scheduler: SchedulerServer;
  readonly state: SchedulerState;
  readonly url: string;
}

/** A scheduler whose state can be compared with what the page shows. */
export async function startScheduler(security: Security, port = 0, webPort = 0): Promise<Shown> {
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

/** Returns the client's certificate and key, for a browser. */
export function pairOf({ tlsClientCert = "", tlsClientKey = "" }: Security): readonly [string, string] {
  return [tlsClientCert, tlsClientKey];
}

/** Waits until the elements that match `selector` have exactly these texts. */
export async function shows(
  page: Page,
  selector: string,
  texts: readonly (string | RegExp)[],
): Promise<void> {
  const deadline = performance.now() + PATIENCE;
  for (;;) {
    const seen = (await page.locator(selector).allTextContents()).map((text) => text.trim());
    const fits = (text: string | RegExp, i: number) =>
      typeof text === "string" ? text === seen[i] : text.test(seen[i] ?? "");
    if (seen.length === texts.length && texts.every(fits)) return;
    if (performance.now() > deadline) assertEquals(seen, texts, selector);
    await page.waitForTimeout(50);
  }
}

/** Returns the selector of a column, counted from 1, of the visible table with this name. */
export function column(table: string, number: number): string {
  return `[aria-label="${table}"]:visible td:nth-child(${number})`;
}

/** Clicks a tab of the navigation. */
export function openTab(page: Page, name: string): Promise<void> {
  return page.locator("nav").getByRole("link", { name }).click();
}

/** Makes the page believe that its tab is hidden, or shown. Without a screen, no tab is hidden. */
export async function setHidden(page: Page, isHidden: boolean): Promise<void> {
  await page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"))`);
}

/** Rules of axe that a page breaks. */
export async function unaccessible(page: Page): Promise<string[]> {
  await page.evaluate(axe);
  const found = await page.evaluate(`axe.run().then(({ violations }) =>
    violations.map(({ id, nodes }) => id + ": " + nodes.map(({ html }) => html.slice(0, 200)).join(" ")))`);
  return found as string[];
}

/** Waits until the canvas at `selector` is visible and has painted pixels. */
export async function drawn(page: Page, selector: string): Promise<void> {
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
export async function brightness(page: Page, property: "color" | "backgroundColor"): Promise<number> {
  const colour = await page.evaluate(`getComputedStyle(document.body).${property}`) as string;
  const [, red, green, blue] = /^rgb\((\d+), (\d+), (\d+)\)$/.exec(colour) ?? [];
  return (Number(red) + Number(green) + Number(blue)) / 3;
}

/** The browser of a module's tests. Starting one takes longer than most of them. */
export let browser: TestBrowser;
Deno.test.beforeAll(async () => void (browser = await TestBrowser.start()));
Deno.test.afterEach(() => browser.closePages());
Deno.test.afterAll(() => browser[Symbol.asyncDispose]());

/** Opens the page of a scheduler without workers. */
export async function openEmpty(
  stack: AsyncDisposableStack,
): Promise<OpenPage & { address: string; security: Security; url: string }> {
  const security = await Security.temporary();
  const { scheduler: { address }, url } = stack.use(await startScheduler(security));
  return { ...await browser.open(url, pairOf(security)), address, security, url };
}

/** Connects a client whose tasks never run. */
export async function abandoningClient(
  stack: AsyncDisposableStack,
  address: string,
  security: Security,
): Promise<Client> {
  return stack.adopt(await Client.connect(address, { security }), (client) => client.close({ cancel: true }));
}
