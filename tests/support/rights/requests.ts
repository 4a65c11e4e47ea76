/** A well-formed request for each name in `actions.ts`, about the cluster's real workers, jobs and tasks. */

import { assert } from "@std/assert";
import { functionBody } from "../../../client/functions/function_source.ts";
import { parseClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { isRecord, type RawMessage } from "../../../protocol/messages/types/field_validators.ts";
import { makeRequest } from "../../../security/join/certificate_request.ts";
import { corpus } from "../fuzz/corpus.ts";
import { type Caller, FAILED, JOB, PRIVATE, type RightsCluster } from "./cluster.ts";
import { type Link, next, register, type Response } from "./transports.ts";

const messages = corpus().own.map(({ message }) => message as RawMessage | RawMessage[]);
const REQUESTS = messages.filter((message): message is RawMessage => !Array.isArray(message));
const STREAMED = messages.filter((message) => Array.isArray(message)).flat();

/** What a request refers to. */
export interface Subject {
  readonly cluster: RightsCluster;
  readonly caller: Caller;
  /** Address of the worker that it names. */
  readonly worker: string;
  /** A key that this worker has. */
  readonly result: string;
  /** Takes what must last until the response has come. */
  readonly stack: AsyncDisposableStack;
}

/** Starts a job for a request that ends it. */
async function spareJob({ cluster, stack }: Subject): Promise<RawMessage> {
  const job = crypto.randomUUID();
  await stack.use(await cluster.job(job)).submit(() => 0).result();
  return { job };
}

/** Makes a failed task for a request that runs it again. */
async function spareFailure({ cluster, stack }: Subject): Promise<RawMessage> {
  const failed = stack.use(cluster.owner.with({ workers: ["ordinary"] }).submit(() => JSON.parse("{")));
  await failed.exception();
  return { keys: [failed.key] };
}

/** Sends the marker for which requests about datasets wait. */
async function flushed({ cluster, stack }: Subject): Promise<RawMessage> {
  const comm = stack.use(await cluster.dial(cluster.address, cluster.callers.at(-1) as Caller));
  const uid = crypto.randomUUID();
  const [client] = await register(comm);
  await comm.write([{ op: "publish_flush_batched_send", uid }]);
  return { client, uid };
}

async function certificateRequest({ caller }: Subject): Promise<RawMessage> {
  return { request: (await makeRequest(caller.id ?? "")).request };
}

/** The fields in which a request differs from its sample in the fuzzer's corpus. */
const FIELDS: Readonly<Record<string, (subject: Subject) => RawMessage | Promise<RawMessage>>> = {
  "who_has:all": () => ({ keys: null }),
  "register-client": () => ({ client: `Client-${crypto.randomUUID()}` }),
  "register-worker": () => ({ rejoin: false }),
  "get_job": () => ({ job: JOB }),
  "get_job_output": () => ({ job: JOB, from: 0, key: null, last: null }),
  "get_call": () => ({ to_run: false }),
  "get_call:replay": () => ({ to_run: true }),
  "get_kept_call": () => ({ job: JOB, to_run: false }),
  "get_kept_call:replay": () => ({ job: JOB, to_run: true }),
  "events": () => ({ topic: null }),
  "get_task_stream": () => ({ start: null, stop: null, count: null }),
  "feed": () => ({ setup: { progress: [FAILED] }, function: null, teardown: null }),
  "gather": ({ result }) => ({ keys: [result], who_has: {} }),
  "get_data": ({ result }) => ({ keys: [result] }),
  "run": () => ({ body: functionBody(() => 0).body }),
  "profile_tasks": () => ({ key: null }),
  "memory_sampler_start": ({ cluster }) => ({ client: cluster.owner.id }),
  "retry": spareFailure,
  "set_restrictions": () => ({ worker: { [FAILED]: ["ordinary"] } }),
  "replicate": ({ result }) => ({ keys: [result], n: 1 }),
  "scatter": ({ cluster }) => ({ client: cluster.owner.id, timeout: 60 }),
  "update_data": ({ cluster }) => ({ client: cluster.owner.id, who_has: {}, nbytes: {} }),
  "event_wait": () => ({ timeout: 0 }),
  "variable_set": () => ({ key: null, data: 1 }),
  "queue_create": () => ({ maxsize: 0 }),
  "publish_put": async (subject) => ({ keys: [[subject.result]], override: true, ...await flushed(subject) }),
  "publish_wait_flush": flushed,
  "publish_delete": flushed,
  "semaphore_register": () => ({ name: "x", max_leases: 100 }),
  "cancel_job": spareJob,
  "report_exit": spareJob,
  "dump_cluster_state_to_url": ({ cluster }) => ({ url: cluster.file("dump") }),
  "retire_workers": ({ worker }) => ({ names: null, workers: [worker] }),
  "shuffle_restrict_task": ({ worker }) => ({ key: `shuffle-barrier-${worker}` }),
  "shuffle_barrier": ({ worker }) => ({ id: worker }),
  "join_cluster": certificateRequest,
  "renew_certificate": certificateRequest,
};

/** Replaces each address in a sample, so that nothing but the cluster is ever dialled. */
function at(worker: string, value: unknown): unknown {
  if (typeof value === "string") return /^(tcp|tls):\/\/\d/.test(value) ? worker : value;
  if (Array.isArray(value)) return value.map((item) => at(worker, item));
  if (!isRecord(value) || ![Object.prototype, null].includes(Object.getPrototypeOf(value))) return value;
  return Object.fromEntries(Object.entries(value).map((entry) => at(worker, entry) as [string, unknown]));
}

/** Returns the request of an operation. One that is not implemented needs no sample. */
export async function requestOf(name: string, subject: Subject): Promise<RawMessage> {
  const [op = ""] = name.split(":");
  const sample = at(subject.worker, REQUESTS.find((request) => request["op"] === op)) as
    | RawMessage
    | undefined;
  return { op, ...sample, ...await FIELDS[op]?.(subject), ...name !== op && await FIELDS[name]?.(subject) };
}

/** Returns the target and body of a request for an HTTP route. */
export function pageOf(route: string, { worker }: Subject): [target: string, body: string] {
  const part = /^\/info\/(task|call-stack)\//.test(route) ? FAILED : worker;
  const query = new URLSearchParams({ job: JOB, key: FAILED, seconds: "0.001", topic: "console" });
  if (route === "/dashboard/tasks.json") query.set("job", "");
  return [`${route.replace("*", encodeURIComponent(part))}?${query}`, '{"workers": []}'];
}

/** Sends a message on a client's stream. */
export async function sendOnStream(name: string, link: Link, subject: Subject): Promise<Response> {
  if (name === "cancel-keys:force") return await cancelByForce(link, subject);
  if (name === "subscribe-topic:private") return await followConsole(link, subject);
  const sample = at(subject.worker, STREAMED.find(({ op }) => op === name));
  assert(isRecord(sample), `The fuzzer's corpus has no sample of "${name}"`);
  const fields: Readonly<Record<string, RawMessage>> = {
    "cancel-keys": { force: false },
    "update-graph": { groups: [], functions: [] },
    "update-data": { who_has: {}, nbytes: {} },
  };
  return await link.stream(async (comm, client) => {
    const message = { ...sample, ..."client" in sample && { client }, ...fields[name] };
    parseClientStreamMessage(message); // throws unless it is well-formed
    await comm.write([message]);
  });
}

/** Cancels a task of the owner. The outcome is what became of that task. */
async function cancelByForce(link: Link, { cluster }: Subject): Promise<Response> {
  using task = cluster.owner.with({ key: crypto.randomUUID(), workers: ["absent"] }).submit(() => 0);
  await cluster.roundTrip();
  const keys = [task.key];
  const response = await link.stream(async (comm) => {
    await comm.write([
      { op: "client-desires-keys", keys },
      { op: "cancel-keys", keys, force: true, reason: null },
    ]);
  });
  await cluster.roundTrip();
  return { ...response, isRefused: task.status !== "cancelled" };
}

/** Subscribes to the console lines of the whole cluster, while a task of the owner prints. */
function followConsole(link: Link, { cluster: { owner } }: Subject): Promise<Response> {
  return link.stream(async (comm) => {
    // A subscription has no reply, but an event of the second topic shows that both have been handled.
    await comm.write(["console", "ready"].map((topic) => ({ op: "subscribe-topic", topic })));
    const received: unknown[] = [];
    let isWaiting = true;
    const read = async () => {
      while (!JSON.stringify(received).includes('"ready"')) {
        received.push(await next(comm));
        assert(received.at(-1) !== undefined, "The stream has ended");
      }
    };
    const log = async () => {
      while (isWaiting) await owner.topic("ready").log(0);
    };
    await Promise.all([read().finally(() => isWaiting = false), log()]);
    await using lines = await owner.consoleLines();
    // deno-lint-ignore no-console
    await Promise.all([owner.submit((text: string) => console.log(text), PRIVATE).result(), lines.next()]);
    return received;
  });
}
