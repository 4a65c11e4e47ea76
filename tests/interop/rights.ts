/**
 * Sends every operation and HTTP request, with each kind of certificate, to each kind of server, and compares
 * the outcome with the table of rights in `docs/operations/security.md`. Run by `deno task test interop`.
 */

import { assert, assertEquals } from "@std/assert";
import { Nanny } from "../../mod.ts";
import { CHANNEL_OPERATIONS } from "../../protocol/messages/requests/open_channels.ts";
import { NANNY_OPERATIONS } from "../../protocol/messages/requests/nanny_operations.ts";
import {
  type DashboardReply,
  SCHEDULER_OPERATIONS,
} from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { CLIENT_STREAM } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { isUnimplemented, type OperationTable } from "../../protocol/messages/types/operation_table.ts";
import { LogWatch } from "../support/logs.ts";
import { loadVectors } from "../support/protocol/vectors.ts";
import { startDaskWorker } from "../support/python/python.ts";
import { type Action, ACTIONS } from "../support/rights/actions.ts";
import { type Caller, LOCAL, RightsCluster, type Served } from "../support/rights/cluster.ts";
import { pageOf, requestOf, sendOnStream, type Subject } from "../support/rights/requests.ts";
import { type Column, differenceOf, TABLE } from "../support/rights/table.ts";
import { Link, pageResponse, type Response } from "../support/rights/transports.ts";

/** The name of a request, with its action. */
type Request = readonly [name: string, action: string];

/** How a response differs from the table, and for whom. */
type Fault = readonly [what: string, caller: string];

interface Server {
  readonly column: Column;
  readonly address: string;
  /** Empty for Python. */
  readonly operations: OperationTable;
  readonly http?: Served<unknown>;
  /** The worker that requests name, and a key that it has. */
  readonly about: Pick<Subject, "worker" | "result">;
}

/** Returns the requests for a kind of server. The one that ends it is last. */
function requestsFor(kind: keyof Action): Request[] {
  return Object.entries(ACTIONS)
    .flatMap(([action, names]) => (names[kind]?.split(/\s+/) ?? []).map((name): Request => [name, action]))
    .toSorted(([a], [b]) => Number(a === "terminate") - Number(b === "terminate"));
}

const DASK_WORKER = loadVectors("ops").filter(({ role, kind }) => role === "worker" && kind === "rpc");
const REQUESTS: Record<Column, Request[]> = {
  "Scheduler": requestsFor("scheduler"),
  "TypeScript workers": requestsFor("worker"),
  "Python workers": requestsFor("worker").filter(([name]) => DASK_WORKER.some(({ op }) => op === name)),
};

/** Requests that the scheduler gets last, because they would occupy, change or end its workers. */
const LAST = /^(benchmark_hardware|\w+_plugin|restart|terminate)$/;

function checkCoverage({ column, operations, http }: Server, requests: readonly Request[]): void {
  const served = [...Object.keys(operations), "unknown", ...http?.routes.map(([path]) => path) ?? []];
  if (column === "Scheduler") served.push(...Object.keys(CLIENT_STREAM).map((op) => `>${op}`));
  const listed = requests.map(([name]) => name).filter((name) => !name.includes(":"));
  const differing = [...new Set(listed).symmetricDifference(new Set(served))];
  assertEquals(differing, [], "tests/support/rights/actions.ts must list the requests that are served");
}

/** Sends a request in each way that the server accepts it. */
async function send(name: string, server: Server, link: Link, subject: Subject): Promise<Response[]> {
  const [op = ""] = name.split(":");
  if (op.startsWith(">")) return [await sendOnStream(name.slice(1), link, subject)];
  if (op.startsWith("/")) return await visit(op, server, link, subject);
  if (server.column === "Python workers" && op === "run") {
    return [await link.call({ op, function: new TextEncoder().encode("cbuiltins\nint\n.") }, false)];
  }
  const row = server.operations[op];
  const request = await requestOf(name, subject);
  // Any reply but a refusal counts. Python checks no rights after the handshake.
  if (row === undefined || isUnimplemented(row)) {
    return [{ ...await link.call(request, false), error: undefined }];
  }
  row.request(request); // throws unless it is well-formed
  return [
    await link.call(request, ["small", "question", "large"].includes(row.answer) && !row.closesConnection),
  ];
}

/** Requests a route at the HTTP port, and through the operation that serves some to a dashboard link. */
async function visit(route: string, server: Server, link: Link, subject: Subject): Promise<Response[]> {
  const { port = 0, routes = [] } = server.http ?? {};
  const [, method = ""] = routes.find(([path]) => path === route) ?? [];
  const [target, body] = pageOf(route, subject);
  const direct = await link.http(port, method, target, method === "POST" ? body : "");
  if (server.column !== "Scheduler") return [direct];
  const { reply, ...response } = await link.call({ op: "dashboard", target }, true);
  if (response.isRefused || response.error !== undefined) return [direct, response];
  const { status, body: text } = reply as DashboardReply;
  return status === 404 && !route.startsWith("/dashboard/") ? [direct] : [direct, pageResponse(status, text)];
}

/** Returns how a server's responses to one caller differ from the table. */
async function faultsOf(
  cluster: RightsCluster,
  server: Server,
  caller: Caller,
  requests: readonly Request[],
  words = caller.words,
): Promise<Fault[]> {
  using link = new Link(cluster, server.address, caller);
  const faults: Fault[] = [];
  for (const request of requests) {
    await using stack = new AsyncDisposableStack();
    const [name] = request;
    for (const response of await send(name, server, link, { cluster, caller, stack, ...server.about })) {
      const difference = differenceOf(request, server.column, words, response);
      if (difference !== undefined) faults.push([`${name} ${difference}`, caller.name]);
    }
  }
  return faults;
}

function assertNone(faults: readonly Fault[]): void {
  const lines = [...Map.groupBy(faults, ([what]) => what)]
    .map(([what, found]) => `[${[...new Set(found.map(([, caller]) => caller))].join(", ")}] ${what}`);
  assert(
    lines.length === 0,
    `These differ from the table in docs/operations/security.md:\n${lines.join("\n")}`,
  );
}

/** Sends the requests with each certificate. */
async function walk(cluster: RightsCluster, server: Server, requests: readonly Request[]): Promise<void> {
  const faults: Fault[] = [];
  for (const caller of cluster.callers) faults.push(...await faultsOf(cluster, server, caller, requests));
  assertNone(faults);
}

/** Sends requests about a worker of each kind of certificate. That worker is replaced once it is removed. */
async function walkAboutWorkers(
  cluster: RightsCluster,
  scheduler: Server,
  requests: Request[],
): Promise<void> {
  const faults: Fault[] = [];
  for (const holder of cluster.callers.filter(({ words }) => words.includes("worker"))) {
    await using stack = new AsyncDisposableStack();
    let worker = "";
    for (const request of requests) {
      for (const caller of cluster.callers) {
        if (!(worker in cluster.scheduler.role.identity().workers)) {
          worker = await cluster.workerOf(holder, stack);
        }
        const words = caller === holder ? [...caller.words, "itself"] : caller.words;
        const server = { ...scheduler, about: { ...scheduler.about, worker } };
        faults.push(...await faultsOf(cluster, server, caller, [request], words));
      }
    }
  }
  assertNone(faults);
}

/** Each certificate from the CA ends the worker with its last request, so the next one gets a new worker. */
async function walkPython(cluster: RightsCluster): Promise<void> {
  const [ca, cert, key] = ["ca.pem", "worker.pem", "worker.key"].map((name) => cluster.file(name));
  const flags = [`--tls-ca-file=${ca}`, `--tls-cert=${cert}`, `--tls-key=${key}`];
  const place = ["--host=tls://127.0.0.1", "--dashboard-address=127.0.0.1:0"];
  const column = "Python workers";
  const waiting = [...cluster.callers];
  while (waiting.length > 0) {
    await using python = await startDaskWorker(cluster.address, [...flags, ...place]);
    const [, address = ""] = await python.line(/Start worker at:\s+(\S+)/);
    const server = { column, address, operations: {}, about: { worker: address, result: "absent" } } as const;
    for (const caller of waiting.splice(0, waiting.findIndex(({ words }) => words.includes("CA")) + 1)) {
      assertNone(await faultsOf(cluster, server, caller, REQUESTS[column]));
    }
  }
}

Deno.test("The table of rights has an entry exactly where a server has requests", () => {
  for (const [column, requests] of Object.entries(REQUESTS)) {
    const filled = Object.keys(TABLE).filter((action) => TABLE[action]?.[column as Column].length);
    assertEquals(new Set(filled), new Set(requests.map(([, action]) => action)), column);
  }
});

Deno.test("Each certificate has the rights in the manual's table, at every server", async (t) => {
  using _log = new LogWatch();
  await using cluster = await RightsCluster.start();
  const { ordinary, joined } = cluster;
  const scheduler: Server = {
    column: "Scheduler",
    address: cluster.address,
    operations: { ...SCHEDULER_OPERATIONS, ...CHANNEL_OPERATIONS },
    http: cluster.scheduler,
    about: { worker: joined.role.address, result: "joined" }, // no caller has its certificate
  };
  const { first = [], aboutWorkers = [], last = [] } = Object.groupBy(
    REQUESTS.Scheduler,
    ([name, action]) => {
      if (TABLE[action]?.Scheduler.includes("itself")) return "aboutWorkers";
      return LAST.test(name) ? "last" : "first";
    },
  );

  await t.step("the scheduler", async () => {
    checkCoverage(scheduler, REQUESTS.Scheduler);
    await walk(cluster, scheduler, first);
  });
  await t.step("the scheduler, about workers", () => walkAboutWorkers(cluster, scheduler, aboutWorkers));
  await t.step("a Python worker", () => walkPython(cluster));

  const column = "TypeScript workers";
  for (const [name, http] of Object.entries({ ordinary, joined })) {
    const { address } = http.role;
    const about = { worker: address, result: name };
    await t.step(`the ${name} worker`, async () => {
      const operations = { ...WORKER_OPERATIONS, ...CHANNEL_OPERATIONS };
      const worker = { column, address, operations, http, about } as const;
      checkCoverage(worker, REQUESTS[column]);
      await walk(cluster, worker, REQUESTS[column]);
      await http.role.finished;
    });
    await t.step(`the ${name} nanny`, async () => {
      await using role = name === "joined"
        ? await Nanny.start(undefined, { ...LOCAL, join: cluster.token })
        : await Nanny.start(cluster.address, { ...LOCAL, config: cluster.file("worker.yaml") });
      const nanny = { column, address: role.address, operations: NANNY_OPERATIONS, about } as const;
      checkCoverage(nanny, requestsFor("nanny"));
      await walk(cluster, nanny, requestsFor("nanny"));
    });
  }

  await t.step("the scheduler, without workers", async () => {
    await cluster.owner.close();
    await walk(cluster, scheduler, last);
    await cluster.scheduler.role.finished;
  });
});
