/** Every HTTP route of the baseline version still answers, with the same status and media type. */

import { assertEquals } from "@std/assert";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { freePort } from "../support/free_port.ts";

/** A path, the media type of its response, the status (default: 200), and the JSON body of a POST. */
type Route = readonly [path: string, type: string, status?: number, body?: string];

const [HTML, JSON_TYPE, TEXT] = ["text/html", "application/json", "text/plain"];

const HEALTH: readonly Route[] = [["/health", TEXT], ["/health/ready", TEXT]];

/**
 * The scripts and style sheets of the pages are not listed: only the pages of the same version load them.
 *
 * @param worker The address of a worker.
 * @param key The key of a task.
 */
function schedulerRoutes(worker: string, key: string): Route[] {
  const encoded = encodeURIComponent(worker);
  return [
    ...HEALTH,
    ["/", HTML],
    ["/status", HTML],
    ["/events", "text/event-stream"],
    ["/metrics", TEXT],
    ["/dashboard/graph.json", JSON_TYPE],
    ["/dashboard/tasks.json", JSON_TYPE],
    [`/dashboard/task.json?key=${key}`, JSON_TYPE],
    [`/dashboard/error.json?key=${key}`, JSON_TYPE],
    ["/dashboard/log.json", JSON_TYPE],
    ["/dashboard/topics.json", JSON_TYPE],
    ["/dashboard/links.json", JSON_TYPE],
    ["/info", "", 302],
    ["/info/main/workers.html", HTML],
    ["/info/main/exceptions.html", HTML],
    ["/info/main/logs.html", HTML],
    [`/info/worker/${encoded}.html`, HTML],
    [`/info/logs/${encoded}.html`, HTML],
    [`/info/call-stacks/${encoded}.html`, HTML],
    [`/info/task/${key}.html`, HTML],
    [`/info/call-stack/${key}.html`, HTML],
    ["/json/index.html", HTML],
    ["/json/identity.json", JSON_TYPE],
    ["/json/counts.json", JSON_TYPE],
    ["/api/v1", TEXT],
    ["/api/v1/get_workers", JSON_TYPE],
    ["/api/v1/adaptive_target", JSON_TYPE],
    ["/api/v1/check_idle", JSON_TYPE],
    ["/api/v1/retire_workers", JSON_TYPE, 200, '{"workers": []}'],
  ];
}

const WORKER_ROUTES: readonly Route[] = [
  ...HEALTH,
  ["/", HTML],
  ["/status", HTML],
  ["/metrics", TEXT],
  ["/json/identity.json", JSON_TYPE],
];

const PROBE_ROUTES: readonly Route[] = [...HEALTH, ["/metrics", TEXT]];

const TOKEN = "a-token-that-only-this-test-uses";

async function assertRoutes(port: number | undefined, routes: readonly Route[]): Promise<void> {
  const seen: string[] = [];
  for (const [path, , , body] of routes) {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, {
      headers: { "authorization": `Bearer ${TOKEN}`, "content-type": JSON_TYPE },
      redirect: "manual",
      ...body !== undefined && { method: "POST", body },
    });
    await response.body?.cancel();
    seen.push(`${path} ${response.status} ${response.headers.get("content-type")?.split(";")[0] ?? ""}`);
  }
  assertEquals(seen, routes.map(([path, type, status = 200]) => `${path} ${status} ${type}`));
}

Deno.test("every HTTP route of f4abc92f still answers", async (t) => {
  await using stack = new AsyncDisposableStack();
  const probeTokenFile = stack.adopt(await Deno.makeTempFile(), (path) => Deno.remove(path));
  await Deno.writeTextFile(probeTokenFile, TOKEN);
  const http = (probePort: number) => ({
    dashboardAddress: "127.0.0.1:0",
    probeAddress: `127.0.0.1:${probePort}`,
    probeTokenFile,
  });
  const schedulerProbes = freePort();
  const local = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;
  await using scheduler = await Scheduler.start({ ...local, ...http(schedulerProbes) });
  const workerProbes = freePort();
  await using worker = await Worker.start(scheduler.address, { nthreads: 1, ...http(workerProbes) });
  await using client = await Client.connect(scheduler.address);
  using task = client.with({ key: "answer" }).submit(() => 42);
  await task.result();
  const { services, workers } = await client.schedulerInfo();

  await t.step(
    "scheduler",
    () => assertRoutes(services["dashboard"], schedulerRoutes(worker.address, task.key)),
  );
  await t.step("worker", () => assertRoutes(workers[worker.address]?.services["dashboard"], WORKER_ROUTES));
  await t.step("probe port of the scheduler", () => assertRoutes(schedulerProbes, PROBE_ROUTES));
  await t.step("probe port of the worker", () => assertRoutes(workerProbes, PROBE_ROUTES));
});
