/** `blocked-handlers` applies to the HTTP routes of schedulers and workers. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { exposition } from "../../comm/http/prometheus_format.ts";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { SCHEDULER_ROUTES, WORKER_ROUTES } from "../../protocol/messages/requests/http_routes.ts";
import type { RouteTable } from "../../protocol/messages/requests/http_routes.ts";

const PLAIN = { host: "127.0.0.1", protocol: "tcp", dashboardAddress: "127.0.0.1:0" } as const;

async function ask(port: unknown, path: string, method = "GET"): Promise<string> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers, redirect: "manual" });
  return `${response.status} ${await response.text()}`;
}

function operationsOf(table: RouteTable): string[] {
  return Object.values(table).map(({ operation }) => operation.op);
}

async function assertAllBlocked(port: unknown, table: RouteTable): Promise<void> {
  for (const [path, { operation, method }] of Object.entries(table)) {
    assertMatch(
      await ask(port, path, method),
      new RegExp(`^403 The '${operation.op}' handler has been`),
      path,
    );
  }
}

Deno.test("Scheduler refuses each HTTP route whose operation is blocked", async () => {
  const config = { "distributed.scheduler.blocked-handlers": operationsOf(SCHEDULER_ROUTES) };
  await using scheduler = await Scheduler.start({ ...PLAIN, port: 0, config });
  await assertAllBlocked(scheduler.identity().services["dashboard"], SCHEDULER_ROUTES);
});

Deno.test("Worker refuses each HTTP route whose operation is blocked", async () => {
  const settings = { "distributed.scheduler.verify-contact-address": false };
  await using scheduler = await Scheduler.start({ ...PLAIN, port: 0, config: settings });
  const config = { "distributed.worker.blocked-handlers": operationsOf(WORKER_ROUTES) };
  await using worker = await Worker.start(scheduler.address, { ...PLAIN, nthreads: 1, config });
  await assertAllBlocked(scheduler.identity().workers[worker.address]?.services["dashboard"], WORKER_ROUTES);
});

Deno.test("Scheduler and Worker leave the data of a blocked operation out of other pages", async () => {
  const config = {
    "distributed.scheduler.blocked-handlers": ["explain_failure", "worker_logs"],
    "distributed.worker.blocked-handlers": ["get_logs"],
  };
  await using scheduler = await Scheduler.start({ ...PLAIN, port: 0, config });
  await using worker = await Worker.start(scheduler.address, { ...PLAIN, nthreads: 1, config });
  await using client = await Client.connect(scheduler.address);
  const failed = client.with({ key: "bad" }).submit((text: string) => JSON.parse(text), "private");
  assertMatch((await failed.exception())?.message ?? "", /private/);
  const { services, workers } = scheduler.identity();
  for (
    const path of [
      "/info/task/bad.html",
      "/dashboard/tasks.json",
      `/dashboard/log.json?worker=${worker.address}`,
    ]
  ) {
    const page = await ask(services["dashboard"], path);
    assertMatch(page, /^200 /);
    assertNotMatch(page, /private/);
  }
  assertNotMatch(await ask(workers[worker.address]?.services["dashboard"], "/status"), /<h2>Log/);
});

Deno.test("exposition writes the control characters of a label as visible text", () => {
  const value = [{ labels: { name: 'a\x1b[2J\x07\r\x9b\n"\\' }, value: 1 }];
  const line = exposition([{ name: "dask_x", type: "gauge", help: "", value }]).split("\n")[2] ?? "";
  assertEquals(line.match(/\p{Cc}/gu), null);
  assertMatch(line, /^dask_x\{name="a\\\\.*\\n\\"\\\\"\} 1$/);
});
