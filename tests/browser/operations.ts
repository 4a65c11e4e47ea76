/** What the dashboard shows of joined workers, of the states and output of tasks, and of their profile. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Page } from "playwright-core";
import { Client, Worker } from "../../mod.ts";
import type { CpuProfile } from "../../protocol/messages/monitoring/sampled_calls.ts";
import { decodeToken } from "../../security/join/token.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { startDecoy } from "../support/network/relayed.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { TestCa } from "../support/pki/pki.ts";
import {
  browser,
  column,
  openTab,
  pairOf,
  PATIENCE,
  shows,
  startScheduler,
  unaccessible,
} from "./page_checks.ts";
import { Witness } from "./witness.ts";

/** A name that would change the page if it were taken for HTML. */
const MARKUP = `<img src=x id="injected">`;

/** Returns the milliseconds in each function of a `.cpuprofile`, by the parser of Chromium's DevTools. */
async function readInDevTools(profile: CpuProfile): Promise<Record<string, number>> {
  const parser = "devtools://devtools/bundled/models/cpu_profile/cpu_profile.js";
  const { page } = await browser.open(parser, undefined);
  return await page.evaluate(`import("${parser}").then(({ CPUProfileDataModel: { CPUProfileDataModel } }) => {
    const model = new CPUProfileDataModel(${JSON.stringify(profile)});
    return Object.fromEntries(model.nodes().map((node) => [node.functionName, node.total]));
  })`) as Record<string, number>;
}

/** Makes the page sample for half a second instead of five. */
function shortenSampling(page: Page): Promise<unknown> {
  return page.route("**/profile.json?*", (route) => {
    return route.continue({ url: route.request().url().replace("seconds=5", "seconds=0.5") });
  });
}

Deno.test("The dashboard of a cluster with joined workers", async (t) => {
  await using stack = new AsyncDisposableStack();
  const pki = await JoinPki.make();
  const { security } = pki;
  const { scheduler, url } = stack.use(await startScheduler(security));
  const token = await pki.token(scheduler.address);
  const { options: hidden } = stack.use(await startDecoy(security));
  for (const options of [{ name: "alice" }, { name: "bob", ...hidden }]) {
    stack.use(await Worker.start(undefined, { join: token, nthreads: 1, ...options }));
  }
  const witness = stack.use(new Witness());
  const startJob = async (name: string) =>
    stack.adopt(
      await Client.connect(scheduler.address, { security, name }),
      (client) => client.close({ cancel: true }),
    );
  const { page, problems } = await browser.open(`${url}#links`, pairOf(security));

  await t.step("Connections and Workers name them, but not the secret of their token", async () => {
    const { id, key } = decodeToken(token);
    const workerId = new RegExp(`^${id.replace("token", "worker")}-[0-9a-f]{12}`);
    const joined = (number: number) => column("List of joined workers", number);
    await shows(page, joined(2), ["alice", "bob"]);
    await shows(page, joined(1), [workerId, workerId]);
    await shows(page, joined(3), [id, id]);
    await shows(page, `${joined(5)} :not(.bad)`, ["6", "6"]);
    const workers = Object.values(scheduler.identity().workers);
    await shows(
      page,
      joined(6),
      workers.map((one) => new Date(1000 * Number(one.certificate_expiry)).toJSON()),
    );
    const ids = await page.locator(joined(1)).allTextContents();
    for (const kind of ["worker", "token"] as const) {
      const row = `[aria-label="List of certificates"] tr:has-text("issuer of ${kind}s")`;
      await shows(page, `${row} td:last-child`, [parseCertificate(pki.issuers[kind].cert).validTo.toJSON()]);
    }
    await openTab(page, "Workers");
    await shows(page, column("List of workers", 2), ["running", "running, relayed"]);
    await shows(page, column("List of workers", 3), ids.map((one) => one + id));
    assertEquals(await unaccessible(page), []);
    const sent = await page.evaluate(`Promise.all(["links", "latest", "log", "topics"].map((name) =>
      fetch("dashboard/" + name + ".json").then((response) => response.text())))`) as string[];
    const secrets = [token.trim().slice(-40), key.split("\n")[1] ?? ""];
    assertEquals([id, ...secrets].map((text) => sent.join().includes(text)), [true, false, false]);
  });

  await t.step("Tasks has the words in which Jobs counts", async () => {
    const client = await startJob("states");
    const on = (key: string) => client.with({ key, workers: ["alice"] });
    const [good, bad] = [on("a").submit(() => 1), on("b").submit(() => Promise.reject(new Error("No")))];
    const skipped = on("c").submit((x: unknown) => x, bad);
    await Promise.all([good.result(), assertRejects(() => skipped.result())]);
    const held = on("d").submit(async (url: string) => void await fetch(url), `${witness.url}d?hold`);
    const after = on("e").submit((x: unknown) => x, held);
    await openTab(page, "Tasks");
    await shows(page, column("List of tasks", 3), [
      "done",
      "failed",
      "skipped",
      "running",
      "pending on inputs",
    ]);
    for (const [state, keys] of Object.entries({ done: "a", failed: "b", skipped: "c", pending: "de" })) {
      await page.locator("#tasks-view select").selectOption(state);
      await shows(page, column("List of tasks", 1), [...keys]);
    }
    await page.goto(`${url}#tasks?state=erred`);
    await shows(page, "#tasks-view .content", [/"erred" is not a state of tasks.* failed/]);
    await page.locator("#tasks-view select").selectOption("failed");
    await shows(page, column("List of tasks", 1), ["b"]);
    await openTab(page, "Jobs");
    await shows(page, column("List of jobs", 3), ["1 of 5 done, 1 failed, 1 skipped"]);
    witness.release();
    await after.result();
    await client.close();
  });

  await t.step("output is plain text, and stays in place while it is read", async () => {
    const client = await startJob("printing");
    const print = (lines: string[]) =>
      // deno-lint-ignore no-console
      client.with({ pure: false }).submit((all: string[]) => all.forEach((line) => console.log(line)), lines)
        .result();
    const numbered = (from: number) => Array.from({ length: 40 }, (_, i) => `line ${from + i}`);
    const bar = `${"10 %\r".repeat(1000)}\x1b[K100 %\r\x1b[K\r\nnext\r`; // longer than a line that is kept
    await print(["\x1b[1;31mred\x1b[0m", bar, "spinning\x1b[2K\x1b[1Gdone"]);
    await page.goto(`${url}#job/printing`);
    await shows(page, ".output code", ["red", "100 %\nnext", "done"]);
    await print(numbered(0));
    const line = page.locator(".output").getByText("line 3", { exact: true });
    await shows(page, ".output p:last-child code", ["line 39"]);
    await line.scrollIntoViewIfNeeded();
    await page.locator(".output").evaluate((box) => box.scrollTo(0, -box.scrollHeight));
    const placeInBox = async () =>
      Number((await line.boundingBox())?.y) - Number((await page.locator(".output").boundingBox())?.y);
    const place = await placeInBox();
    await print(numbered(40));
    const failing = client.submit(() => Promise.reject(new Error("Adds a \x1b[31mpanel\x1b[39m")));
    await assertRejects(() => failing.result());
    await shows(page, "#job-view pre", [/^Error: Adds a panel$/m]);
    await page.getByText("Paused before 40 newer lines").waitFor({ timeout: PATIENCE });
    assertEquals(await placeInBox(), place);
    await page.locator(".output").evaluate((box) => box.scrollTo(0, 0));
    await shows(page, ".output p:last-child code", ["line 79"]);
    await page.goto(`${url}#task/${failing.key}`);
    await page.locator("#task-view pre", { hasText: "Error: Adds a panel" }).waitFor({ timeout: PATIENCE });
    await page.goto(`${url}#tasks?text=${failing.key}`);
    await shows(page, column("List of tasks", 5), ["Error: Adds a panel"]);
    await client.close();
  });

  await t.step("the profile of all tasks, of a job and of a task", async (t) => {
    const [crunching, waiting] = [await startJob("crunching"), await startJob("waiting")];
    const crunch = async (url: string) => {
      const [inner = () => {}] = Object.values({
        '<img src=x id="injected">'() {
          for (const end = performance.now() + 50; performance.now() < end;);
        },
      });
      await fetch(url);
      for (let i = 0; i < 3000; i++) await new Promise((resolve) => setTimeout(resolve, 1, inner()));
    };
    const download = async (url: string) => void await fetch(url);
    const busy = crunching.with({ workers: ["alice"] }).submit(crunch, `${witness.url}crunch?hold`);
    const idle = waiting.with({ workers: ["bob"] }).submit(download, `${witness.url}download?hold`);
    await witness.holds(2);
    await shortenSampling(page);
    const outcome = "#profile-view [role=status] p";
    const profile = async (place: string, texts: readonly RegExp[]) => {
      // Samples count a thread that the system has interrupted as computing, so a busy machine needs retries.
      const deadline = performance.now() + PATIENCE;
      for (let isDone = false; !isDone && performance.now() < deadline;) {
        await page.goto(`${url}#${place}`);
        const button = page.locator("main:visible:not(#profile-view)").getByRole("button", {
          name: "Profile",
        });
        const [response] = await Promise.all([page.waitForResponse("**/profile.json?*"), button.click()]);
        isDone = !texts.includes(waited) || (await response.text()).includes("only waited");
      }
      await shows(page, outcome, texts);
    };
    const frame = (name: string) =>
      page.locator("#flame-graph .frame", { has: page.getByText(name, { exact: true }) });
    const [waited, computed] = [/^Tasks of "download" only waited.*\(worker bob\)$/, /s of computing/];

    await t.step("tasks that only wait", async () => {
      await profile(`task/${idle.key}`, [waited]);
    });
    witness.release();
    await idle.result();
    const next = waiting.with({ workers: ["bob"] }).submit(download, `${witness.url}next?hold`);
    await witness.holds(1);

    await t.step("a flame graph, whose names stay text", async () => {
      await profile("overview", [waited, computed]);
      await frame(MARKUP).hover();
      await shows(page, "#flame-details", [
        /^<img src=x id="injected">: .*s, \d+ %, at file:.*operations\.ts:\d+$/,
      ]);
      await frame("crunch").click();
      await page.locator("#flame-graph .fade").waitFor();
      assertEquals([await page.locator("#injected").count(), await unaccessible(page)], [0, []]);
    });

    await t.step("a file that DevTools reads", async () => {
      const [file] = await Promise.all([page.waitForEvent("download"), page.getByText("Save for").click()]);
      assertMatch(file.suggestedFilename(), /^dask-.*\.cpuprofile$/);
      const saved = JSON.parse(await Deno.readTextFile(await file.path())) as CpuProfile;
      const { "(root)": all = 0, crunch: own = 0 } = await readInDevTools(saved);
      assert(own > all / 2 && Math.abs(all - saved.endTime / 1000) < 5, `${own} of ${all} ms`);
    });

    await t.step("a job's and a task's own", async () => {
      for (const place of ["job/crunching", `task/${busy.key}`]) {
        await profile(place, [computed]);
        await frame("crunch").waitFor();
      }
      witness.release();
      await next.result();
      await profile("job/waiting", [/^No task of the job is running$/]);
      await shows(page, "#profile-view .content h2", ["Profile of the job waiting"]);
      assertEquals(await page.locator("#flame-graph:visible").count(), 0);
    });
    await busy.cancel();
  });
  // The browser logs the refusals of profiles, and of the unknown state.
  assertEquals(problems.filter((text) => !text.includes("status of 400")), []);
});

Deno.test("The dashboard says that tasks can't run because of an expired certificate", async () => {
  await using stack = new AsyncDisposableStack();
  const ca = await TestCa.make();
  const security = await ca.security();
  const { scheduler, url } = stack.use(await startScheduler(security));
  const worker = stack.use(await Worker.start(scheduler.address, { nthreads: 1, security }));
  const client = stack.adopt(
    await Client.connect(scheduler.address, { security, name: "late" }),
    (client) => client.close({ cancel: true }),
  );
  const { cert, key } = await ca.issue("worker", { validTo: new Date(Date.now() + 2000) });
  await worker.reloadSecurity({ ...security, tlsWorkerCert: cert, tlsWorkerKey: key });
  const { page } = await browser.open(`${url}#workers`, pairOf(security));
  await shows(page, column("List of workers", 2), ["paused"]);

  const banner = page.locator("#warnings li", {
    hasText: /^1 task can't run: the certificates of its workers have expired\. Job: late$/,
  }).getByRole("link", { name: "late" }).waitFor({ timeout: PATIENCE }).then(() => "shown");
  // Such a task fails after some seconds, which a busy browser may miss.
  const attempt = () => client.with({ pure: false }).submit(() => 1).exception().catch(() => {});
  while (await Promise.race([banner, attempt()]) !== "shown");
});
