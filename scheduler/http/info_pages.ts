/** HTML pages about single workers and tasks, at Dask's paths (`distributed/http/scheduler/info.py`). */

import { schedulerLog } from "./scheduler_log.ts";
import { htmlPage, link, styleSheet, table } from "../../comm/http/html.ts";
import { type Answer, type RoutedRequest, type Routes, routesOf } from "../../comm/http/listener.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { type Content, markup } from "../../internal/html_template_tags.ts";
import { bytesText } from "../../internal/units.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { StoryRow } from "../../protocol/messages/requests/coordination.ts";
import type {
  SchedulerIdentity,
  TaskExplanation,
  WorkerIdentity,
} from "../../protocol/messages/monitoring/cluster_info.ts";
import { SCHEDULER_ROUTES } from "../../protocol/messages/requests/http_routes.ts";
import { keysFromUserInput, keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import type { ExtensionRequest } from "../state/model/extension_requests.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
import type { TaskDescription, TaskRef } from "../state/views/task_info.ts";
import type { TaskFailure } from "../state/model/records/task_details.ts";
import type { Caller } from "../state/model/ownership.ts";
import { errorReader } from "./error_reader.ts";

/** Maximum number of rows in a table. */
const ROWS = 1000;

/** Relative path to the site's root, from every page except `/info`. */
const ROOT = "../../";

/** What the info pages need from the scheduler. */
export interface InfoScheduler {
  /** Source of time and timers. */
  readonly clock: Clock;
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  /** Answer to `identity`, with at most `nWorkers` workers; -1 for all. */
  identity(nWorkers?: number): SchedulerIdentity;
  /** Sends a request to an extension of the state machine. */
  request(request: ExtensionRequest, signal: AbortSignal): Promise<unknown>;
  /**
   * Returns the call stacks of running tasks, by worker and key. If `keys` is null, all tasks are included.
   */
  callStacks(keys: readonly Key[] | null, signal: AbortSignal): Promise<unknown>;
  /** Latest lines of a worker's log. */
  workerLog(worker: Address, most: number, signal: AbortSignal): Promise<unknown>;
}

/** Returns the HTTP routes by path. */
export function infoRoutes(scheduler: InfoScheduler): Routes {
  const { state } = scheduler;
  const ofWorker =
    (answer: (worker: Address, signal: AbortSignal) => Promise<Response>): Answer => ({ part }, signal) => {
      return state.workers.has(part as Address) ? answer(part as Address, signal) : missing(`worker ${part}`);
    };
  return routesOf(SCHEDULER_ROUTES, {
    "/info.css": styleSheet,
    "/info": () => new Response(null, { status: 302, headers: { location: "info/main/workers.html" } }),
    "/info/main/workers.html": () => workersPage(scheduler),
    "/info/main/exceptions.html": (request) => exceptionsPage(scheduler, errorReader(request)),
    "/info/main/logs.html": () => logPage("Log", schedulerLog(ROWS)),
    "/info/worker/*.html": ofWorker((worker) => workerPage(scheduler, worker)),
    "/info/logs/*.html": ofWorker(async (worker, signal) =>
      logPage(`Log of ${worker}`, await scheduler.workerLog(worker, ROWS, signal))
    ),
    "/info/task/*.html": (request, signal) => taskPage(scheduler, request, signal),
    "/info/call-stacks/*.html": ofWorker(async (worker, signal) => {
      const all = await scheduler.callStacks(null, signal) as Readonly<Record<string, unknown>>;
      return stacksPage(`Call stacks on ${worker}`, { [worker]: all[worker] ?? {} });
    }),
    "/info/call-stack/*.html": async ({ part }, signal) => {
      return stacksPage(
        `Call stack of ${part}`,
        await scheduler.callStacks(keysFromUserInput(part) as Key[], signal) as object,
      );
    },
  });
}

function missing(what: string): Response {
  return htmlPage("Not found", ROOT, markup`<p>There is no ${what}.</p>`, 404);
}

function taskLink(key: Key): Content {
  return link(keyText(key), `${ROOT}info/task/`, keyText(key));
}

function workerLink(address: Address): Content {
  return link(address, `${ROOT}info/worker/`, address);
}

function workerTable(workers: readonly (readonly [string, WorkerIdentity])[], now: number): Content {
  const head = ["Worker", "Name", "Status", "Threads", "Memory", "Limit", "Spilled", "CPU", "Last seen", ""];
  return table(
    head,
    workers.slice(0, ROWS).map(([address, { name, status, nthreads, memory_limit, last_seen, metrics }]) => [
      workerLink(address as Address),
      name,
      status,
      nthreads,
      bytesText(metrics?.memory ?? 0),
      memory_limit === null ? "none" : bytesText(memory_limit),
      bytesText(metrics?.spilled_bytes.disk ?? 0),
      `${Math.round(metrics?.cpu ?? 0)} %`,
      `${Math.max(now - last_seen, 0).toFixed(1)} s ago`,
      link("log", `${ROOT}info/logs/`, address),
    ]),
  );
}

function workersPage({ identity, clock }: InfoScheduler): Response {
  const { address, workers, n_workers, waiting = [] } = identity(ROWS);
  const links = [
    ["status", "Dashboard"],
    ["info/main/exceptions.html", "Exceptions"],
    ["info/main/logs.html", "Log"],
  ];
  const more = n_workers > ROWS ? markup`<p>Showing ${ROWS} of ${n_workers} workers.</p>` : "";
  return htmlPage(
    `Scheduler ${address}`,
    ROOT,
    markup`<nav>${links.map(([path, text]) => markup`<a href="${ROOT}${path}">${text}</a>`)}</nav>
<h2>Workers</h2>
${workerTable(Object.entries(workers), clock.time())}${more}
${
  waiting.map(({ tasks, graphs, reason }) =>
    markup`<p>Unrunnable tasks (${tasks + graphs}): ${reason}.</p>`
  )
}`,
  );
}

function workerPage({ state, identity, clock }: InfoScheduler, address: Address): Promise<Response> {
  const worker = identity().workers[address];
  const keys = (all: ReadonlyMap<Address, readonly Key[]>): Content => {
    const own = all.get(address) ?? [];
    return [table(["Task"], own.slice(0, ROWS).map((key) => [taskLink(key)])), shownOf(own.length)];
  };
  const resources = Object.entries(worker?.resources ?? {});
  return Promise.resolve(htmlPage(
    `Worker ${address}`,
    ROOT,
    markup`${workerTable(worker === undefined ? [] : [[address, worker]], clock.time())}
<p>${link("Call stacks", `${ROOT}info/call-stacks/`, address)}</p>
${resources.length > 0 ? markup`<h2>Resources</h2>${table(["Name", "Amount"], resources)}` : ""}
<h2>Processing</h2>
${keys(state.workers.processing([address]))}
<h2>In memory</h2>
${keys(state.workers.hasWhat([address]))}`,
  ));
}

function shownOf(count: number): Content {
  return count > ROWS ? markup`<p>Showing ${ROWS} of ${count}.</p>` : "";
}

async function taskPage(
  scheduler: InfoScheduler,
  request: RoutedRequest,
  signal: AbortSignal,
): Promise<Response> {
  const { part } = request;
  const keys = keysFromUserInput(part) as Key[];
  const story = await scheduler.request(
    { op: "get_story", keys_or_stimuli: keys },
    signal,
  ) as readonly StoryRow[];
  const key = keys.find((key) => scheduler.state.tasks.describe(key) !== undefined) ?? part as Key;
  const task = scheduler.state.tasks.describe(key, errorReader(request));
  if (task === undefined && story.length === 0) return missing(`task ${part}`);
  const [why] = await scheduler.request({ op: "explain", keys: [key] }, signal) as readonly TaskExplanation[];
  const times = story.slice(-ROWS).map(([, from, to, , cause, time]) => {
    return [new Date(time * 1000).toISOString(), from, to, cause];
  });
  return htmlPage(
    `Task ${keyText(key)}`,
    ROOT,
    markup`${task === undefined ? markup`<p>This task has been forgotten.</p>` : taskTable(task, why)}
${task?.failure ? failureText(task.failure) : ""}
${
  task === undefined ? "" : [
    markup`<h2>Dependencies</h2>${refsTable(task.dependencies)}`,
    markup`<h2>Dependents</h2>${refsTable(task.dependents)}`,
  ]
}
<h2>Transitions</h2>
${table(["Time", "From", "To", "Stimulus"], times)}`,
  );
}

function taskTable(task: TaskDescription, why: TaskExplanation | undefined): Content {
  const rows: (readonly [string, Content])[] = [
    ["State", task.state],
    ["Reason", why?.reason],
    ["Processing on", task.processingOn && workerLink(task.processingOn)],
    ["Workers with data", task.whoHas.map((address) => [workerLink(address), " "])],
    ["Bytes", task.nbytes && bytesText(task.nbytes)],
    ["Priority", task.priority.join(", ")],
    ["Wanted by", task.whoWants.join(", ")],
    ["Worker restrictions", task.restrictions?.map(keyText).join(", ")],
    ["Resources", task.resources && JSON.stringify(task.resources)],
    ["Retries left", task.retries || ""],
    ["Workers that died running it", task.suspicious || ""],
  ];
  return table(["", ""], rows.filter(([, value]) => (Array.isArray(value) ? value.length : value)));
}

function refsTable(tasks: readonly TaskRef[]): Content {
  return table(["Task", "State"], tasks.map(([key, state]) => [taskLink(key), state]));
}

function failureText({ exception, culprit, worker }: TaskFailure): Content {
  const { name, message, stack } = decodeError(exception);
  return markup`<h2>Error</h2>
<p>${name}: ${message}</p>
<p>Raised by ${taskLink(culprit)}${worker === undefined ? "" : [" on ", workerLink(worker)]}.</p>
<details><summary>Stack</summary><pre>${stack}</pre></details>`;
}

function exceptionsPage({ state }: InfoScheduler, caller: Caller): Response {
  const failed = state.tasks.latestFailures(caller).map(failureText);
  return htmlPage(
    "Exceptions",
    ROOT,
    failed.length === 0 ? markup`<p>No task has failed whose error you may read.</p>` : failed,
  );
}

/** Renders a log. `lines` holds `[level, text]` pairs, the latest first. */
function logPage(title: string, lines: unknown): Response {
  const all = Array.isArray(lines) ? lines.map((entry) => Array.isArray(entry) ? String(entry[1]) : "") : [];
  return htmlPage(title, ROOT, markup`<pre>${all.join("\n")}</pre>`);
}

function stacksPage(title: string, byWorker: object): Response {
  const rows = Object.entries(byWorker).flatMap(([worker, stacks]) => {
    return Object.entries(stacks as object).map(([key, lines]): Content[] => [
      workerLink(worker as Address),
      taskLink(key as Key),
      markup`<pre>${(Array.isArray(lines) ? lines : []).join("\n")}</pre>`,
    ]);
  });
  return htmlPage(title, ROOT, table(["Worker", "Task", ""], rows));
}
