/** What the dashboard still knows about a job after its program has ended. */

import { Client } from "../../mod.ts";
import { browser, shows } from "./page_checks.ts";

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
  await client.close();
  ended.resolve();
  await shows(page, "#status", ["Program ended"]);
  await page.locator("#progress li").getByRole("link", { name: "1 failed" }).click();
  await shows(page, "#failures-view pre", [/^TypeError: Not a photo/]);
});
