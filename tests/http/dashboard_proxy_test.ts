/** The dashboard on the loopback interface, behind a token: who gets in, and what it shows. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { DashboardProxy } from "../../comm/http/dashboard_proxy.ts";
import { Client, LocalCluster, Scheduler, Security } from "../../mod.ts";

const LINK = /^http:\/\/127\.0\.0\.1:\d+\/([0-9a-f]{32})\/status$/;

async function get(url: string | URL, init?: RequestInit): Promise<[status: number, body: string]> {
  const response = await fetch(url, init);
  return [response.status, await response.text()];
}

/** Reads the stream of events until it has contained `wanted`. */
async function receives(link: string, wanted: string): Promise<void> {
  const { body } = await fetch(new URL("events", link));
  let received = "";
  for await (const part of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    if ((received += part).includes(wanted)) return;
  }
  assertStringIncludes(received, wanted);
}

Deno.test("LocalCluster with a dashboard keeps TLS, and serves the page only with the token", async (t) => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, dashboard: true });
  await using client = await cluster.connectClient();
  const { dashboardLink: link = "" } = cluster;
  const [, token = ""] = LINK.exec(link) ?? [];
  const { origin, port } = new URL(link);
  assertMatch(cluster.schedulerAddress, /^tls:/);
  assertEquals([await client.dashboardLink(), token.length], [link, 32]);

  await t.step("the page has the tasks that ran before it was opened", async () => {
    const earlier = () => 1;
    await client.submit(earlier).result();
    const page = await fetch(link);
    assertMatch(await page.text(), /<title>Dask/);
    assertEquals(
      [page.headers.get("referrer-policy"), page.headers.get("set-cookie")],
      ["no-referrer", null],
    );
    await receives(link, '"names":["earlier"]');
  });
  await t.step("requests without the token get nothing", async () => {
    for (const start of ["", `/${token.slice(1)}`, `/${"0".repeat(32)}`, `/${token}0`]) {
      for (const path of ["/", "/status", "/events", "/health", "/dashboard/log.json"]) {
        assertEquals(await get(origin + start + path), [404, `There is nothing at ${start}${path}\n`]);
      }
    }
  });
  await t.step("other sites are refused even with the token, and nothing can be changed", async () => {
    assertEquals((await get(link, { headers: { origin: "http://127.0.0.1:1" } }))[0], 403);
    using conn = await Deno.connect({ hostname: "127.0.0.1", port: Number(port) });
    const request = `GET /${token}/status HTTP/1.1\r\nHost: other.example\r\nConnection: close\r\n\r\n`;
    await conn.write(new TextEncoder().encode(request));
    assertMatch(await new Response(conn.readable).text(), /^HTTP\/1.1 421 /);
    const retire = new URL("api/v1/retire_workers", link);
    const post = { method: "POST", headers: { "content-type": "application/json" }, body: '{"n": 1}' };
    assertEquals([(await get(retire, post))[0], (await get(retire))[0]], [405, 404]);
  });
  await t.step("the cluster's peers can't learn the token", async () => {
    const reported = [await client.schedulerInfo(), await client.getSchedulerLogs()];
    assert(!Deno.inspect(reported, { depth: 9, strAbbreviateSize: Infinity }).includes(token));
  });
  await cluster.close();
  await assertRejects(() => fetch(link), TypeError);
});

Deno.test("A client's dashboard needs no HTTP port, and has the access level of its certificate", async () => {
  const rules = [
    { cn: "scheduler", role: "scheduler" },
    { cn: "client", role: "client", access: "observe" },
  ] as const;
  const security = { ...await Security.temporary(), authorization: { rules } };
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  await using client = await Client.connect(scheduler.address, { security, dashboard: true });
  const link = await client.dashboardLink() ?? "";
  assertMatch(link, LINK);
  assertEquals((await get(new URL("dashboard/tasks.json?text=a%3Fb", link)))[0], 200);
  for (
    const [path, level] of [
      ["error", "submit"],
      ["output", "submit"],
      ["input", "submit"],
      ["log", "administer"],
      ["refusals", "administer"],
    ]
  ) {
    const [status, body] = await get(new URL(`dashboard/${path}.json`, link));
    assertEquals(status, 403);
    assertStringIncludes(body, `needs a client that may ${level}`);
  }
  await client.close();
  await assertRejects(() => fetch(link), TypeError);
});

Deno.test("DashboardProxy sends the final state to a page that reads it only after the end", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  await using proxy = await DashboardProxy.start(scheduler.address, { commOptions: {} });
  const { body } = await fetch(new URL("ending?keep=dashboard/jobs.json&keep=nothing", proxy.link));
  await proxy.close();
  let text = "";
  for await (const part of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    if (/data: .*\n\n/.test(text += part)) break;
  }
  const { events, replies } = JSON.parse(/^data: (.*)/m.exec(text)?.[1] ?? "");
  assertStringIncludes(events, scheduler.id);
  assertEquals(replies, { "dashboard/jobs.json": { value: { jobs: [], total: 0 } } });
});

Deno.test("DashboardProxy reports a lost scheduler, and continues with its successor", async () => {
  const security = await Security.temporary();
  await using first = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  await using proxy = await DashboardProxy.start(first.address, {
    commOptions: await loadCommOptions(security, "client"),
  });
  await receives(proxy.link, first.id);
  await first.close();
  assertEquals((await get(new URL("events", proxy.link)))[0], 502);
  const port = Number(new URL(first.address).port);
  await using second = await Scheduler.start({ host: "127.0.0.1", port, security });
  await receives(proxy.link, second.id);
});
