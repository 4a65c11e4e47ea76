/** The JSON routes from which the dashboard's views load their data (`page/router.js`). */

import { stripVTControlCharacters } from "node:util";
import {
  type Answer,
  json,
  type RoutedRequest,
  type Routes,
  routesOf,
  text,
} from "../../comm/http/listener.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { ttlCached } from "../../internal/async/ttl_cache.ts";
import { messageOf } from "../../internal/errors.ts";
import type {
  ConnectionInfo,
  RefusedPeer,
  SchedulerIdentity,
} from "../../protocol/messages/monitoring/cluster_info.ts";
import type {
  JobPage,
  JobWorkers,
  LogPage,
  OutputPage,
  ProfilePage,
  TaskSearch,
  TopicPage,
} from "../../protocol/messages/monitoring/dashboard_data.ts";
import {
  JOB_STATES,
  type JobLine,
  type JobOutput,
  type JobRecord,
} from "../../protocol/messages/monitoring/jobs.ts";
import { cpuProfileOf, type SampledTasks } from "../../protocol/messages/monitoring/sampled_calls.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { isTaskOutputTopic } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { isLogged } from "../../runtime/config/logging.ts";
import type { TlsInfo } from "../../security/tls_session_info.ts";
import type { JobOwnership } from "../extensions/jobs/job_requests.ts";
import { callerOf, jobRefusal } from "../streams/authorization.ts";
import { errorReader } from "./error_reader.ts";
import type { ExtensionRequest } from "../state/model/extension_requests.ts";
import { schedulerLog } from "./scheduler_log.ts";
import { WorkerLogs } from "./worker_logs.ts";
import { SCHEDULER_ROUTES } from "../../protocol/messages/requests/http_routes.ts";

/** Milliseconds for which the task graph is cached. It is costly to build, with thousands of tasks. */
const GRAPH_MS = 1500;
/** Maximum number of log lines, events of a topic, or lines of output that are shown. */
const LINES = 500;
/** Maximum number of rows on a page of a list. */
const ROWS_MAX = 100;
/** The states for which the view Tasks searches. The last three are kinds of `pending`. */
const TASK_STATES = "pending running done failed skipped cancelled waiting no-worker queued".split(" ");

const PROFILE_TASKS = SCHEDULER_OPERATIONS.profile_tasks;

/** What the views need from the scheduler. */
export interface ViewSource {
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Sends a request to an extension of the state machine. */
  request(request: ExtensionRequest, signal: AbortSignal): Promise<unknown>;
  /** Describes the scheduler and at most `nWorkers` workers; -1 for all. */
  identity(nWorkers: number): SchedulerIdentity;
  /** Lists the open connections. */
  links(): ConnectionInfo[];
  /** Lists the latest refusals, newest first. */
  refusals(): readonly RefusedPeer[];
  /** Returns at most `most` of the latest lines of a worker's log; undefined if there is no such worker. */
  workerLog(worker: Address, most: number, signal: AbortSignal): Promise<unknown>;
  /** Samples the running tasks. Rejects with the reason if nothing could be sampled. */
  profileTasks(request: ReturnType<typeof PROFILE_TASKS.request>, signal: AbortSignal): Promise<SampledTasks>;
  /** Returns the error of a failed task, with a preview of its input if this peer may see that. */
  explainFailure(key: Key, tls: TlsInfo | undefined, signal: AbortSignal): Promise<unknown>;
}

/** A request's parameters, of which a missing one is empty, and its peer. */
interface Asked extends Pick<RoutedRequest, "tls" | "may"> {
  readonly get: (name: string) => string;
  readonly signal: AbortSignal;
}

/** Returns the routes by path. */
export function viewRoutes(scheduler: ViewSource): Routes {
  const graph = ttlCached(scheduler.clock, GRAPH_MS, async (signal) => {
    return JSON.stringify(await scheduler.request({ op: "task_graph" }, signal));
  });
  const workerLogs = new WorkerLogs((worker, signal) => scheduler.workerLog(worker, LINES, signal));
  const ask = (request: (asked: Asked) => ExtensionRequest) =>
    asJson((asked) => scheduler.request(request(asked), asked.signal));
  return routesOf(SCHEDULER_ROUTES, {
    "/dashboard/graph.json": async () =>
      new Response(await graph(), { headers: { "content-type": "application/json" } }),
    "/dashboard/jobs.json": ask((asked) => {
      const state = JOB_STATES.find((one) => one === asked.get("state")) ?? null;
      return { op: "list_jobs", state, ...rangeOf(asked) };
    }),
    "/dashboard/job.json": asJson((asked) => jobPage(scheduler, asked).catch(nullIfUnknown)),
    "/dashboard/output.json": asJson((asked) => outputPage(scheduler, asked).catch(nullIfUnknown)),
    "/dashboard/tasks.json": asJson((asked) => taskList(scheduler, asked)),
    "/dashboard/task.json": ask(({ get }) => ({ op: "task_page", key: get("key") as Key })),
    "/dashboard/error.json": ask((asked) => {
      return { op: "task_error", key: asked.get("key") as Key, caller: callerOf(asked) };
    }),
    "/dashboard/input.json": asJson(({ get, tls, signal }) =>
      scheduler.explainFailure(get("key") as Key, tls, signal)
    ),
    "/dashboard/profile.json": asJson((asked) => profilePage(scheduler, asked)),
    "/dashboard/log.json": asJson((asked) => logPage(workerLogs, asked)),
    "/dashboard/topics.json": asJson((asked) => topicPage(scheduler, asked)),
    "/dashboard/links.json": asJson(() => {
      return { security: scheduler.identity(0).security ?? null, links: scheduler.links() };
    }),
    "/dashboard/refusals.json": asJson(() => scheduler.refusals()),
  });
}

function asJson(answer: (asked: Asked) => unknown): Answer {
  return async ({ target, tls, may }, signal) => {
    const query = new URL(target, "http://localhost").searchParams;
    const get = (name: string) => query.get(name) ?? "";
    const value = await answer({ get, tls, may, signal });
    return value instanceof Response ? value : json(value);
  };
}

function rangeOf({ get }: Asked): { offset: number; limit: number } {
  const count = (name: string) => /^\d{1,12}$/.test(get(name)) ? Number(get(name)) : undefined;
  return { offset: count("offset") ?? 0, limit: Math.min(count("limit") ?? ROWS_MAX, ROWS_MAX) };
}

function taskList(scheduler: ViewSource, asked: Asked): Promise<unknown> | Response {
  const search = searchOf(asked);
  if (search.state !== "" && !TASK_STATES.includes(search.state)) {
    return text(400, `"${search.state}" is not a state of tasks. Use one of: ${TASK_STATES.join(", ")}`);
  }
  return scheduler.request({ op: "task_list", search, caller: errorReader(asked) }, asked.signal);
}

function searchOf(asked: Asked): TaskSearch {
  const { get } = asked;
  return {
    text: get("text"),
    state: get("state"),
    job: get("job"),
    function: get("function"),
    worker: get("worker"),
    neededBy: get("neededBy"),
    needs: get("needs"),
    ...rangeOf(asked),
  };
}

/** A page may stay open after its job's record was dropped. That is not a failure to log. */
function nullIfUnknown(error: unknown): null {
  if (error instanceof Error && error.name === "KeyError") return null;
  throw error;
}

async function jobPage(scheduler: ViewSource, { get, tls, signal }: Asked): Promise<JobPage> {
  const request = { op: "get_job", job: get("job"), caller: callerOf({ tls }) } as const;
  const job = await scheduler.request(request, signal) as JobRecord;
  return {
    ...job,
    slowest: job.slowest.map((run) => ({ ...run, text: keyText(run.key) })),
    failures: job.failures.map((one) => ({ ...one, text: keyText(one.key) })),
  };
}

async function outputPage(
  scheduler: ViewSource,
  { get, tls, signal }: Asked,
): Promise<OutputPage | Response> {
  const found = await scheduler.request({ op: "job_owner", job: get("job") }, signal) as JobOwnership;
  const refusal = jobRefusal({ tls }, found);
  if (refusal !== undefined) return text(403, `The output is not shown: ${refusal}`);
  const request = { op: "get_job_output", job: found.id, last: LINES, key: null, timeout: 0 } as const;
  let lines: readonly JobLine[] = [];
  let part: Pick<JobOutput, "next" | "hasMore"> = { next: 0, hasMore: true };
  while (part.hasMore && lines.length < LINES) {
    const reply = part = await scheduler.request({ ...request, from: part.next }, signal) as JobOutput;
    lines = lines.concat(reply.lines);
  }
  return {
    lines: lines.map((line) => {
      const source = line.key === null ? "" : keyText(line.key);
      return { ...line, text: stripVTControlCharacters(line.text), source };
    }),
    total: part.next,
  };
}

/** Samples the workers of a job, the thread of a task, or else all workers. */
async function profilePage(scheduler: ViewSource, { get, signal }: Asked): Promise<ProfilePage | Response> {
  const job = get("job");
  const own = job === "" ? null : await scheduler.request({ op: "job_workers", job }, signal) as JobWorkers;
  if (own?.addresses.length === 0) return text(400, "No task of the job is running");
  try {
    const request = PROFILE_TASKS.request({
      op: "profile_tasks",
      seconds: Number(get("seconds")),
      key: get("key") || null,
      workers: own?.addresses ?? null,
    });
    const { calls, notes } = await scheduler.profileTasks(request, signal);
    const shared = own?.areShared ? ["The profile includes tasks of other jobs, on the same workers"] : [];
    return { profile: cpuProfileOf(calls), notes: [...shared, ...notes] };
  } catch (error) {
    return text(400, messageOf(error)); // such as that no task is running: not a failure to log
  }
}

async function logPage(workerLogs: WorkerLogs, { get, may, signal }: Asked): Promise<LogPage> {
  const worker = get("worker") as Address;
  if (worker === "") {
    const isQuiet = !isLogged("distributed.scheduler", "info");
    return { lines: schedulerLog(LINES), remark: isQuiet ? "This scheduler logs only problems" : "" };
  }
  if (!may(SCHEDULER_OPERATIONS.worker_logs)) {
    return { lines: [], remark: 'The scheduler has "worker_logs" in its blocked-handlers' };
  }
  return await workerLogs.read(worker, signal);
}

async function topicPage(scheduler: ViewSource, { get, signal }: Asked): Promise<TopicPage> {
  const all = await scheduler.request({ op: "events", topic: null }, signal) as Record<
    string,
    TopicPage["events"]
  >;
  const topics = Object.keys(all).filter((topic) => !isTaskOutputTopic(topic));
  const events = topics.includes(get("topic")) ? all[get("topic")] ?? [] : [];
  return { topics, events: events.slice(-LINES).reverse() };
}
