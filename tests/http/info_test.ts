/** The pages about workers and tasks. */

import { assertEquals, assertMatch } from "@std/assert";
import { Client, Config, Scheduler, Worker } from "../../mod.ts";

Deno.test("The pages at /info show workers, tasks and errors, as text", async () => {
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    protocol: "tcp",
    dashboardAddress: ":0",
    dashboardPrefix: "dask",
  });
  await using worker = await Worker.start(scheduler.address, { nthreads: 1, name: "<alice>" });
  await using client = await Client.connect(scheduler.address);
  const fail = (): number => {
    throw new RangeError("<script>alert(1)</script>");
  };
  const failed = client.with({ key: "fails/é" }).submit(fail);
  await failed.exception();
  const held = client.with({ key: "holds" }).submit(() => 5);
  assertEquals(await held.result(), 5);
  const root = scheduler.dashboardLink?.replace("status", "");
  const ask = async (path: string) => {
    const response = await fetch(`${root}${path}`);
    return [response.status, await response.text()] as const;
  };
  const [status, workers] = await ask("info"); // leads there
  assertEquals(status, 200);
  assertMatch(workers, /<td>&lt;alice&gt;<td>running<td>1<td>/);
  // As a browser would follow them.
  const links = workers.matchAll(/href="(\.\.\/\.\.\/info\/[^"]+)"/g).map(([, path = ""]) => path);
  for (const path of links) {
    const response = await fetch(new URL(path, `${root}info/main/workers.html`));
    assertEquals(response.status, 200, `${path}: ${await response.text()}`);
  }
  const task = (await ask(`info/task/${encodeURIComponent("fails/é")}.html`))[1];
  assertMatch(task, /<td>State<td>erred/);
  assertMatch(task, /RangeError: &lt;script&gt;alert\(1\)&lt;\/script&gt;/);
  assertMatch((await ask("info/main/exceptions.html"))[1], /Raised by <a href="[^"]+">fails\/é<\/a>/);
  failed.release();
  await client.submit((x: number) => x, 1).result(); // comes after the release
  assertEquals((await ask(`info/task/${encodeURIComponent("fails/é")}.html`))[1].includes("forgotten"), true);
  assertMatch((await ask("info/main/exceptions.html"))[1], /fails\/é/, "errors are kept for a while");
  const of = encodeURIComponent(worker.address);
  assertMatch((await ask(`info/worker/${of}.html`))[1], /<h2>In memory<\/h2>.*>holds<\/a>/s);
  assertEquals((await ask(`info/call-stacks/${of}.html`))[0], 200);
  assertEquals((await ask("info/task/none.html"))[0], 404);
  assertEquals((await ask("info/worker/none.html"))[0], 404);
});

Deno.test("The configuration sets the dashboard's URL template and the metrics namespace", async () => {
  const config = new Config().with({
    "distributed.dashboard": { link: "/proxy/{port}/status", prometheus: { namespace: "lab" } },
  });
  const options = { host: "127.0.0.1", port: 0, protocol: "tcp", dashboardAddress: ":0" } as const;
  await using scheduler = await Scheduler.start({ ...options, config });
  assertMatch(scheduler.dashboardLink ?? "", /^\/proxy\/\d+\/status$/);
  await using plain = await Client.connect(scheduler.address);
  assertEquals(await plain.dashboardLink(), scheduler.dashboardLink);
  const own = new Config().with({ "distributed.dashboard.link": "{scheme}://{host}:{port}/lab" });
  await using client = await Client.connect(scheduler.address, { config: own });
  const link = await client.dashboardLink() ?? "";
  assertMatch(link, /^http:\/\/127\.0\.0\.1:\d+\/lab$/);
  const metrics = await (await fetch(new URL("metrics", link))).text();
  assertMatch(metrics, /^lab_scheduler_clients 2$/m);
  assertEquals(metrics.includes("dask_"), false);
});

Deno.test("An invalid URL template causes a warning, and the dashboard still works", async () => {
  const config = new Config().with({ "distributed.dashboard.link": "{DASK_TEST_NONE}/status" });
  const options = { host: "127.0.0.1", port: 0, protocol: "tcp", dashboardAddress: ":0" } as const;
  await using scheduler = await Scheduler.start({ ...options, config });
  assertMatch(scheduler.dashboardLink ?? "", /^http:\/\/127\.0\.0\.1:\d+\/status$/);
});

Deno.test("A dashboard prefix may hold any text, plain or percent-encoded", async () => {
  for (const dashboardPrefix of ["/user/zoë m@x/50% #1?/", "user/zo%C3%AB%20m@x/50%25%20%231%3F"]) {
    const options = { host: "127.0.0.1", port: 0, dashboardAddress: ":0", dashboardPrefix };
    await using scheduler = await Scheduler.start(options);
    const link = new URL(scheduler.dashboardLink ?? "");
    assertEquals(link.pathname, "/user/zo%C3%AB%20m%40x/50%25%20%231%3F/status");
    const paths = [link.pathname, "/user/zo%c3%ab m@x/50%25 %231%3f/health", "/user/zoe/health"];
    const responses = await Promise.all(paths.map((path) => fetch(new URL(path, link), { method: "HEAD" })));
    assertEquals(responses.map(({ status }) => status), [200, 200, 404]);
  }
});
